import itertools
from types import SimpleNamespace

import pytest

from ha_counter.checks import rollouts
from ha_counter.errors import CommandError
from ops.engine import rollout
from ops.engine.rollout import Progress
from tests.tools.in_memory_kube import InMemoryKube

ROLLED_OUT = {"observedGeneration": 2, "replicas": 3, "updatedReplicas": 3, "readyReplicas": 3}


def workload(status):
    return {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"namespace": "app", "name": "web", "uid": "uid-web", "generation": 2},
        "spec": {"replicas": 3, "selector": {"matchLabels": {"app": "web"}}},
        "status": status,
    }


def item(api_version, kind, name, *, ready="False", of="web"):
    return {
        "apiVersion": api_version,
        "kind": kind,
        "metadata": {"namespace": "app", "name": name, "uid": f"uid-{name}", "labels": {"app": of}},
        "spec": {"volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}, {"name": "tmp"}]},
        "status": {"conditions": [{"type": "Ready", "status": ready}]},
    }


def event(name, reason, message, *, second=0, kind="Warning", count=1):
    return {
        "apiVersion": "v1",
        "kind": "Event",
        "metadata": {"namespace": "app", "name": f"{name}.{second}.{reason}.{message}"},
        "type": kind,
        "reason": reason,
        "message": message,
        "count": count,
        "involvedObject": {"name": name, "uid": f"uid-{name}"},
        "lastTimestamp": f"2000-01-01T00:00:{second:02}Z",
    }


@pytest.fixture
def kube(monkeypatch):
    monkeypatch.setattr(rollout, "POLL_INTERVAL", 0.0)
    return InMemoryKube()


@pytest.mark.parametrize(
    ("change", "ready"),
    [
        ({"readyReplicas": 2}, 2),
        ({"replicas": 4, "readyReplicas": 3}, 2),  # an old pod still runs
        ({"updatedReplicas": 1}, 1),
        ({"observedGeneration": 1}, 0),  # the controller has not seen the change yet
    ],
)
def test_wait_returns_when_new_pods_are_ready(kube, change, ready):
    kube.put(workload({**ROLLED_OUT, **change}))
    reports = []

    def report(state):
        reports.append(state)
        kube.put(workload(ROLLED_OUT))

    rollout.wait(kube, workload({}), report, Progress())

    assert reports == [f"{ready} of 3 pods ready"]


def rollout_error(kube):
    """Wait for the rollout, expect it to fail, and return the error message."""
    with pytest.raises(CommandError) as error:
        rollout.wait(kube, workload({}), lambda _: None, Progress())
    return str(error.value)


@pytest.fixture
def stuck(kube, monkeypatch):
    """Return a cluster whose rollout makes no progress, and make waiting for it time out immediately."""
    monkeypatch.setattr(rollout, "TIMEOUT", -1.0)
    kube.put(workload({**ROLLED_OUT, "readyReplicas": 1}))
    kube.put(item("v1", "Pod", "web-1-a"))
    return kube


def test_stalled_rollout_gives_reasons(stuck):
    stuck.put(item("apps/v1", "ReplicaSet", "web-1"))
    for name, ready in (("web-1-b", "False"), ("web-1-c", "True")):
        stuck.put(item("v1", "Pod", name, ready=ready))
    stuck.put(item("v1", "Pod", "webcam", of="webcam"))
    stuck.put(event("web-1", "FailedCreate", "exceeded quota"))
    stuck.put(event("web-1-a", "FailedCreatePodSandBox", "no network", second=2))
    stuck.put(event("web-1-a", "FailedScheduling", "no room", second=1))
    stuck.put(event("web-1-b", "Started", "started", kind="Normal"))
    stuck.put(event("web-1-c", "Unhealthy", "was slow"))
    stuck.put(event("webcam", "BackOff", "is another's"))
    bare = event("web-1-b", "", "")
    stuck.put({key: value for key, value in bare.items() if key not in ("type", "reason", "message")})

    message = rollout_error(stuck)
    assert message.startswith("Deployment app/web: 1 of 3 pods ready, and no progress for")
    assert message.endswith(" s: web-1: exceeded quota; web-1-a: no network")


@pytest.mark.parametrize(
    ("end", "reason"),
    [
        ({"reason": "Error", "exitCode": 2, "message": "Usage:\nunknown flag\n"}, "with Error (2): unknown flag"),
        ({"reason": "OOMKilled", "exitCode": 137}, "with OOMKilled (137)"),
    ],
)
def test_failed_container_reports_termination_message(stuck, end, reason):
    pod = item("v1", "Pod", "web-1-a")
    pod["status"]["containerStatuses"] = [{"state": {"waiting": {}}, "lastState": {"terminated": end}}]
    stuck.put(pod)

    assert rollout_error(stuck).endswith(f"web-1-a exited {reason}")


def test_failed_pull_gives_registry_message(stuck):
    refused = 'Failed to pull image "hub/web:1": rpc error: code = NotFound desc = hub/web:1: not found'
    stuck.put(event("web-1-a", "Pulling", 'Pulling image "hub/web:1"', second=1, kind="Normal", count=4))
    stuck.put(event("web-1-a", "Failed", refused, second=1, count=4))
    stuck.put(event("web-1-a", "Failed", "Error: ErrImagePull", second=1, count=4))
    stuck.put(event("web-1-a", "BackOff", 'Back-off pulling image "hub/web:1"', second=2, kind="Normal", count=9))
    stuck.put(event("web-1-a", "Failed", "Error: ImagePullBackOff", second=2, count=9))

    assert rollout_error(stuck).endswith(f" s: web-1-a: {refused}")


def test_running_sidecar_hides_no_failure(stuck):
    crashed = {"name": "web", "state": {"terminated": {"exitCode": 1}}}
    pod = item("v1", "Pod", "web-1-a")
    pod["status"]["containerStatuses"] = [{"name": "agent", "state": {"running": {}}}, crashed]
    stuck.put(pod)
    stuck.put(event("web-1-a", "Failed", "Failed to pull image"))

    assert rollout_error(stuck).endswith("Failed to pull image; web-1-a (container web) exited with Error (1)")


def test_claim_without_volume_gives_reason(stuck):
    claim = item("v1", "PersistentVolumeClaim", "data")
    waits = "Waiting for a volume to be created either by the external provisioner 'ebs.csi.aws.com' or manually"
    fails = 'failed to provision volume with StorageClass "gp2": UnauthorizedOperation'
    stuck.put({**claim, "status": {"phase": "Pending"}})
    stuck.put(event("data", "WaitForPodScheduled", "waiting for pod web-1-a to be scheduled", kind="Normal"))
    assert "no reason found" in rollout_error(stuck)

    stuck.put(event("data", "ExternalProvisioning", waits, second=9, kind="Normal"))
    assert rollout_error(stuck).endswith(f" s: data: {waits}")

    stuck.put(event("data", "ProvisioningFailed", fails, second=5))
    assert rollout_error(stuck).endswith(f" s: data: {fails}")

    stuck.put({**claim, "status": {"phase": "Bound"}})
    assert "no reason found" in rollout_error(stuck)


def test_failed_nfs_mount_suggests_other_volumes(stuck):
    failed = """MountVolume.SetUp failed for volume "snapshots" : mount failed: exit status 32
Mounting command: mount
Mounting arguments: -t nfs -o nfsvers=4.1,retrans=2,soft,timeo=25 10.96.0.9:/snapshots /var/lib/kubelet/pods/1
Output: mount: /var/lib/kubelet/pods/1: bad option; for several filesystems (e.g. nfs, cifs) you might need a helper
"""
    late = "Unable to attach or mount volumes: unmounted volumes=[snapshots]: timed out waiting for the condition"
    stuck.put(event("web-1-a", "FailedMount", failed, second=1))
    stuck.put(event("web-1-a", "FailedMount", late, second=2))

    message = rollout_error(stuck)
    assert "you might need a helper (where nodes can't mount NFS, set `snapshotVolume` to" in message
    assert "\n" not in message


def test_starting_nfs_server_causes_no_advice(stuck):
    failed = "Mounting arguments: -t nfs 10.96.0.9:/snapshots /var/lib/kubelet\nOutput: mount.nfs: Connection refused"
    stuck.put(event("web-1-a", "FailedMount", failed))

    assert rollout_error(stuck).endswith("mount.nfs: Connection refused")


def test_stuck_old_pod_suggests_delete_command(stuck):
    """Kubernetes 1.35.0 to 1.35.3 can leave a StatefulSet's unready pod stuck at the old revision."""
    single = workload({**ROLLED_OUT, "updateRevision": "new"})
    stuck.put({**single, "kind": "StatefulSet", "spec": {**single["spec"], "replicas": 1}})
    pod = stuck.find("Pod", "web-1-a")
    command = "run `kubectl delete pod web-1-a --namespace app`"

    pod["metadata"]["labels"]["controller-revision-hash"] = "old"
    stuck.put(pod)
    [sentence] = [each for each in rollouts.problems(stuck, "app", "") if "StatefulSet" in each]
    assert sentence.endswith(command)

    pod["metadata"]["labels"]["controller-revision-hash"] = "new"
    stuck.put(pod)
    assert command not in "".join(rollouts.problems(stuck, "app", ""))


def test_first_image_pull_may_take_long(stuck):
    """A first pull counts as progress, because the network may be slow. Retries of a failed pull don't count."""
    stuck.put(event("web-1-a", "Scheduled", "Successfully assigned app/web-1-a to node1", kind="Normal"))
    pulling = event("web-1-a", "Pulling", 'Pulling image "hub/web:1"', second=1, kind="Normal")
    stuck.put(pulling)
    reports = []

    def report(state):
        reports.append(state)
        if len(reports) == 3:
            stuck.put({**pulling, "count": 2})

    with pytest.raises(CommandError):
        rollout.wait(stuck, workload({}), report, Progress())
    assert len(reports) == 3


def test_flapping_pod_does_not_count_as_progress(kube, monkeypatch):
    seconds = itertools.count(1.0)
    monkeypatch.setattr(rollout, "time", SimpleNamespace(monotonic=lambda: next(seconds), sleep=lambda _: None))
    monkeypatch.setattr(rollout, "TIMEOUT", 20.0)
    kube.put(workload({**ROLLED_OUT, "readyReplicas": 2}))

    def report(state):
        kube.put(workload({**ROLLED_OUT, "readyReplicas": 1 if state.startswith("2") else 2}))

    with pytest.raises(CommandError, match="no progress for 20 s"):
        rollout.wait(kube, workload({}), report, Progress())


def test_problems_names_unfinished_workload(stuck):
    stuck.put(event("web-1-a", "FailedScheduling", "no room"))
    [problem] = rollouts.problems(stuck, "app", "")
    assert problem == "Deployment app/web: 1 of 3 pods ready: web-1-a: no room"
    stuck.put(workload(ROLLED_OUT))
    assert not [*rollouts.problems(stuck, "app", "")]


@pytest.mark.parametrize(
    ("reason", "later"),
    [
        ("FailedScheduling", {"spec": {"nodeName": "node1"}}),
        ("FailedMount", {"status": {"containerStatuses": [{"state": {"running": {}}}]}}),
    ],
)
def test_resolved_problem_is_not_reported(stuck, reason, later):
    stuck.put(event("web-1-a", reason, "for a moment"))
    assert "for a moment" in rollout_error(stuck)
    stuck.put(stuck.find("Pod", "web-1-a") | later)
    assert "no reason found" in rollout_error(stuck)


def test_progress_of_another_workload_extends_wait(kube, monkeypatch):
    """For example, members wait for the backup service before their first start."""
    seconds = itertools.count(1.0)
    monkeypatch.setattr(rollout, "time", SimpleNamespace(monotonic=lambda: next(seconds), sleep=lambda _: None))
    monkeypatch.setattr(rollout, "TIMEOUT", 20.0)
    kube.put(workload({**ROLLED_OUT, "readyReplicas": 0}))
    progress, reports = Progress(), []

    def report(state):
        reports.append(state)
        if len(reports) < 100:
            progress.record()

    with pytest.raises(CommandError, match="no progress for 20 s"):
        rollout.wait(kube, workload({}), report, progress)
    assert len(reports) > 100


def test_deleted_workload_is_reported(kube):
    with pytest.raises(CommandError, match="Deployment app/web: was deleted during its rollout"):
        rollout.wait(kube, workload({}), lambda _: None, Progress())
