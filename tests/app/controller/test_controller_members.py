"""etcd membership changes. `tests/members` tests them with real members."""

from types import SimpleNamespace
from unittest.mock import create_autospec

import pytest
from aetcd.rpc import MemberListResponse

from controller.decision import Remove
from controller.facts import Facts, KubernetesFacts, ListedMember, QuorumFacts
from controller.members import Members
from etcd.errors import EtcdUnavailableError
from etcd.member import MemberClient
from etcd.status import Status

LISTED_MEMBERS = (ListedMember(100, 0), ListedMember(102, 2, is_healthy=False), ListedMember(101, 1))
QUORUM = QuorumFacts(1, 7, LISTED_MEMBERS, leader_id=100)
OBSERVED = Facts({}, KubernetesFacts(3, 3), QUORUM, statuses={0: SimpleNamespace(is_leader=True)})


@pytest.fixture
def client():
    """A mock etcd client that all members share."""
    return create_autospec(MemberClient, instance=True)


@pytest.fixture
def members(client, monkeypatch):
    members = Members()
    monkeypatch.setattr(members, "client_of", lambda _: client)
    return members


@pytest.mark.parametrize(
    ("listed", "removed", "changes"),
    [
        ([100, 101, 102], 101, [("remove", 101)]),
        ([100, 101, 102], 100, [("move_leader", 101), ("remove", 100)]),
        ([100, 101, 102, 103], 101, []),
        ([100, 101], 101, []),
    ],
)
def test_list_changes_only_if_still_as_observed(members, client, listed, removed, changes):
    client.members.return_value = MemberListResponse(members=[{"ID": member_id} for member_id in listed])
    assert members.change_membership(Remove(removed), OBSERVED)
    assert [(name, *arguments) for name, arguments, _ in client.method_calls if name != "members"] == changes


@pytest.mark.parametrize(
    ("error", "is_changed"),
    [
        ("UNAVAILABLE: unhealthy cluster", False),
        (
            "UNKNOWN: re-configuration failed due to not enough started members",
            False,
        ),  # when the last member is removed
        ("UNAVAILABLE: request timed out", True),
    ],
)
def test_timeout_counts_as_change_but_refusal_does_not(members, client, error, is_changed):
    client.members.side_effect = EtcdUnavailableError(error)
    assert members.change_membership(Remove(100), OBSERVED) == is_changed


def test_member_may_change_clusters_while_being_observed(members, client, monkeypatch):
    client.members.return_value = MemberListResponse(header={"cluster_id": 8})
    client.epoch.return_value = 2
    client.status.return_value = Status(member=100, cluster=7, leader=100, revision=1)
    monkeypatch.setattr(members, "_cluster_id_of", lambda _: 8)
    assert members.observe([0]).quorum == QuorumFacts(2, 8, (), leader_id=100)
