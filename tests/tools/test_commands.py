import pytest

from ha_counter.errors import CommandError
from tools.commands import run


def test_run_returns_output():
    assert run(["sh", "-c", "cat; echo out; echo err >&2"]) == "out\n", "it can't ask anything"


def test_failed_command_raises_with_last_lines():
    with pytest.raises(CommandError) as error:
        run(["sh", "-c", "seq 100; exit 3"])

    [first, *rest] = str(error.value).splitlines()
    assert first == "`sh -c seq 100; exit 3` failed with exit code 3:"
    assert rest == [str(number) for number in range(91, 101)]
