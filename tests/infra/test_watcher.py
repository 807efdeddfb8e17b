"""The warnings that explain why `pulumi up` is waiting. tests/control_plane tests them with a real scheduler."""

import itertools
import re
import threading
from unittest.mock import Mock

import pulumi
import pytest

from cli.deployed import rollouts
from ha_counter.checks import watcher
from ha_counter.errors import CommandError
from ha_counter.kube.cluster import Cluster
from ha_counter.kube.objects import PART_OF, named
from ha_counter.names import Workload
from tests.api_server import write_kubeconfig
from tests.app.fake_http_server import FakeHttpServer, json_answer
from tests.infra import program_run
from tests.infra.configs import dev_config
from tests.tools.in_memory_kube import InMemoryKube
from tests.waiting import wait_until

NAMESPACE = "ha-counter"
MEMBERS_SPEC = {"replicas": 2, "selector": {"matchLabels": PART_OF}}
CRASHED = {"state": {"waiting": {}}, "lastState": {"terminated": {"reason": "OOMKilled", "exitCode": 137}}}


class StuckCluster(InMemoryKube):
    """A cluster whose only member is not ready, and whose controller has an urgent message."""

    def __init__(self):
        super().__init__()
        self.polls = 0
        self.is_urgent = True
        self.buckets = []  # the backup service's successive reports, or None for a timeout. The last one is reused
        self.health = {}  # the replicas' `/healthz`
        self.add("Deployment", "counter-deployment", spec={"replicas": 0})
        self.add("StatefulSet", "etcd", spec=MEMBERS_SPEC)
        self.add("Pod", "etcd-0")

    def add(self, kind, name, **fields):
        item = {"spec": {}, "status": {}, **named(kind, NAMESPACE, name), **fields}
        item["metadata"] |= {"uid": name, "generation": 1, "labels": PART_OF}
        self.put(item)

    def add_event(self, reason, message):
        self.add("Event", reason, type="Warning", reason=reason, message=message, involvedObject={"uid": "etcd-0"})

    def get_from_service(self, namespace, service, port, path):
        url = f"{service}.{namespace}:{port}{path}"
        if url == f"svc-counter.{NAMESPACE}:8080/healthz":
            return self.health
        if url == f"etcd-backup.{NAMESPACE}:8082/status":
            bucket = self.buckets.pop(0) if self.buckets[1:] else self.buckets[0]
            if bucket is None:
                raise CommandError("timed out")
            return {"offsite": {"age": None, "problem": None, "read_only": False, "is_readable": True, **bucket}}
        assert url == f"etcd-controller.{NAMESPACE}:8082/status"
        self.polls += 1
        return {"says": "the bucket may have a count", "urgent": self.is_urgent}


@pytest.fixture
def cluster(monkeypatch):
    cluster = StuckCluster()
    monkeypatch.setattr(watcher, "Cluster", lambda *_: cluster)
    monkeypatch.setattr(watcher, "INTERVAL", 0.001)
    monkeypatch.setattr(watcher, "MIN_PROBLEM_DURATION", 0)
    return cluster


@pytest.fixture
def warnings_of_up(cluster, monkeypatch):
    """Return a function that runs the program and returns its warnings. Deploying the members takes five polls."""
    warnings, make = [], program_run._Cluster.make

    def make_slowly(self, resource):
        if (resource.type, resource.name) == ("kubernetes:apps/v1:StatefulSet", "etcd"):
            wait_until(lambda: cluster.polls >= 5)
        return make(self, resource)

    monkeypatch.setattr(program_run._Cluster, "make", make_slowly)
    monkeypatch.setattr(pulumi.log, "warn", lambda text, *_: warnings.append(text))
    return lambda: program_run.run_program(dev_config()) and warnings


def test_urgent_message_is_shown_once(cluster, warnings_of_up):
    cluster.add_event("Unhealthy", "Readiness probe failed: connection refused")

    assert warnings_of_up() == ["The members are not ready yet. The controller says: the bucket may have a count"]


@pytest.mark.parametrize(
    ("reason", "message"),
    [("Failed", 'Failed to pull image "hub/etcd:1": not found'), ("FailedAttachVolume", "Multi-Attach error")],
)
def test_pod_without_image_or_volume_is_named(cluster, warnings_of_up, reason, message):
    cluster.add_event(reason, message)

    assert warnings_of_up().count(f"etcd is not ready yet. etcd-0: {message}") == 1


