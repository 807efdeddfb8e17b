"""Example-based tests of the controller's decision: its messages, and cases that the model test seldom reaches."""

import re
from dataclasses import replace

import pytest

from controller.cluster_id import cluster_id
from controller.decide import decide
from controller.decision import Add, DeleteClaim, DeletePod, Downgrade, Promote, Remove, Scale
from controller.facts import (
    PREVIOUS_ETCD,
    WITHOUT_VOLUME,
    BackupFacts,
    BucketFacts,
    Claim,
    Facts,
    KubernetesFacts,
    ListedMember,
    MemberFacts,
    QuorumFacts,
    Rollout,
)
from controller.record import ManualRequest, Record, RequestKind, RequestProgress
from controller.rollout import GRACE_SECONDS
from etcd.status import Status
from member.messages import ASIDE_DATA, OWN_DATA, Begin, DataVersion, Join, SetAside, Start
from service.epochs import REVISION_BUMP

UIDS = {0: "a", 1: "b", 2: "c"}
KUBERNETES = KubernetesFacts(3, 3, "v", UIDS, {member: Claim(f"claim-{member}") for member in range(3)})
RECORD = Record(4, 77, frozenset(range(3)), size=3, claim_uids={member: f"claim-{member}" for member in range(3)})
RUNNING = {member: MemberFacts(pod, data=DataVersion(4)) for member, pod in UIDS.items()}
QUORUM = QuorumFacts(4, 77, tuple(ListedMember(100 + member, member) for member in range(3)), leader_id=100)
SNAPSHOTS = {"old": DataVersion(2, 50), "new": DataVersion(4, 90), "upload": DataVersion(0, 9)}
BACKUP = BackupFacts(SNAPSHOTS, "new", DataVersion(4, 95), is_empty=False)


def waiting(member, data=None, aside=None, **fields):
    return MemberFacts(UIDS[member], is_waiting=True, data=data, aside=aside, **fields)


def decide_on(members, record=RECORD, **facts):
    return decide(record, Facts(members, **{"kubernetes": KUBERNETES, "backup": BACKUP} | facts), "token")


# A quorum answers.


def test_healthy_cluster_needs_no_change():
    decision = decide_on(RUNNING, quorum=QUORUM)
    assert (decision.rule, decision.message, decision.has_effects) == ("all_well", "all is well", False)
    assert decision.record == RECORD


@pytest.mark.parametrize(
    "member_facts",
    [waiting(1), waiting(1, DataVersion(3)), WITHOUT_VOLUME],
    ids=["no data", "data of an older epoch", "no volume"],
)
def test_member_without_data_is_replaced(member_facts):
    decision = decide_on(RUNNING | {1: member_facts}, quorum=QUORUM)
    assert (decision.changes, decision.orders) == ((Remove(101),), {})


def test_crashing_member_gets_new_data():
    answering, crashing = {member: RUNNING[member] for member in (0, 2)}, replace(KUBERNETES, crashing=frozenset({1}))
    assert decide_on(answering, kubernetes=crashing, quorum=QUORUM).changes == (Remove(101),)
    removed = replace(QUORUM, listed_members=(QUORUM.listed_members[0], QUORUM.listed_members[2]))
    decision = decide_on(answering, kubernetes=crashing, quorum=removed)
    assert decision.actions == (DeletePod(1, "b"),), "otherwise, the member waits for the kubelet's back-off"


def test_corrupt_member_is_removed_before_healthy_ones():
    """Otherwise, a scale-down to one member could leave only the corrupt member."""
    corrupt = replace(QUORUM, corrupt=frozenset({QUORUM.leader_id}))
    decision = decide_on(RUNNING, kubernetes=replace(KUBERNETES, members_wanted=1), quorum=corrupt)
    assert decision.changes[0] == Remove(QUORUM.leader_id)


@pytest.mark.parametrize(("revision", "changes", "ends"), [(9, (Remove(101),), False), (12, (), True)])
def test_member_named_by_etcd_may_have_diverged(revision, changes, ends):
    alarms = frozenset({101})
    statuses = {n: Status(100 + n, 77, 100, each, corrupt=alarms) for n, each in enumerate([9, revision, 9])}
    decision = decide_on(RUNNING, quorum=replace(QUORUM, corrupt=alarms), statuses=statuses)
    assert (decision.changes, decision.record.divergence.ends(4)) == (changes, ends)


