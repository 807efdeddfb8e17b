"""Supervised child processes, which are restarted whenever they exit."""

import asyncio
import os
import signal
import subprocess
from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from pathlib import Path

from tools.streams import try_print

# Delay before restarting a program that has exited, in seconds.
_BACKOFF = 0.5

# Grace period after the stop signals, in seconds. A program that is still running after it is killed.
_STOP_TIMEOUT = 10.0


@dataclass
class Program:
    """A supervised program. Its stdout and stderr go to its log file."""

    name: str
    command: Sequence[str]
    log_file: Path
    stop_signals: Sequence[signal.Signals]  # sent one after the other to stop the program
    environment: Mapping[str, str] = field(default_factory=dict)  # added to the supervisor's environment
    inherited_files: Sequence[int] = ()  # file descriptors that the program inherits from the supervisor
    pid: int = 0  # 0 until the program is started

    async def run_until_cancelled(self) -> None:
        """Run the program, and restart it whenever it exits, until this task is cancelled."""
        last_exit = ""
        while True:
            with self.log_file.open("ab") as log:
                process = await asyncio.create_subprocess_exec(
                    *self.command,
                    env={**os.environ, **self.environment},
                    stdin=subprocess.DEVNULL,
                    stdout=log,
                    stderr=log,
                    process_group=0,  # Ctrl-C reaches only the supervisor, which stops the programs in order
                    pass_fds=self.inherited_files,
                )
            self.pid = process.pid
            watchdog = _start_watchdog(process.pid)
            if last_exit:
                # Print in a thread, because printing blocks while nothing reads stdout, for example after Ctrl-S.
                text = f"{last_exit}, and was restarted as process {process.pid}; its log: {self.log_file}"
                asyncio.get_running_loop().run_in_executor(None, try_print, text)
            try:
                code = await process.wait()
            except asyncio.CancelledError:
                for number in self.stop_signals:
                    process.send_signal(number)
                await asyncio.wait([asyncio.ensure_future(process.wait())], timeout=_STOP_TIMEOUT)
                if process.returncode is None:
                    process.kill()
                raise
            finally:
                watchdog.communicate(b"ended\n")
            reason = f"was killed by {signal.Signals(-code).name}" if code < 0 else f"exited with code {code}"
            last_exit = f"{self.name} (process {process.pid}) {reason}"
            await asyncio.sleep(_BACKOFF)


def _start_watchdog(pid: int) -> subprocess.Popen[bytes]:
    """Start a watchdog shell that kills the process `pid` if the supervisor dies.

    The shell waits for a line on its stdin. If the supervisor is killed, the shell reads end-of-file instead.
    """
    return subprocess.Popen(f"read line || kill -9 {pid}", shell=True, stdin=subprocess.PIPE, process_group=0)


@asynccontextmanager
async def supervised(programs: Sequence[Program]) -> AsyncIterator[None]:
    """Keep programs running during the block, and stop them afterwards."""
    tasks = [asyncio.create_task(program.run_until_cancelled()) for program in programs]
    try:
        yield
    finally:
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
