"""The members that the controller reports as survivors, or as unreachable."""

from dataclasses import replace

import pytest

from controller.facts import WITHOUT_VOLUME, Claim, Facts, KubernetesFacts, MemberFacts, QuorumFacts
from controller.member_states import survivors, unreachable
from controller.record import Record
from etcd.status import Status
from member.messages import DataVersion

RECORD = Record(2, 7, frozenset(range(3)), claim_uids=dict.fromkeys(range(3), "old"))
KUBERNETES = KubernetesFacts(3, 3, "v", {0: "a", 1: "b"}, dict.fromkeys(range(3), Claim("old")))
ONLY_FIRST = Facts({0: MemberFacts("a", data=DataVersion(2))}, KUBERNETES)


@pytest.mark.parametrize(
    ("member", "expected"),
    [
        pytest.param(MemberFacts("a", data=DataVersion(2)), [0], id="running"),
        pytest.param(MemberFacts("a", is_waiting=True, data=DataVersion(2, 9)), [0], id="waiting"),
        pytest.param(MemberFacts("a", is_waiting=True, aside=DataVersion(2, 9)), [0], id="set aside"),
        pytest.param(MemberFacts("a", is_waiting=True), [], id="empty"),
        pytest.param(MemberFacts("a", is_waiting=True, data=DataVersion(2, 0)), [], id="damaged"),
        pytest.param(MemberFacts("a", is_waiting=True, data=DataVersion(1, 9)), [], id="past epoch"),
        pytest.param(MemberFacts("a", is_waiting=True, data=DataVersion(2), problem="full"), [], id="failing"),
        pytest.param(WITHOUT_VOLUME, [], id="no volume"),
    ],
)
def test_survivor_needs_usable_data(member, expected):
    assert survivors(RECORD, Facts({0: member}, KUBERNETES)) == expected


@pytest.mark.parametrize(
    ("changes", "expected"),
    [
        ({"quorum": QuorumFacts(2, 7, ())}, []),
        ({"kubernetes": replace(KUBERNETES, crashing=frozenset({0}))}, []),
        ({"statuses": {0: Status(100, 7, 0, 9, corrupt=frozenset({100}))}}, []),
        ({"statuses": {0: Status(100, 7, 0, 9, corrupt=frozenset({101}))}}, [0]),
    ],
)
def test_quorum_crash_or_corruption_leaves_member_replaceable(changes, expected):
    assert survivors(RECORD, replace(ONLY_FIRST, **changes)) == expected


@pytest.mark.parametrize("excuse", ["recently_answered", "indexing", "expired"])
def test_member_that_may_return_is_not_unreachable(excuse):
    assert unreachable(RECORD, ONLY_FIRST) == [1, 2]
    assert unreachable(RECORD, replace(ONLY_FIRST, **{excuse: frozenset({1})})) == [2]


@pytest.mark.parametrize("changes", [{"seed_pod_uid": "b"}, {"claim_uids": {1: "older"}}])
def test_seed_or_replaced_member_is_not_unreachable(changes):
    assert unreachable(replace(RECORD, **changes), ONLY_FIRST) == [2]
