import errno
import subprocess
import sys
from pathlib import Path
from unittest.mock import Mock

import pytest

from tools.errors import exit_code

CHECKOUT = Path(__file__).parents[2]


def exit_code_after(error):
    return exit_code(Mock(side_effect=error))


@pytest.mark.parametrize(("number", "file"), [(errno.ENOSPC, None), (errno.EDQUOT, "/a"), (errno.EACCES, "/a")])
def test_unusable_file_is_reported_without_traceback(capsys, number, file):
    assert exit_code_after(OSError(number, "why", file)) == 1
    assert capsys.readouterr().err == f"error: {file or 'a file'}: why\n"


@pytest.mark.parametrize("number", [errno.EPIPE, errno.EBADF])
def test_other_os_errors_are_raised(number):
    """This includes EPIPE from a broken network connection, as opposed to a closed stdout."""
    with pytest.raises(OSError, match="why"):
        exit_code_after(OSError(number, "why"))


# Programs that send themselves SIGINT:
# - EARLY: during the first imports.
# - TWICE: a second time, while Python waits for a thread at exit.
# - OUTER: at the same time as its child process, INNER.
# - BUSY: while another thread is busy.
EARLY = "import local, os; os.kill(os.getpid(), 2); import kubernetes"
TWICE = """
import local, os, threading, time
def once_more():
    threading.main_thread().join()
    os.kill(os.getpid(), 2)
    time.sleep(60)
threading.Thread(target=once_more).start()
os.kill(os.getpid(), 2)
"""
INNER = "import local, os; os.kill(os.getppid(), 2); os.kill(os.getpid(), 2)"
OUTER = f"""
import sys
from tools.commands import run_interactive
run_interactive([sys.executable, '-c', '{INNER}'], 'it failed')
"""
BUSY = """
import os, signal, threading, time
from tools.errors import exit_on_interrupt
signal.signal(signal.SIGINT, exit_on_interrupt)
threading.Thread(target=time.sleep, args=[60]).start()
os.kill(os.getpid(), 2)
"""


@pytest.mark.parametrize(
    ("program", "code"), [(EARLY, -2), (TWICE, -2), (OUTER, 130), (BUSY, -2)], ids=["early", "twice", "both", "busy"]
)
@pytest.mark.usefixtures("ctrl_c_enabled")
def test_interruption_prints_one_line(program, code):
    command = [sys.executable, "-c", program]
    completed = subprocess.run(command, cwd=CHECKOUT, capture_output=True, text=True, check=False, timeout=50)
    assert (completed.returncode, completed.stderr) == (code, "interrupted; run the same command again to resume\n")
