"""Property tests of `History` with random event sequences. A failing test prints its sequence."""

import random

import pytest

from controller.record import RequestKind
from tests.app.backup.simulated_deployments import Deployment, InMemoryBucket

SEEDS = range(300)
EVENTS_PER_SEED = 40

# The events that happen without an operator, each with its relative probability.
EVENTS = {
    "count": 1,
    "count_and_upload": 5,
    "restart_backup": 1,
    "begin_epoch": 2,
    "interrupt_epoch": 0.5,
    "replace_volume": 1,
    "lose_member": 0.5,
}


@pytest.fixture(autouse=True)
def fast_volumes(monkeypatch):
    monkeypatch.setattr("os.fsync", lambda _: None)


def deploy(folder, bucket, **options):
    deployment = Deployment(folder, bucket, **options)
    deployment.begin_epoch()
    deployment.count_and_upload()
    return deployment


def choose(rng, weights):
    return rng.choices([*weights], weights.values())[0]


@pytest.mark.parametrize("began_from_file", [False, True])
@pytest.mark.slow
def test_single_deployment_never_reports_another_history(tmp_path, began_from_file):
    for seed in SEEDS:
        rng, bucket, events = random.Random(seed), InMemoryBucket(), []
        deployment = deploy(tmp_path, bucket)
        copy = deploy(tmp_path, bucket, is_accepted=False)  # nobody resumes it
        if began_from_file:
            deployment.restore_file(deployment.data)
            deployment.count_and_upload()
        for _ in range(EVENTS_PER_SEED):
            events.append(event := choose(rng, EVENTS | {"toggle_bucket": 1, "rehearse": 1, "copy": 1, "run_copy": 3}))
            if event == "toggle_bucket":
                bucket.is_reachable = not bucket.is_reachable
            elif event == "rehearse":
                deploy(tmp_path, bucket, is_rehearsal=True)
            elif event == "copy":
                copy = deploy(tmp_path, bucket, is_accepted=False)
            elif event == "run_copy":
                getattr(copy, choose(rng, EVENTS))()
            else:
                getattr(deployment, event)()

            assert (deployment.status["has_other_history"], deployment.holds) == (False, 0), f"seed {seed}: {events}"


@pytest.mark.slow
def test_later_data_are_never_adopted_without_merge(tmp_path):
    operations = {"toggle_bucket": 1, "deploy": 0.5, "rehearse": 1, "promote": 2, "merge": 2}
    merges = 0
    for seed in SEEDS:
        rng, bucket, events = random.Random(seed), InMemoryBucket(), []
        deployments = [deploy(tmp_path, bucket)]
        for _ in range(EVENTS_PER_SEED):
            event, deployment = choose(rng, EVENTS | operations), rng.choice(deployments)
            events.append((deployments.index(deployment), event))
            if event == "toggle_bucket":
                bucket.is_reachable = not bucket.is_reachable
            elif event in ("deploy", "rehearse"):
                deployments = [deployment, deploy(tmp_path, bucket, is_rehearsal=event == "rehearse")]
            elif event != "merge":
                getattr(deployment, event)()
            elif bucket.is_reachable and deployment.status["has_other_history"]:
                deployments, merges = [deployment], merges + 1  # a merge requires the other deployments to stop first
                assert_merge_keeps_both_histories(deployment, bucket, interruptions=rng.randrange(2))

            assert not unexpected_losses(deployment), f"seed {seed}: {events}"
    assert merges > len(SEEDS) / 10


def assert_merge_keeps_both_histories(deployment, bucket, interruptions=0):
    both = bucket.newest.increments | (deployment.data.increments if deployment.data else set())
    deployment.restart_backup()  # with `offsiteFormerOwner`
    for _ in range(interruptions):
        deployment.begin_epoch(RequestKind.CONTINUE, is_interrupted=True)
    deployment.begin_epoch(RequestKind.CONTINUE)
    deployment.run_backup()
    assert not deployment.status["has_other_history"]
    assert bucket.newest.increments >= both


def unexpected_losses(deployment):
    """Return the overwritten data, except in two documented cases.

    First, a new volume can't tell which history earlier epochs belong to. Second, if the old cluster keeps counting
    after a failover, only the old deployment reports the conflict.
    """
    overwritten, deployment.overwritten = deployment.overwritten, []
    return [
        data
        for data in overwritten
        if data.version.epoch >= deployment.first_known_epoch and data.cluster not in deployment.continued_clusters
    ]