def test_new_member_is_added_joins_then_votes():
    two_members = replace(QUORUM, listed_members=QUORUM.listed_members[:2])
    assert decide_on(RUNNING | {2: waiting(2)}, quorum=two_members).changes == (Add(2),)
    learner = ListedMember(105, 2, is_voter=False, is_unstarted=True)
    added = replace(QUORUM, listed_members=(*QUORUM.listed_members[:2], learner))
    assert decide_on(RUNNING | {2: waiting(2)}, quorum=added).orders == {2: Join(4, (0, 1, 2))}
    started = replace(QUORUM, listed_members=(*QUORUM.listed_members[:2], replace(learner, is_unstarted=False)))
    decision = decide_on(RUNNING, quorum=started)
    assert (decision.changes, decision.record.voters) == ((Promote(105),), {0, 1})


def test_crashing_learner_does_not_block_other_members():
    """A learner may keep crashing, for example on an unreachable node. No other member can join until it is removed."""
    learner = ListedMember(105, 3, is_voter=False, is_unstarted=True)
    added = replace(QUORUM, listed_members=(*QUORUM.listed_members[:2], learner))
    kubernetes = replace(KUBERNETES, members_wanted=4, pod_uids=UIDS | {3: "d"}, crashing=frozenset({3}))
    assert decide_on(RUNNING | {2: waiting(2)}, kubernetes=kubernetes, quorum=added).changes == (Remove(105),)


def test_dead_learner_is_not_promoted():
    """If the dead learner became a voter, the only other voter would no longer be a quorum."""
    dead_learner = ListedMember(105, 1, is_voter=False, is_healthy=False)
    quorum = replace(QUORUM, listed_members=(QUORUM.listed_members[0], dead_learner))
    assert decide_on({0: RUNNING[0]}, quorum=quorum).changes == ()


def test_record_is_rebuilt_from_running_cluster():
    assert decide_on(RUNNING, Record(), quorum=QUORUM).record == RECORD


def test_pods_are_added_first_and_removed_last():
    five_wanted, one_wanted = (replace(KUBERNETES, members_wanted=number) for number in (5, 1))
    assert decide_on(RUNNING, kubernetes=five_wanted, quorum=QUORUM).actions == (Scale(5, "v"),)
    decision = decide_on(RUNNING, kubernetes=one_wanted, quorum=QUORUM)
    assert (decision.changes, decision.actions) == ((Remove(101), Remove(102)), ())
    one_listed = replace(QUORUM, listed_members=QUORUM.listed_members[:1])
    assert decide_on(RUNNING, kubernetes=one_wanted, quorum=one_listed).actions == (Scale(1, "v"),)
    scaled = replace(one_wanted, replicas=1, pod_uids={0: "a"})
    decision = decide_on(RUNNING, kubernetes=scaled, quorum=one_listed)
    assert decision.actions == (DeleteClaim(1, "claim-1"), DeleteClaim(2, "claim-2"))


def test_scaled_to_zero_advises_only_scaling_up():
    stopped = replace(KUBERNETES, members_wanted=1, replicas=0, pod_uids={}, is_scaled_to_zero=True)
    decision = decide_on({}, kubernetes=stopped)
    assert re.findall("`(.*?)`", decision.message) == ["kubectl scale statefulset etcd --replicas=3"]
    assert decision.is_urgent


@pytest.mark.parametrize("quorum", [QUORUM, None])
def test_statefulset_scaled_to_zero_stays_so(quorum):
    assert decide_on(RUNNING, kubernetes=replace(KUBERNETES, replicas=0), quorum=quorum).actions == ()


@pytest.mark.parametrize("quorum", [QUORUM, None])
def test_statefulset_with_too_few_pods_is_scaled_up(quorum):
    assert decide_on(RUNNING, kubernetes=replace(KUBERNETES, replicas=1), quorum=quorum).actions == (Scale(3, "v"),)


# Pods are replaced.

UNHEALTHY = replace(QUORUM.listed_members[0], is_healthy=False)
ONE_DOWN = replace(QUORUM, listed_members=(UNHEALTHY, *QUORUM.listed_members[1:]))


