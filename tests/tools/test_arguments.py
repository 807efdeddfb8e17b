import sys

import pytest

from ops import commands, stack


@pytest.mark.parametrize(
    ("program", "arguments"),
    [
        (stack.main, "destroy old --yes"),  # as if the context `prod old` had become two words
        (stack.main, "destroy --context=prod old"),
        (stack.main, "up --yes"),
        (stack.main, "destroy --cont=prod"),
        (commands.main, "--cont=prod restore"),
    ],
)
def test_unexpected_argument_ends_program(program, arguments, monkeypatch, capsys):
    monkeypatch.setattr(sys, "argv", ["program", *arguments.split()])

    with pytest.raises(SystemExit):
        program()
    assert "unrecognized arguments" in capsys.readouterr().err