FAILED_MOUNT = """MountVolume.SetUp failed for volume "etcd-snapshots-10-96-0-9" : mount failed: exit status 32
Mounting command: mount
Mounting arguments: -t nfs -o nfsvers=4.1,retrans=2,soft,timeo=25 10.96.0.9:/snapshots /var/lib/kubelet/pods/1
Output: mount.nfs: """


def fail_mount(
    cluster, error="Connection timed out", *, is_colocated=True, server_node="a", ready="True", since="00:00"
):
    """Add the NFS server, and a pod whose mount has failed at 02:10."""
    cluster.add("Pod", "etcd-0", spec={"nodeName": "a", "affinity": {"podAffinity": {}} if is_colocated else {}})
    event = {"type": "Warning", "reason": "FailedMount", "involvedObject": {"uid": "etcd-0"}}
    cluster.add("Event", "mount", **event, message=FAILED_MOUNT + error, lastTimestamp="2000-01-01T00:02:10Z")
    condition = {"type": "Ready", "status": ready, "lastTransitionTime": f"2000-01-01T00:{since}Z"}
    server = named("Pod", f"{NAMESPACE}-nfs", "nfs-0")
    server["metadata"] |= {"labels": Workload.NFS.own_pods, "ownerReferences": [{"kind": "StatefulSet"}]}
    cluster.put(server | {"spec": {"nodeName": server_node}, "status": {"conditions": [condition]}})


@pytest.mark.parametrize(
    "error",
    ["Connection timed out", "Connection timed out for 10.96.0.9:/snapshots on /var/lib", "Operation timed out"],
)
def test_blocked_mount_names_cause_and_remedies(cluster, warnings_of_up, error):
    fail_mount(cluster, error)

    [of_status] = rollouts.problems(cluster, NAMESPACE)
    [of_up] = [warning for warning in warnings_of_up() if error in warning]
    for message in (of_status, of_up):
        assert "Antrea and OVN-Kubernetes" in message
        assert "Set `snapshotVolume` to `claim`, or set `nodeNetworks`" in message


@pytest.mark.parametrize(
    "difference",
    [
        {"error": "Connection refused"},
        {"error": "access denied by server while mounting 10.96.0.9:/snapshots"},
        {"is_colocated": False},
        {"ready": "False"},
        {"since": "02:05"},
        {"since": "02:30"},
        {"server_node": "b"},
    ],
    ids=str,
)
def test_other_failed_mounts_blame_no_plugin(cluster, difference):
    fail_mount(cluster, **difference)

    [problem] = rollouts.problems(cluster, NAMESPACE)
    assert problem.endswith(difference.get("error", "Connection timed out"))


def test_timeout_is_reported_without_access_to_server(cluster, monkeypatch):
    fail_mount(cluster)
    list_objects = cluster.list

    def list_own_namespace(api_version, kind, namespace, selector=""):
        if namespace != NAMESPACE:
            raise CommandError("forbidden")
        return list_objects(api_version, kind, namespace, selector)

    monkeypatch.setattr(cluster, "list", list_own_namespace)

    [problem] = rollouts.problems(cluster, NAMESPACE)
    assert problem.endswith("Connection timed out")


def test_blocked_mount_is_reported_after_vague_warning(cluster):
    poller = watcher._Watcher("", "", NAMESPACE)
    cluster.add_event("FailedMount", "Unable to attach or mount volumes: timed out waiting for the condition")
    assert len(poller.new_warnings(should_query_controller=False)) == 1

    fail_mount(cluster)

    [warning] = poller.new_warnings(should_query_controller=False)
    assert "Antrea" in warning


def test_crashed_pod_is_named(cluster, warnings_of_up):
    cluster.add("Pod", "etcd-0", status={"containerStatuses": [CRASHED]})

    assert "etcd is not ready yet. etcd-0 exited with OOMKilled (137)" in warnings_of_up()


def test_brief_problem_causes_no_warning(cluster, warnings_of_up, monkeypatch):
    monkeypatch.setattr(watcher, "MIN_PROBLEM_DURATION", 600)
    cluster.add_event("FailedScheduling", "pod has unbound immediate PersistentVolumeClaims")

    assert warnings_of_up() == []


