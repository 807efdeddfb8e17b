"""Errors as users see them: a sentence that says what went wrong and what to do, never a traceback."""

import errno
import os
import signal
import sys
from collections.abc import Callable
from types import TracebackType

from ha_counter.errors import CommandError

_INTERRUPTED = "interrupted; run the same command again to resume"


def print_uncaught(error_type: type[BaseException], error: BaseException, trace: TracebackType | None) -> None:
    """Print an uncaught exception as Python does, except that Ctrl-C prints a one-line message instead of a traceback.

    The message is the KeyboardInterrupt's own text, if it has any. A second Ctrl-C then kills the process immediately.
    """
    if issubclass(error_type, KeyboardInterrupt):
        signal.signal(signal.SIGINT, signal.SIG_DFL)
        print(str(error) or _INTERRUPTED, file=sys.stderr)
    else:
        sys.__excepthook__(error_type, error, trace)


def exit_on_interrupt(*_: object) -> None:
    """Handle Ctrl-C by exiting immediately, without waiting for threads. Use this only if stopping is always safe."""
    os.write(sys.stderr.fileno(), f"{_INTERRUPTED}\n".encode())
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    signal.raise_signal(signal.SIGINT)


def exit_code(command: Callable[[], int | None]) -> int:
    """Run a command, and return its exit code.

    The code is 0 if the command returns None. If it raises an expected error, print the message, and return 1.
    """
    try:
        code = command() or 0
        sys.stdout.flush()
        return code
    except CommandError as error:
        message = str(error)
    except OSError as error:
        if error.filename is None and error.errno not in (errno.ENOSPC, errno.EDQUOT):
            raise
        message = f"{error.filename or 'a file'}: {error.strerror}"
    print(f"error: {message}", file=sys.stderr)
    return 1
