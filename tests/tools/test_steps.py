import io
import re

import pytest
from rich.console import Console

from tests.waiting import wait_until
from tools import steps as steps_module
from tools.steps import Steps


def test_steps_print_lines_without_terminal(monkeypatch):
    printed = io.StringIO()
    monkeypatch.setattr(steps_module, "INTERVAL", 0.01)
    steps = Steps(["[first]", "second"], Console(file=printed))

    with steps.shown():
        with steps.step("[first]") as report:
            report("half of it")
            wait_until(lambda: "[0/2] [first]: 0 s, half of it\n" in printed.getvalue())
        with pytest.raises(ZeroDivisionError), steps.step("second"):
            raise ZeroDivisionError

    ends = [line.rpartition(",")[0] for line in printed.getvalue().splitlines() if line.endswith(" s")]
    assert ends == ["[1/2] [first]: done", "[2/2] second: failed"]


def test_terminal_also_shows_remaining_steps():
    screen = io.StringIO()
    steps = Steps(["first", "second"], Console(file=screen, force_terminal=True, width=100))

    with steps.shown(), steps.step("first"):
        pass

    text = re.sub(r"\x1b\[[0-9;?]*[A-Za-z]", "", screen.getvalue())
    first, second = text.rstrip().splitlines()[-2:]
    assert first.split() == ["done", "first", "0:00:00"]
    assert second.split() == ["·", "second", "-:--:--"]
