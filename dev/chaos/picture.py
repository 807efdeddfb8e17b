"""The chart of a run: increments and errors per second, with one panel for each fault."""

from collections.abc import Sequence
from pathlib import Path

from matplotlib.figure import Figure

from chaos.experiment import Episode

_COLUMNS = 3


def draw(episodes: Sequence[Episode], file: Path) -> None:
    """Draw the chart, and save it as a PNG file."""
    rows = -(-len(episodes) // _COLUMNS)
    figure = Figure(figsize=(12, 0.6 + 1.7 * rows), layout="constrained")
    figure.suptitle(
        "Increments per second (blue) and errors (red), and the time from each fault until all was healthy again"
    )
    panels = figure.subplots(rows, _COLUMNS, squeeze=False).flat
    for episode, panel in zip(episodes, panels, strict=False):
        values = [answer.ended_at - episode.started_at for answer in episode.answers if answer.value]
        errors = [answer.ended_at - episode.started_at for answer in episode.answers if not answer.value]
        seconds = range(int(min(values)) - 1, int(max(values)) + 2)
        panel.hist([values, errors], bins=seconds, stacked=True, color=["tab:blue", "tab:red"])
        duration = episode.recovered_at - episode.started_at
        panel.axvspan(0, duration, color="tab:orange", alpha=0.25, linewidth=0, zorder=0)
        panel.set_title(episode.fault.title, fontsize="medium")
    for panel in list(panels):  # the unused panels in the last row
        panel.set_axis_off()
    figure.savefig(file, dpi=110)