@pytest.mark.parametrize("event", ["count", "restart_backup", "begin_epoch", "replace_volume"])
def test_promoted_rehearsal_reports_production(tmp_path, event):
    bucket = InMemoryBucket()
    production = deploy(tmp_path, bucket)
    rehearsal = deploy(tmp_path, bucket, is_rehearsal=True)
    getattr(rehearsal, event)()
    rehearsal.run_backup()
    production.count_and_upload()

    rehearsal.promote()
    rehearsal.run_backup()

    assert rehearsal.status["has_other_history"]
    assert_merge_keeps_both_histories(rehearsal, bucket)


@pytest.mark.parametrize(
    ("meanwhile", "afterwards"),
    [
        ([], "run_backup"),
        (["run_backup", "restart_backup"], "begin_epoch"),
        (["run_backup", "begin_epoch", "count", "begin_epoch", "replace_volume"], "run_backup"),
    ],
)
@pytest.mark.parametrize("source", ["empty", "file", "same file again"])
def test_restore_without_bucket_is_reported(tmp_path, source, meanwhile, afterwards):
    bucket = InMemoryBucket()
    deployment = deploy(tmp_path, bucket)
    exported = deployment.data
    if source == "same file again":
        deployment.restore_file(exported)
    deployment.count_and_upload()
    bucket.is_reachable = False
    deployment.lose_member()
    deployment.replace_volume()
    if source == "empty":
        deployment.begin_epoch(RequestKind.EMPTY)
    else:
        deployment.restore_file(exported)
    for event in meanwhile:
        getattr(deployment, event)()

    bucket.is_reachable = True
    getattr(deployment, afterwards)()

    assert deployment.status["has_other_history"]
    assert_merge_keeps_both_histories(deployment, bucket)


def test_copy_takes_bucket_over_only_when_resumed(tmp_path):
    bucket = InMemoryBucket()
    first, copy = deploy(tmp_path, bucket), deploy(tmp_path, bucket, is_accepted=False)
    first.count_and_upload()
    assert (bucket.newest, first.holds, copy.status["awaits_resume"]) == (first.data, 0, True)

    copy.is_accepted = True
    copy.run_backup()
    first.count_and_upload()

    assert (bucket.newest, first.holds, copy.holds, copy.status["awaits_resume"]) == (copy.data, 1, 0, False)


def test_unresumed_copy_leaves_emptied_bucket_alone(tmp_path):
    bucket = InMemoryBucket()
    deploy(tmp_path, bucket)
    copy = deploy(tmp_path, bucket, is_accepted=False)

    bucket.data.clear()
    copy.run_backup()

    assert bucket.newest is None


def test_writer_keeps_uploading_after_its_own_loss(tmp_path):
    """Otherwise, a new snapshot volume would take the objects from before `restore --file` for another history."""
    bucket = InMemoryBucket()
    deployment = deploy(tmp_path, bucket)

    deployment.is_accepted = False
    deployment.restore_file(deployment.data)
    deployment.run_backup()
    deployment.replace_volume()
    deployment.count_and_upload()

    assert (bucket.newest, deployment.holds) == (deployment.data, 0)


def test_hold_never_neither_waits_nor_holds(tmp_path):
    bucket = InMemoryBucket()
    first = deploy(tmp_path, bucket, holds_after_loss=False)
    copy = deploy(tmp_path, bucket, is_accepted=False, holds_after_loss=False)

    first.count_and_upload()

    assert (bucket.newest, first.status["has_other_history"], first.holds) == (copy.data, True, 0)


def test_late_record_of_earlier_epoch_causes_no_hold(tmp_path):
    bucket = InMemoryBucket()
    deployment = deploy(tmp_path, bucket)
    earlier = deployment.data
    deployment.begin_epoch()
    deployment.count_and_upload()

    deployment._offsite.note_record(earlier.cluster, earlier.version.epoch)

    assert not deployment.status["has_other_history"]


def test_empty_epoch_with_snapshots_is_not_reported(tmp_path):
    bucket = InMemoryBucket()
    deployment = deploy(tmp_path, bucket)

    deployment.begin_epoch(RequestKind.EMPTY)
    deployment.run_backup()

    assert bucket.newest.increments == set()


def test_stale_member_gives_up_unreachable_bucket(tmp_path):
    """This is a known limit, which step 2 of "The next epoch waits" in the runbook states."""
    bucket = InMemoryBucket()
    deployment = deploy(tmp_path, bucket)
    stale = deployment.data
    deployment.count_and_upload()
    bucket.is_reachable, deployment.data = False, stale
    deployment.replace_volume()
    deployment.begin_epoch(RequestKind.CONTINUE)

    bucket.is_reachable = True
    deployment.run_backup()

    assert bucket.newest.increments == stale.increments