def kubernetes_with(**rollout):
    """Return Kubernetes facts with the given rollout state."""
    return replace(KUBERNETES, rollout=Rollout(**{name: frozenset(members) for name, members in rollout.items()}))


def test_update_replaces_members_that_are_down_first():
    answering = {1: RUNNING[1], 2: RUNNING[2]}
    decision = decide_on(answering, kubernetes=kubernetes_with(outdated={0, 1, 2}, ready={1, 2}), quorum=ONE_DOWN)
    assert decision.actions == (DeletePod(0, "a", GRACE_SECONDS),)
    assert decision.message.endswith("; updating etcd-0")


def test_update_waits_until_a_hanging_member_is_not_ready():
    answering = {1: RUNNING[1], 2: RUNNING[2]}
    decision = decide_on(answering, kubernetes=kubernetes_with(outdated={0, 1, 2}, ready={0, 1, 2}), quorum=ONE_DOWN)
    assert decision.actions == (), "with the usual grace period, the member would hold up the update for two minutes"


@pytest.mark.parametrize(("outdated", "member"), [({0, 1, 2}, 1), ({0, 2}, 2), ({0}, 0)])
def test_update_replaces_the_leader_last(outdated, member):
    kubernetes, statuses = kubernetes_with(outdated=outdated, ready={0, 1, 2}), {0: Status(100, 77, 100, 1)}
    decision = decide_on(RUNNING, kubernetes=kubernetes, quorum=QUORUM, statuses=statuses)
    assert decision.actions == (DeletePod(member, UIDS[member]),)


@pytest.mark.parametrize(
    ("outdated", "ready", "member"),
    [({0, 1, 2}, {0, 1}, 2), ({0, 1, 2}, set(), 1), ({0, 2}, {1}, 2), ({0}, {1, 2}, 0)],
    ids=["after a partition", "all probes fail", "one is repaired", "two are repaired"],
)
def test_update_replaces_unready_members_first(outdated, ready, member):
    kubernetes, statuses = kubernetes_with(outdated=outdated, ready=ready), {0: Status(100, 77, 100, 1)}
    decision = decide_on(RUNNING, kubernetes=kubernetes, quorum=QUORUM, statuses=statuses)
    assert decision.actions == (DeletePod(member, UIDS[member]),)


@pytest.mark.parametrize(
    ("member_facts", "last_failures", "continues"),
    [
        (RUNNING[0], {}, True),
        (waiting(0), {}, True),
        (waiting(0, DataVersion(4)), {}, False),
        (waiting(0), {0: ("Error", "now")}, False),
        (WITHOUT_VOLUME, {}, False),
    ],
    ids=["runs", "waits for data", "is about to start", "has failed", "is pending"],
)
def test_update_without_quorum_needs_working_updated_member(member_facts, last_failures, continues):
    kubernetes = replace(kubernetes_with(outdated={1, 2}), last_failures=last_failures)
    decision = decide_on({0: member_facts}, kubernetes=kubernetes)
    assert decision.restarted == ({1} if continues else set())
    assert decision.message.endswith("updating etcd-1" if continues else "not yet updated: etcd-1, etcd-2")


@pytest.mark.parametrize(
    ("quorum", "asking", "rollout", "allowed_to_stop"),
    [
        (QUORUM, {2}, {}, {2}),
        (ONE_DOWN, {2}, {}, set()),
        (ONE_DOWN, {0, 2}, {}, {0}),
        (QUORUM, {1, 2}, {}, {1}),
        (QUORUM, {2}, {"terminating": {1, 2}}, set()),
        (QUORUM, {0}, {"ready": {0, 1}}, set()),
        (QUORUM, {0, 2}, {"ready": {0, 1}}, {2}),
        (None, {2}, {"ready": {2}}, set()),
        (None, {2}, {}, {2}),
    ],
    ids=[
        "all are healthy",
        "another one is down",
        "one of them is down",
        "two ask at once",
        "another one is stopping",
        "another one is not ready",
        "one of them is not ready",
        "election",
        "no quorum for long",
    ],
)
def test_member_stops_only_if_others_are_a_quorum(quorum, asking, rollout, allowed_to_stop):
    decision = decide_on(
        RUNNING, kubernetes=kubernetes_with(**rollout), quorum=quorum, asking_to_stop=frozenset(asking)
    )
    assert decision.allowed_to_stop == allowed_to_stop
    assert ("delaying the stop" in decision.message) == (allowed_to_stop != asking)