@pytest.mark.parametrize(
    ("warning", "ready_members", "is_resolved"),
    [("controller", 2, True), ("pod", 2, True), ("pod", 1, False), (None, 2, False)],
)
def test_last_message_says_whether_warning_is_resolved(cluster, monkeypatch, warning, ready_members, is_resolved):
    messages, make = [], program_run._Cluster.make
    cluster.is_urgent = warning == "controller"
    if warning == "pod":
        cluster.add_event("FailedAttachVolume", "Multi-Attach error")

    def make_members_ready(self, resource):
        if (resource.type, resource.name) == ("kubernetes:apps/v1:StatefulSet", "etcd"):
            wait_until(lambda: cluster.polls >= 5)
            status = {"observedGeneration": 1, "replicas": 2, "updatedReplicas": 2, "readyReplicas": ready_members}
            cluster.add("StatefulSet", "etcd", spec=MEMBERS_SPEC, status=status)
        return make(self, resource)

    monkeypatch.setattr(program_run._Cluster, "make", make_members_ready)
    for level in ("warn", "info"):
        monkeypatch.setattr(pulumi.log, level, lambda text, *_: messages.append(text))
    program_run.run_program(dev_config())

    assert [text.startswith("Resolved: ") for text in messages] == [False] * bool(warning) + [True] * is_resolved


def test_last_warning_says_how_to_resume(cluster, warnings_of_up):
    cluster.health = {"hold": "Counting is on hold. Run `ha-counter resume --namespace ha-counter`."}

    assert warnings_of_up()[-1] == "Counting is on hold. Run `ha-counter resume --context prod --namespace ha-counter`."


def test_unanswered_proxy_request_is_sent_only_once(cluster, tmp_path, monkeypatch):
    messages, may_answer = [], threading.Event()
    monkeypatch.setattr("ha_counter.kube.connection.PROXY_TIMEOUT", 0.2)
    monkeypatch.setattr(pulumi.log, "info", lambda text, *_: messages.append(text))
    request = f"GET /api/v1/namespaces/{NAMESPACE}/services/svc-counter:8080/proxy/healthz"

    with FakeHttpServer({request: lambda _: (may_answer.wait(), json_answer({}))[1]}) as api_server:
        cluster.get_from_service = Cluster("test", write_kubeconfig(tmp_path, api_server.url)).get_from_service
        program_run.run_program(dev_config())
        wait_until(lambda: request in api_server.requests)
        may_answer.set()

    assert api_server.requests.count(request) == 1
    assert re.fullmatch(
        "The hold was not checked, .* `ha-counter status .*--namespace ha-counter` shows it.", *messages
    )


@pytest.fixture
def bucket_warnings(cluster, monkeypatch):
    """Return a function that runs the program with a bucket. Its arguments are the backup service's bucket reports."""

    def run(*reports):
        cluster.buckets, warnings = [*reports], []
        monkeypatch.setattr(pulumi.log, "warn", lambda text, *_: warnings.append(text))
        keys = {"offsiteAccessKeyId": "me", "offsiteSecretAccessKey": "sesame"}
        program_run.run_program(dev_config() | {"offsiteUrl": "s3://numbers", **keys})
        return [warning for warning in warnings if warning.startswith("The copy in the bucket")]

    return run


@pytest.mark.parametrize(
    ("problem", "ending"),
    [
        ("the keys are refused", "is not being updated: the keys are refused"),
        ("run `ha-counter restore --namespace ha-counter`", "restore --context prod --namespace ha-counter`"),
        (None, "Check again with `ha-counter status --context prod --namespace ha-counter`"),
    ],
)
def test_up_warns_about_bucket_problem(bucket_warnings, problem, ending):
    [warning] = bucket_warnings({"problem": problem})

    assert warning.endswith(ending)


def test_slow_poll_keeps_last_bucket_problem(bucket_warnings, monkeypatch):
    monkeypatch.setattr(watcher, "time", Mock(monotonic=itertools.count().__next__))
    monkeypatch.setattr(watcher, "MIN_PROBLEM_DURATION", 5)

    [warning] = bucket_warnings({"problem": "the keys are refused"}, None)

    assert warning.endswith("the keys are refused")


def test_up_says_that_bucket_was_not_checked(bucket_warnings, monkeypatch):
    messages = []
    monkeypatch.setattr(pulumi.log, "info", lambda text, *_: messages.append(text))

    assert bucket_warnings(None) == []
    assert [text.partition(",")[0] for text in messages] == ["The bucket was not checked"]


@pytest.mark.parametrize(
    "healthy", [{"age": 0.5}, {"read_only": True}, {"awaits_resume": True}], ids=["production", "rehearsal", "copy"]
)
def test_failed_first_upload_causes_no_warning(cluster, bucket_warnings, monkeypatch, healthy):
    monkeypatch.setattr(watcher, "MIN_PROBLEM_DURATION", 600)
    monkeypatch.setattr(watcher, "_QUICK_INTERVAL", 0)

    assert bucket_warnings({}, {"problem": "the bucket does not answer"}, healthy) == []
    assert cluster.buckets == [healthy]
