"""Standard output and standard error that discard their output once its reader has gone.

`head` exits after enough lines, and Ctrl-C ends `tee`, too. Python would raise BrokenPipeError in the next `print`,
which would skip the rest of a command, and replace its error and its exit code.
"""

import io
import sys
from collections.abc import Buffer
from typing import TextIO

_STDOUT = 1

_descriptors_without_reader: set[int] = set()


class _DiscardingFile(io.FileIO):
    def write(self, data: Buffer) -> int:
        try:
            return super().write(data)
        except BrokenPipeError:
            _descriptors_without_reader.add(self.fileno())
            return memoryview(data).nbytes


def ignore_broken_pipes() -> None:
    """Replace both streams, unless they are closed, or a caller has replaced them to capture the output."""
    if sys.stdout and sys.stdout is sys.__stdout__:
        sys.stdout = _discarding(sys.__stdout__)
    if sys.stderr and sys.stderr is sys.__stderr__:
        sys.stderr = _discarding(sys.__stderr__)


def _discarding(stream: io.TextIOWrapper) -> TextIO:
    file = _DiscardingFile(stream.fileno(), "w", closefd=False)
    is_line_buffered = stream.line_buffering or stream.write_through  # `python -u` sets the latter
    return io.TextIOWrapper(io.BufferedWriter(file), stream.encoding, stream.errors, line_buffering=is_line_buffered)


def has_discarded_stdout() -> bool:
    """Return whether any output to stdout was discarded. Flush it first."""
    return _STDOUT in _descriptors_without_reader


def try_print(text: str) -> bool:
    """Print text, and return whether it was written. Ignores all write errors, such as those of a closed terminal."""
    try:
        print(text, flush=True)
    except OSError:
        return False
    return not has_discarded_stdout()
