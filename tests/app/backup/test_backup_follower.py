"""Tests of the follower with a mocked etcd. `tests/members` tests it with real members."""

import os
from unittest.mock import MagicMock, Mock

import pytest

from backup import follower as follower_module
from backup.follower import Follower
from backup.journal import Journal
from backup.metrics import Metrics
from backup.problems import Problems
from etcd.errors import EtcdUnavailableError

LIVE = Mock(epoch=1, cluster=7, revision=2)


@pytest.fixture
def follower(tmp_path, monkeypatch):
    monkeypatch.setattr(follower_module, "_MAX_LAG", -1.0)
    monkeypatch.setattr(follower_module, "read_count", lambda _: LIVE)
    for name in ("EtcdClient", "MemberClient"):
        monkeypatch.setattr(follower_module, name, MagicMock())
    metrics = Metrics()
    return Follower([Mock()], metrics, Journal(tmp_path), Problems(metrics))


def test_journal_is_complete_once_quorum_data_are_synced(follower, monkeypatch):
    follower._journal.begin(7, 1)
    follower.catch_up()
    assert follower.last_complete is None
    follower._journal.write(2, [])
    monkeypatch.setattr(follower_module, "read_count", Mock(side_effect=[EtcdUnavailableError, LIVE]))
    with pytest.raises(EtcdUnavailableError):
        follower.catch_up()
    assert (follower._journal.synced_revision, follower.last_complete) == (2, None), (
        "etcd is lost, so revision 2 must be synced"
    )
    monkeypatch.setattr(os, "fsync", Mock(side_effect=OSError("it hangs")))
    with pytest.raises(OSError, match="it hangs"):
        follower.catch_up()
    assert follower.last_complete is None
    assert follower._journal.cluster == 0, "it is unknown what reached the disk"


def test_watch_that_sends_nothing_is_closed(follower):
    follower._follow_member()
    follower._journal.begin(7, 1)
    follower.catch_up()
    follower_module.MemberClient.return_value.__enter__.return_value.watch.return_value.close.assert_called_once()
