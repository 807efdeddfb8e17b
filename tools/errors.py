"""Errors as users see them: a sentence that says what went wrong and what to do, never a traceback."""

import errno
import os
import select
import signal
import sys
from collections.abc import Callable
from contextlib import suppress
from types import TracebackType

from ha_counter.errors import CommandError

_INTERRUPTED = "interrupted; the same command goes on from here"


def print_uncaught(error_type: type[BaseException], error: BaseException, trace: TracebackType | None) -> None:
    """Print an uncaught error as Python does, but only one line after Ctrl-C: the error's own text, if it has one.

    After that, another Ctrl-C ends whatever is still running.
    """
    if issubclass(error_type, KeyboardInterrupt):
        signal.signal(signal.SIGINT, signal.SIG_DFL)
        print(str(error) or _INTERRUPTED, file=sys.stderr)
    else:
        sys.__excepthook__(error_type, error, trace)


def exit_on_interrupt(*_: object) -> None:
    """Handle Ctrl-C in programs that may stop at any point: end at once, whatever the threads are waiting for."""
    os.write(sys.stderr.fileno(), f"{_INTERRUPTED}\n".encode())
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    signal.raise_signal(signal.SIGINT)


def safe_print(text: str) -> None:
    """Print a text. If nobody reads the output any more, that is no error."""
    with suppress(OSError):
        print(text, flush=True)


def exit_code(command: Callable[[], int | None]) -> int:
    """Run a command, and return its exit code.

    That is 0 if the command returns none, and 1 after an error, which is printed.
    """
    try:
        code = command() or 0
        sys.stdout.flush()
        return code
    except BrokenPipeError:
        if not _is_reader_gone():
            raise
        # Otherwise Python complains when it flushes stdout at exit.
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
        return 0
    except CommandError as error:
        message = str(error)
    except OSError as error:
        if error.filename is None and error.errno not in (errno.ENOSPC, errno.EDQUOT):
            raise
        message = f"{error.filename or 'a file'}: {error.strerror}"
    print(f"error: {message}", file=sys.stderr)
    return 1


def _is_reader_gone() -> bool:
    """Whether the reader of stdout has ended, as `head` does when it has enough. Any other broken pipe is an error."""
    reader = select.poll()
    reader.register(sys.stdout.fileno(), 0)  # poll always reports POLLERR
    return any(event & select.POLLERR for _, event in reader.poll(0))
