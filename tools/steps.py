"""Progress of long commands: the current step, its elapsed time, and the remaining steps.

Progress is shown as a live table on a terminal, and plain lines elsewhere.
"""

import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from rich.console import Console
from rich.progress import Progress, Task, TextColumn, TimeElapsedColumn
from rich.table import Column

# Interval between progress lines when the output is not a terminal, in seconds.
INTERVAL = 10.0


class Steps:
    """The steps of one command. All titles are given in advance, so users see how many steps remain."""

    def __init__(self, titles: list[str], console: Console | None = None) -> None:
        """Without a console, the steps are shown on stderr."""
        # Pass a default Column so that long details wrap. Otherwise, rich limits a TextColumn to one line.
        detail = TextColumn("{task.fields[detail]}", markup=False, table_column=Column())
        columns = "{task.fields[mark]}", "{task.description}", TimeElapsedColumn(), detail
        self._console = console or Console(stderr=True)
        self._progress = Progress(*columns, console=self._console)
        self._task_ids = {
            title: self._progress.add_task(title, start=False, total=None, mark="·", detail="") for title in titles
        }

    @contextmanager
    def shown(self) -> Iterator[Steps]:
        """Show the steps while the block runs."""
        if self._console.is_terminal:
            with self._progress:
                yield self
            return
        finished = threading.Event()
        reporter = threading.Thread(target=self._report_until, args=(finished,), name="progress", daemon=True)
        reporter.start()
        try:
            yield self
        finally:
            finished.set()
            reporter.join()

    @contextmanager
    def step(self, title: str) -> Iterator[Callable[[str], None]]:
        """Run the block as one step, and yield a callback for progress reports. Steps may run in parallel threads."""
        task_id = self._task_ids[title]
        self._progress.start_task(task_id)
        self._progress.update(task_id, mark="…")
        mark = "failed"
        try:
            yield lambda detail: self._progress.update(task_id, detail=detail)
            mark = "done"
        finally:
            self._progress.stop_task(task_id)
            self._progress.update(task_id, mark=mark, detail="")
            if not self._console.is_terminal:
                task = self._progress.tasks[task_id]
                self._print_state(task, f"{mark}, {task.elapsed:.1f} s")

    def _report_until(self, finished: threading.Event) -> None:
        """Print the progress of the running steps at regular intervals."""
        while not finished.wait(INTERVAL):
            for task in self._progress.tasks:
                if task.fields["mark"] == "…":
                    detail = task.fields["detail"]
                    self._print_state(task, f"{task.elapsed:.0f} s{detail and ', '}{detail}")

    def _print_state(self, task: Task, state: str) -> None:
        tasks = self._progress.tasks
        ended = sum(each.stop_time is not None for each in tasks)
        self._console.print(f"[{ended}/{len(tasks)}] {task.description}: {state}", markup=False, soft_wrap=True)