def test_members_without_successors_stop_at_once():
    all_members, scaled_to_zero = frozenset({0, 1, 2}), replace(KUBERNETES, replicas=0)
    decision = decide_on(RUNNING, kubernetes=scaled_to_zero, quorum=QUORUM, asking_to_stop=all_members)
    assert decision.allowed_to_stop == all_members
    one_wanted = replace(KUBERNETES, members_wanted=1, replicas=1)
    one_listed = replace(QUORUM, listed_members=QUORUM.listed_members[:1])
    decision = decide_on(RUNNING, kubernetes=one_wanted, quorum=one_listed, asking_to_stop=frozenset({0}))
    assert decision.allowed_to_stop == {0}


def test_members_restarted_by_restore_stop_at_once():
    all_members, record = frozenset({0, 1, 2}), record_with(RequestKind.SNAPSHOT, snapshot="old")
    assert decide_on(RUNNING, record, quorum=QUORUM, asking_to_stop=all_members).allowed_to_stop == all_members


# Members run different versions of etcd.


def test_healthy_cluster_keeps_data_readable_for_previous_etcd():
    newer = replace(QUORUM, min_etcd_version=(3, 7))
    assert decide_on(RUNNING, quorum=newer).changes == (Downgrade(),)
    assert decide_on(RUNNING, quorum=replace(QUORUM, min_etcd_version=PREVIOUS_ETCD)).changes == ()
    one_down = replace(ONE_DOWN, min_etcd_version=(3, 7))
    assert decide_on(RUNNING, quorum=one_down).changes == (), "etcd would wait for that member"


def test_cluster_is_downgraded_before_older_etcd_joins():
    older, newer = {2: waiting(2, DataVersion(4), etcd_version=(3, 6))}, replace(QUORUM, min_etcd_version=(3, 7))
    assert decide_on(RUNNING | older, quorum=newer).changes == (Remove(102),)
    without_older = replace(newer, listed_members=QUORUM.listed_members[:2])
    assert decide_on(RUNNING | older, quorum=without_older).changes == (Downgrade(),)
    assert decide_on(RUNNING | older, quorum=replace(without_older, min_etcd_version=(3, 6))).orders == {2: SetAside()}


@pytest.mark.parametrize("quorum", [replace(QUORUM, min_etcd_version=(3, 6)), None], ids=["a quorum", "no quorum"])
def test_etcd_too_old_for_data_is_not_started(quorum):
    decision = decide_on(
        RUNNING | {2: waiting(2, DataVersion(4), etcd_version=(3, 5))},
        replace(RECORD, min_etcd_version=(3, 6)),
        quorum=quorum,
    )
    assert not decision.has_effects
    assert "can't start etcd-2: the data need etcd 3.6 or later" in decision.message


def test_older_etcd_starts_on_data_it_restored():
    without_data = {0: waiting(0, etcd_version=(3, 6)), 1: waiting(1), 2: waiting(2)}
    new_record = decide_on(without_data, replace(RECORD, min_etcd_version=(3, 7))).record
    assert decide_on({0: replace(without_data[0], pod_uid="d", data=DataVersion(5))}, new_record).orders == {0: Start()}


# No quorum answers.


def test_members_start_while_a_quorum_is_possible():
    decision = decide_on({0: waiting(0, DataVersion(4)), 1: waiting(1)})
    assert (decision.rule, decision.orders) == ("come_back", {0: Start()})
    assert "no answer from etcd-2" in decision.message
    assert "no data of the current epoch on etcd-1" in decision.message


def test_member_preparing_an_epoch_is_not_reported_missing():
    new_record = replace(RECORD, epoch=5, voters=frozenset({0}), seed_pod_uid="a")
    message = decide_on({1: waiting(1), 2: waiting(2)}, new_record).message
    assert "etcd-0 is preparing epoch 5" in message
    assert "no answer" not in message


