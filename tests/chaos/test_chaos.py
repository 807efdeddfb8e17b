"""The conditions under which `make chaos` fails, without a cluster."""

from argparse import Namespace
from contextlib import nullcontext
from unittest.mock import Mock

import pytest

from chaos import __main__ as command
from chaos.experiment import Episode, Measurement
from tools.errors import CommandError


@pytest.mark.parametrize(
    ("problems", "gap", "is_success"),
    [([], 3.0, True), ([], 3.1, False), (["returned for several increments: 13"], 1.0, False)],
)
def test_chaos_fails_if_inexact_or_goal_missed(tmp_path, monkeypatch, problems, gap, is_success):
    def run_episode(_system, fault, _keyed):
        return Episode(fault, 0, 1, [], problems, [Measurement(gap, 3), Measurement(9, None)])

    for name, replacement in {
        "run_episode": run_episode,
        "temporary_system": lambda *_: nullcontext(Mock()),
        "picture": Mock(),
    }.items():
        monkeypatch.setattr(command, name, replacement)
    monkeypatch.setattr(command, "RESULTS", tmp_path)
    with nullcontext() if is_success else pytest.raises(CommandError, match="a goal was missed: leader-killed"):
        command._run(Namespace(faults="leader-killed", keyed=5, nodes=3, name="test"))
