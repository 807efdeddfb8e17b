"""Tests of the conditions under which `make chaos` fails. They need no cluster."""

from argparse import Namespace
from contextlib import nullcontext
from unittest.mock import Mock

import pytest

from chaos import __main__ as command
from chaos.cluster_loss import seconds_lost
from chaos.experiment import Episode, Measurement, _duplicate_invoices, _unexpected_ending
from chaos.faults import FAULTS
from chaos.history import Answer
from chaos.system import System
from ha_counter.errors import CommandError

EMPTY = {"fill": None, "config": [], "pause": None}


class HealthySystem(System):
    def wait_until_healthy(self):
        pass


SYSTEM = HealthySystem(Mock(), 0)


@pytest.mark.parametrize(
    ("problems", "gap", "error"),
    [
        ([], 3.0, ""),
        ([], 3.1, "the count is exact, but a goal was missed"),
        (["returned for several increments: 13"], 3.1, "the count or etcd's data are wrong"),
    ],
)
def test_chaos_fails_if_inexact_or_goal_missed(tmp_path, monkeypatch, problems, gap, error):
    def run_episode(_system, fault, _keyed):
        return Episode(fault, 0, 1, [], problems, [Measurement(gap, 3), Measurement(9, None)])

    for name, replacement in {
        "run_episode": run_episode,
        "temporary_system": lambda *_: nullcontext(SYSTEM),
        "picture": Mock(),
    }.items():
        monkeypatch.setattr(command, name, replacement)
    monkeypatch.setattr(command, "RESULTS", tmp_path)
    with pytest.raises(CommandError, match=f"{error}.*: leader-killed") if error else nullcontext():
        command._run(Namespace(faults="leader-killed", keyed=5, nodes=3, name="test", **EMPTY))


@pytest.mark.parametrize(("kind", "restore_gap"), [("keys", 300), ("counters", 750)])
def test_goals_when_full_follow_the_measured_restart(tmp_path, monkeypatch, kind, restore_gap):
    faults = []

    def run_episode(_system, fault, _keyed):
        faults.append(fault)
        return Episode(fault, 0, 100 * len(faults), [], [], [])

    monkeypatch.setattr(command, "run_episode", run_episode)
    monkeypatch.setattr(command, "temporary_system", lambda *_: nullcontext(SYSTEM))
    for name in ("fill", "admit_keys", "advance_raft_log", "picture"):
        monkeypatch.setattr(command, name, Mock(return_value=1))
    monkeypatch.setattr(command, "RESULTS", tmp_path)
    options = EMPTY | {"fill": kind, "faults": "volume-lost,all-volumes-lost"}
    command._run(Namespace(keyed=5, nodes=3, name="test", **options))

    assert [(fault.max_seconds, fault.max_gap) for fault in faults] == [(None, 2), (160, 2), (None, restore_gap)]


def test_losses_in_a_row_share_one_bucket(tmp_path, monkeypatch):
    buckets = []

    def run_episode(system, fault, _keyed):
        buckets.append(system.bucket)
        return Episode(fault, 0, 1, [], [], [])

    monkeypatch.setattr(command, "run_episode", run_episode)
    monkeypatch.setattr(command, "temporary_system", lambda *_: nullcontext(SYSTEM))
    monkeypatch.setattr(command, "with_bucket", lambda _: nullcontext(Mock()))
    monkeypatch.setattr(command, "picture", Mock())
    monkeypatch.setattr(command, "RESULTS", tmp_path)
    command._run(
        Namespace(faults="leader-killed,cluster-lost,cluster-lost-again", keyed=5, nodes=3, name="test", **EMPTY)
    )

    assert buckets[0] is None
    assert buckets[1] is buckets[2] is not None


@pytest.mark.parametrize(("restored_total", "seconds"), [(13, 0), (12, 4), (11, 6), (0, 7)])
def test_loss_lasts_from_last_kept_value(restored_total, seconds):
    values = [Answer("a", 0, 1, 11), Answer("b", 1, 3, 12), Answer("c", 3, 7, 13)]

    assert seconds_lost(values, restored_total) == seconds


@pytest.mark.parametrize(("value", "is_repeated"), [(8, False), (7, True), (5, True)])
def test_invoice_must_be_new_in_any_count_epoch(value, is_repeated):
    invoices = [Answer("a", 0, 1, 7, count_epoch=1), Answer("b", 1, 2), Answer("c", 2, 3, value, count_epoch=2)]

    assert bool(_duplicate_invoices(invoices, before=5)) == is_repeated


@pytest.mark.parametrize(
    ("name", "count_epoch", "was_on_hold", "problems"),
    [
        ("all-volumes-lost", 1, False, []),
        ("all-volumes-lost", 1, True, ["a hold began unexpectedly"]),
        ("all-volumes-lost", 2, False, ["a new count epoch began unexpectedly"]),
        ("all-lost", 2, True, []),
        ("all-lost", 2, False, ["no hold began"]),
        ("all-lost", 1, True, ["no new count epoch began"]),
    ],
)
def test_only_losses_must_end_on_hold(name, count_epoch, was_on_hold, problems):
    [fault] = [fault for fault in FAULTS if fault.name == name]
    answers = [Answer("a", 0, 1, 7, count_epoch=1), Answer("b", 1, 2, 8, count_epoch)]

    assert _unexpected_ending(fault, answers, was_on_hold=was_on_hold) == problems