def test_next_epoch_begins_with_the_newest_data():
    without_data = {1: waiting(1), 2: waiting(2)}
    decision = decide_on(without_data | {0: waiting(0, DataVersion(4))})
    assert not decision.has_effects, "the member first looks up the revision of its data"
    decision = decide_on(without_data | {0: MemberFacts("a", data=DataVersion(4))})
    assert decision.actions == (DeletePod(0, "a"),), "a running member can't look up its revision"
    decision = decide_on(without_data | {0: waiting(0, DataVersion(4, 96))})
    assert decision.orders == {0: Begin(5, "token", OWN_DATA, 4, REVISION_BUMP)}
    voters, new_id = frozenset({0}), cluster_id("token", 0)
    assert decision.record == replace(
        RECORD, epoch=5, cluster_id=new_id, voters=voters, seed_pod_uid="a", claim_uids={}
    )
    decision = decide_on(without_data | {0: waiting(0, DataVersion(4, 94))})
    assert decision.orders == {0: Begin(5, "token", "new", 4, REVISION_BUMP)}
    decision = decide_on(without_data | {0: waiting(0, None, DataVersion(4, 96))})
    assert decision.orders == {0: Begin(5, "token", ASIDE_DATA, 4, REVISION_BUMP)}


def test_next_epoch_waits_for_backup():
    without_data = {0: waiting(0, DataVersion(4, 96)), 1: waiting(1), 2: waiting(2)}
    decision = decide_on(without_data, backup=None)
    assert (decision.has_effects, decision.is_urgent) == (False, True)
    assert "the backup service does not answer" in decision.message


def test_seed_without_data_is_restarted_before_another_begins():
    new_record = replace(RECORD, epoch=5, voters=frozenset({0}), seed_pod_uid="a")
    assert decide_on({0: waiting(0), 1: waiting(1)}, new_record).actions == (DeletePod(0, "a"),)
    assert decide_on({1: waiting(1)}, new_record).has_effects is False
    restarted = {0: replace(waiting(0), pod_uid="d"), 1: waiting(1), 2: waiting(2)}
    assert decide_on(restarted, new_record).orders == {0: Begin(6, "token", "new", 4, 2 * REVISION_BUMP)}


def test_seed_without_space_waits_until_source_changes():
    request = ManualRequest("a-1", RequestKind.SNAPSHOT, "upload")
    withdrawn = replace(RECORD, epoch=5, voters=frozenset({0}), seed_pod_uid="a")
    requested = replace(withdrawn, request=request, progress=RequestProgress("a-1", "holding", 4))
    members = {0: waiting(0, no_space_for="upload"), 1: waiting(1)}
    decision = decide_on(members, requested)
    assert (decision.has_effects, decision.is_urgent) == (False, True)
    assert "the volume of etcd-0 has too little free space" in decision.message
    assert decide_on(members, withdrawn).actions == (DeletePod(0, "a"),)


def test_empty_epoch_begins_only_if_nobody_has_data():
    without_data = {member: waiting(member) for member in range(3)}
    assert decide_on(without_data, Record(), backup=BackupFacts()).orders == {0: Begin(1, "token", "", 0, 0)}
    for members, backup in (
        ({0: waiting(0), 1: waiting(1)}, BackupFacts()),
        (without_data, None),
        (without_data, BackupFacts(is_empty=False)),
        (without_data | {2: waiting(2, DataVersion(1, 5))}, BackupFacts()),
    ):
        orders = decide_on(members, Record(), backup=backup).orders
        assert not any(isinstance(order, Begin) for order in orders.values())


FIRST_RECORD = Record(is_first_of_stack=True)


@pytest.mark.parametrize(
    ("record", "has_backup", "is_first"),
    [
        (FIRST_RECORD, False, True),
        (replace(FIRST_RECORD, epoch=1, voters=frozenset([0])), False, True),
        (replace(FIRST_RECORD, epoch=1, voters=frozenset([0]), size=3), False, False),
        (Record(), False, False),
        (FIRST_RECORD, True, False),
        (replace(FIRST_RECORD, request=ManualRequest("a-1", RequestKind.EMPTY)), False, False),
    ],
    ids=["first", "second attempt", "had a quorum", "record created again", "from a backup", "requested"],
)
def test_only_first_deployment_begins_without_hold(record, has_backup, is_first):
    without_data = {member: waiting(member) for member in range(3)}

    decision = decide_on(without_data, record, **({} if has_backup else {"backup": BackupFacts()}))

    assert decision.orders[0].is_first == is_first


def test_empty_epoch_waits_for_the_bucket():
    without_data = {member: waiting(member) for member in range(3)}
    backup = BackupFacts(bucket=BucketFacts(may_have_count=True, problem="the keys are refused."))
    decision = decide_on(without_data, Record(), backup=backup)
    assert (decision.has_effects, decision.is_urgent) == (False, True)
    assert "the bucket may have a count: the keys are refused. " in decision.message
    assert "Only if you accept losing the bucket's count, run `ha-counter restore --empty" in decision.message
    assert decide_on(without_data, record_with(RequestKind.EMPTY), backup=backup).orders == {
        0: Begin(5, "token", "", 0, 0)
    }


EMPTY_MEMBERS = {member: waiting(member) for member in range(3)}
TWO_EMPTY = {0: waiting(0), 1: waiting(1)}
TWO_RUNNING = {1: RUNNING[1], 2: RUNNING[2]}


@pytest.mark.parametrize(
    ("members", "facts"),
    [
        pytest.param(EMPTY_MEMBERS, {"backup": BackupFacts(bucket=BucketFacts(0, True))}, id="backup reads its bucket"),
        pytest.param(EMPTY_MEMBERS, {"backup": None}, id="backup loads the only data"),
        pytest.param(TWO_EMPTY | {2: waiting(2, DataVersion(4, 9))}, {"backup": None}, id="backup loads newer data"),
        pytest.param(TWO_RUNNING, {"quorum": ONE_DOWN, "recently_answered": {0}}, id="a member restarts"),
        pytest.param({}, {"kubernetes": kubernetes_with(starting={0, 1, 2})}, id="all members pull their image"),
        pytest.param(
            TWO_EMPTY,
            {"kubernetes": kubernetes_with(starting={2}), "backup": BackupFacts()},
            id="the only data are being attached",
        ),
    ],
)
def test_no_destructive_advice_while_waiting_is_enough(members, facts):
    message = decide_on(members, **facts).message
    assert re.search("waits|no answer", message)
    assert not re.search("ha-counter (restore|replace-member)", message)


@pytest.mark.parametrize("rollout", [{}, {"starting": {0}, "terminating": {0}}], ids=["running", "starting"])
def test_member_on_lost_node_may_be_replaced(rollout):
    message = decide_on(TWO_RUNNING, quorum=ONE_DOWN, kubernetes=kubernetes_with(**rollout)).message
    assert message.endswith("Only if the node of etcd-0 is permanently lost, run `ha-counter replace-member 0`")


def test_unreadable_bucket_does_not_delay_other_data():
    without_data, bucket = {member: waiting(member) for member in range(3)}, BucketFacts(0, True, "it is away")
    assert decide_on(without_data, backup=replace(BACKUP, bucket=bucket)).orders[0].source == "new"
    one_with_data = without_data | {0: waiting(0, DataVersion(4, 96))}
    assert decide_on(one_with_data, backup=BackupFacts(bucket=bucket)).orders[0].source == OWN_DATA


def test_next_epoch_is_later_than_the_buckets():
    without_data = {member: waiting(member) for member in range(3)}
    decision = decide_on(without_data, Record(), backup=replace(BACKUP, bucket=BucketFacts(6, may_have_count=True)))
    assert decision.orders == {0: Begin(7, "token", "new", 4, 3 * REVISION_BUMP)}


# The bucket has another history. `test_controller_model.py` covers the remaining cases.

OTHER_HISTORY = BucketFacts(5, may_have_count=True, has_other_history=True, is_readable=True)


@pytest.mark.parametrize(
    ("bucket", "starts"),
    [
        (OTHER_HISTORY, False),
        (replace(OTHER_HISTORY, last_epoch=3), True),
        (BucketFacts(may_have_count=True, problem="it is away"), True),
    ],
    ids=["later epoch", "earlier epoch", "no answer"],
)
def test_only_a_later_history_blocks_member_starts(bucket, starts):
    members = {member: waiting(member, DataVersion(4)) for member in range(3)}
    decision = decide_on(members, backup=replace(BACKUP, bucket=bucket))
    assert decision.orders == (dict.fromkeys(range(3), Start()) if starts else {})
    assert ("run `ha-counter restore latest`" in decision.message) == decision.is_urgent == (not starts)


def test_merge_with_unreadable_bucket_stops_no_member():
    backup = replace(BACKUP, bucket=replace(OTHER_HISTORY, is_readable=False, problem="it is away."))
    decision = decide_on(RUNNING, record_with(RequestKind.CONTINUE), quorum=QUORUM, backup=backup)
    assert not decision.has_effects
    assert decision.message == "the restore waits, because the bucket's history can't be read: it is away"


def test_merge_ignores_downloaded_copy_of_other_history():
    members = {member: waiting(member, None, DataVersion(4, 96)) for member in range(3)}
    backup = BackupFacts({"other": DataVersion(5, 9)}, "other", DataVersion(5, 9), is_empty=False, bucket=OTHER_HISTORY)
    [order] = decide_on(members, record_with(RequestKind.CONTINUE), backup=backup).orders.values()
    assert (order.epoch, order.source, order.merge) == (6, ASIDE_DATA, True)


# Volumes are restored from copies.

RESTORED = replace(KUBERNETES, claims={member: Claim(f"copy-{member}") for member in range(3)})
COPIES_ASIDE = {member: waiting(member, None, DataVersion(4, 96 + member)) for member in range(3)}


@pytest.mark.parametrize("quorum", [QUORUM, None], ids=["a quorum", "no quorum"])
def test_members_put_restored_data_aside(quorum):
    decision = decide_on(RUNNING | {2: waiting(2, DataVersion(4))}, kubernetes=RESTORED, quorum=quorum)
    assert (decision.orders, decision.restarted, decision.record) == ({2: SetAside()}, {0, 1}, RECORD)
    assert decision.message.startswith("volumes were restored from copies")


def test_epoch_from_restored_volumes_skips_a_number():
    assert decide_on(COPIES_ASIDE, kubernetes=RESTORED).orders == {
        2: Begin(6, "token", ASIDE_DATA, 4, 2 * REVISION_BUMP)
    }


def test_epoch_from_restored_volumes_waits_for_all_members():
    members = {0: COPIES_ASIDE[0], 1: COPIES_ASIDE[1]}
    decision = decide_on(members, kubernetes=RESTORED)
    assert (decision.has_effects, decision.is_urgent) == (False, True)
    assert "etcd-2 may have newer data" in decision.message
    assert decide_on(members, record_with(RequestKind.CONTINUE), kubernetes=RESTORED).orders[1].epoch == 6


def test_single_restored_volume_only_replaces_its_member():
    kubernetes = replace(KUBERNETES, claims=KUBERNETES.claims | {2: Claim("copy-2")})
    decision = decide_on(RUNNING | {2: COPIES_ASIDE[2]}, kubernetes=kubernetes, quorum=QUORUM)
    assert (decision.changes, decision.record) == ((Remove(102),), RECORD)


def test_record_of_earlier_release_gets_the_present_claims():
    decision = decide_on(RUNNING, replace(RECORD, claim_uids={}), quorum=QUORUM)
    assert (decision.message, decision.record) == ("all is well", RECORD)


# Manual requests.


def record_with(kind, **fields):
    return replace(RECORD, request=ManualRequest("id", kind, **fields))


def test_restore_resets_members_and_lasts_until_epoch_answers():
    requested = record_with(RequestKind.SNAPSHOT, snapshot="old", back=True)
    decision = decide_on(RUNNING, requested, quorum=QUORUM)
    assert decision.actions == tuple(DeletePod(member, pod) for member, pod in UIDS.items())
    assert decision.record.progress == RequestProgress("id", "holding", 4)
    assert decide_on({0: waiting(0, DataVersion(4))}, decision.record).orders == {0: SetAside()}
    empty = {member: waiting(member, None, DataVersion(4)) for member in range(3)}
    beginning = decide_on(empty, decision.record)
    assert beginning.orders == {0: Begin(5, "token", "old", 2, 3 * REVISION_BUMP, back=True)}
    restarted = {member: replace(member_facts, pod_uid=f"{member}") for member, member_facts in empty.items()}
    assert decide_on(restarted, beginning.record).orders[0].source == "old"
    answering = decide_on(RUNNING, beginning.record, quorum=replace(QUORUM, epoch=5))
    assert answering.record.open_request is None


def test_missing_snapshot_does_not_stop_a_running_cluster():
    decision = decide_on(RUNNING, record_with(RequestKind.SNAPSHOT, snapshot="other"), quorum=QUORUM)
    assert not decision.has_effects
    assert "can't restore other: the backup service does not answer, or has no such snapshot" in decision.message


@pytest.mark.parametrize("quorum", [QUORUM, None], ids=["with a quorum", "during an election"])
@pytest.mark.parametrize(
    "source",
    [{}, {1: WITHOUT_VOLUME}, {1: waiting(1)}, {1: waiting(1, DataVersion(4, 0))}],
    ids=["no answer", "no volume", "no data", "damaged data"],
)
def test_restore_from_lost_member_keeps_quorum(quorum, source):
    decision = decide_on(
        {0: RUNNING[0], 2: RUNNING[2], **source}, record_with(RequestKind.MEMBER, member=1), quorum=quorum
    )
    assert (decision.actions, SetAside() in decision.orders.values()) == ((), False)
    assert "can't restore from etcd-1" in decision.message


def test_missing_snapshot_resets_nobody_during_an_election():
    assert not decide_on(RUNNING, record_with(RequestKind.SNAPSHOT, snapshot="other")).has_effects


def test_restore_from_healthy_member_restarts_all():
    decision = decide_on(RUNNING, record_with(RequestKind.MEMBER, member=1), quorum=QUORUM)
    assert decision.restarted == {0, 1, 2}


def test_uploaded_snapshot_counts_as_oldest_data():
    without_data = {member: waiting(member) for member in range(3)}
    decision = decide_on(without_data, record_with(RequestKind.SNAPSHOT, snapshot="upload"))
    assert decision.orders == {0: Begin(5, "token", "upload", 0, 10 * REVISION_BUMP, newest=("new",))}


@pytest.mark.parametrize(
    ("snapshot", "revision", "newest"),
    [
        ("upload", 96, (ASIDE_DATA, "new")),
        ("upload", 94, ("new", ASIDE_DATA)),
        ("new", 96, (ASIDE_DATA,)),
        ("new", 94, ()),
    ],
)
def test_continuing_keeps_totals_of_the_newest_data(snapshot, revision, newest):
    members = {0: waiting(0), 1: waiting(1, None, DataVersion(4, 80)), 2: waiting(2, None, DataVersion(4, revision))}
    assert decide_on(members, record_with(RequestKind.SNAPSHOT, snapshot=snapshot)).orders[2].newest == newest


@pytest.mark.parametrize(("problem", "begins"), [("", False), ("data.old can't be read", True)])
def test_continuing_waits_only_for_readable_data(problem, begins):
    members = {0: waiting(0), 1: waiting(1), 2: waiting(2, None, DataVersion(4), problem=problem)}
    assert bool(decide_on(members, record_with(RequestKind.EMPTY), backup=None).orders) == begins


def test_restore_from_one_member_or_from_nothing():
    with_data_aside = {member: waiting(member, None, DataVersion(4, 90 + member)) for member in range(3)}
    decision = decide_on(with_data_aside, record_with(RequestKind.MEMBER, member=1))
    assert decision.orders == {1: Begin(5, "token", ASIDE_DATA, 4, REVISION_BUMP)}
    decision = decide_on(with_data_aside, record_with(RequestKind.EMPTY, back=True), backup=None)
    assert decision.orders == {2: Begin(5, "token", "", 0, 0, back=True)}


def test_replaced_member_loses_claim_first_then_pod():
    record = decide_on(RUNNING, record_with(RequestKind.REPLACE, member=1), quorum=QUORUM).record
    assert decide_on(RUNNING, record, quorum=QUORUM).actions == (DeleteClaim(1, "claim-1"),)
    terminating = replace(KUBERNETES, claims=KUBERNETES.claims | {1: Claim("claim-1", is_terminating=True)})
    decision = decide_on(RUNNING, record, kubernetes=terminating, quorum=QUORUM)
    assert decision.actions == (DeletePod(1, "b", grace_seconds=0),)
    without_pod = replace(terminating, pod_uids={0: "a", 2: "c"})
    assert not decide_on(RUNNING, record, kubernetes=without_pod, quorum=QUORUM).has_effects
    another = replace(KUBERNETES, claims=KUBERNETES.claims | {1: Claim("another")})
    assert decide_on(RUNNING, record, kubernetes=another, quorum=QUORUM).record.open_request is None
