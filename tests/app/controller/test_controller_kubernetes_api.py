"""The controller's calls to the API server. Most tests replace the Kubernetes client's methods with fakes."""

from dataclasses import replace
from types import SimpleNamespace as Object

import certifi
import pytest
from kubernetes import client, config
from kubernetes.client import ApiException
from kubernetes.config import incluster_config
from urllib3.exceptions import MaxRetryError

from controller.decision import DeleteClaim, DeletePod, Scale
from controller.facts import Claim, Rollout
from controller.kubernetes_api import KubernetesApi, UnavailableError
from controller.record import Record, encode_record, parse_record
from ha_counter.config.sizing import START_SECONDS_ANNOTATION
from tests.api_server import eks_server
from tests.app.fake_http_server import json_answer

RECORD = Record(3, 7, frozenset({0, 1, 2}), size=3)
GONE, CONFLICT, REFUSED = (ApiException(status=status, reason="why") for status in (404, 409, 403))
METHODS = {
    client.CoreV1Api: {
        "read_namespaced_config_map",
        "replace_namespaced_config_map",
        "read_namespaced_pod",
        "delete_namespaced_pod",
        "read_namespaced_persistent_volume_claim",
        "delete_namespaced_persistent_volume_claim",
    },
    client.AppsV1Api: {"read_namespaced_stateful_set", "patch_namespaced_stateful_set_scale"},
}


def stateful_set(generation=1, deleted=None, annotations=None):
    metadata = Object(resource_version="7", generation=generation, deletion_timestamp=deleted, annotations=annotations)
    return Object(
        spec=Object(replicas=3), metadata=metadata, status=Object(observed_generation=1, update_revision="new")
    )


class Server:
    """A fake API server.

    Attributes:
        objects: The objects by their names, or the errors that a read raises.
        changes: The calls that changed something: verb, name and body.
        error: Raised by calls that change something.
    """

    def __init__(self):
        self.changes, self.error = [], None
        self.objects = {
            "etcd-cluster": Object(
                data=encode_record(RECORD, "me 1"), metadata=Object(resource_version="17", uid="first")
            ),
            "etcd-config": Object(data={"members": "3"}),
            "etcd": stateful_set(),
        }

    def method(self, method_name):
        def call(_, name, namespace, body=None, *, _request_timeout):
            assert (namespace, _request_timeout) == ("members", (1.0, 3.0))
            response = self.objects.get(name, GONE)
            if not method_name.startswith("read"):
                self.changes.append((method_name.partition("_")[0], name, body))
                response = self.error or "done"
            if isinstance(response, Exception):
                raise response
            return response

        return call


@pytest.fixture
def server(monkeypatch):
    server = Server()
    for api, names in METHODS.items():
        for name in names:
            monkeypatch.setattr(api, name, server.method(name))
    monkeypatch.setattr(config, "load_incluster_config", lambda: None)
    return server


@pytest.fixture
def api(server):
    return KubernetesApi("members")


def test_record_is_written_only_over_version_read(api, server):
    record, config_map = api.read_record()
    assert record == RECORD
    assert api.write_record(replace(RECORD, epoch=4), config_map, "me 2")
    [(_, _, written)] = server.changes
    assert (parse_record(written.data).epoch, written.metadata.resource_version) == (4, "17")
    server.error = CONFLICT
    assert not api.write_record(RECORD, config_map, "me 2")


@pytest.mark.parametrize(("stashed", "is_first"), [("first", True), ("other", False), ("True", False), ("", False)])
def test_record_is_first_only_with_stashed_uid(server, stashed, is_first):
    assert KubernetesApi("members", stashed).read_record()[0].is_first_of_stack == is_first


@pytest.fixture
def read_record_from_eks(tmp_path, monkeypatch, unused_port):
    """A function that reads the record from a server whose CA certificate is like that of Amazon EKS."""
    (token := tmp_path / "token").write_text("token")
    monkeypatch.setattr(incluster_config, "SERVICE_TOKEN_FILENAME", str(token))
    monkeypatch.setattr(client.Configuration, "_default", None)
    monkeypatch.setenv("HTTPS_PROXY", f"http://127.0.0.1:{unused_port}")  # the client must ignore this proxy

    def read_record_from_eks(ca_file="", host="127.0.0.1"):
        monkeypatch.setattr(incluster_config, "SERVICE_CERT_FILENAME", ca_file or str(trusted))
        monkeypatch.setenv("KUBERNETES_SERVICE_HOST", host)
        return KubernetesApi("members").read_record()[0]

    with eks_server(tmp_path) as (server, trusted):
        monkeypatch.setenv("KUBERNETES_SERVICE_PORT", str(server.port))
        response = json_answer({"metadata": {"uid": "first"}, "data": encode_record(RECORD, "me 1")})
        server.answers["GET /api/v1/namespaces/members/configmaps/etcd-cluster"] = response
        yield read_record_from_eks


def test_eks_ca_is_accepted_and_proxy_is_ignored(read_record_from_eks):
    assert read_record_from_eks() == RECORD


def test_server_with_wrong_certificate_is_rejected(read_record_from_eks):
    with pytest.raises(UnavailableError, match="unable to get local issuer certificate"):
        read_record_from_eks(ca_file=certifi.where())
    with pytest.raises(UnavailableError, match="certificate is not valid for 'localhost'"):
        read_record_from_eks(host="localhost")


def container(name, reason=None, restarts=0, waiting=None, code=1, ready=False):
    termination = None if reason is None else Object(reason=reason, exit_code=code, finished_at="10:00")
    state = Object(waiting=None if waiting is None else Object(reason=waiting))
    return Object(
        name=name, last_state=Object(terminated=termination), restart_count=restarts, state=state, ready=ready
    )


def pod(uid, *containers, revision="new", deleted=None, met_conditions=(), phase="Running"):
    """Return a fake pod. `met_conditions` has the types of the pod conditions that are true."""
    metadata = Object(uid=uid, labels={"controller-revision-hash": revision}, deletion_timestamp=deleted)
    types = ("PodScheduled", "Ready", "ContainersReady")
    conditions = [Object(type=type_, status=str(type_ in met_conditions)) for type_ in types]
    status = Object(container_statuses=list(containers) or None, conditions=conditions, phase=phase)
    return Object(metadata=metadata, status=status)


def test_pods_and_claims_are_found_by_name(api, server):
    def claim(uid, volume="pv-1", deleted=None, source=None, selector=None):
        spec = Object(volume_name=volume, data_source_ref=source, selector=selector)
        return Object(metadata=Object(uid=uid, deletion_timestamp=deleted), spec=spec)

    server.objects |= {
        "etcd-0": pod("pod-0"),
        "etcd-2": pod("pod-2", container("sidecar", "Error"), container("etcd", "OOMKilled", 3, "CrashLoopBackOff")),
        "etcd-3": pod("pod-3", container("etcd", "Error", 4)),
        "etcd-4": pod("pod-4", container("etcd", "Completed", 9)),  # this member was removed from the cluster
        "data-etcd-0": claim("claim-0"),
        "data-etcd-1": claim("claim-1", volume=None),
        "data-etcd-2": claim("claim-2", volume=None, source=Object(kind="VolumeSnapshot")),
        "data-etcd-3": claim("claim-3", volume=None, selector=Object()),
        "data-etcd-4": claim("claim-4", deleted="now"),
    }
    facts = api.observe(5)
    assert (facts.members_wanted, facts.replicas, facts.resource_version) == (3, 3, "7")
    assert facts.pod_uids == {0: "pod-0", 2: "pod-2", 3: "pod-3", 4: "pod-4"}
    assert facts.last_failures == {2: ("OOMKilled", "10:00"), 3: ("Error", "10:00")}
    assert facts.claims == {
        0: Claim("claim-0"),
        1: Claim("claim-1", has_volume=False),
        2: Claim("claim-2"),
        3: Claim("claim-3"),
        4: Claim("claim-4", is_terminating=True),
    }


@pytest.mark.parametrize(
    ("before", "reason", "code", "is_crashing"),
    [
        (container("etcd"), "Error", 1, True),
        (container("etcd", "Error", 2, ready=True), "Error", 1, False),
        (container("etcd"), "OOMKilled", 137, False),
        (container("etcd"), "Error", 137, False),
    ],
    ids=["always fails", "was healthy meanwhile", "ran out of memory", "was killed"],
)
def test_only_repeated_failed_starts_count_as_crashing(api, server, before, reason, code, is_crashing):
    for earlier in (container("etcd"), before):
        server.objects["etcd-1"] = pod("pod-1", earlier)
        assert not api.observe(3).crashing
    server.objects["etcd-1"] = pod("pod-1", container("etcd", reason, 4, "CrashLoopBackOff", code))
    assert api.observe(3).crashing == ({1} if is_crashing else set())


def test_pods_beyond_max_members_are_not_read(api, server):
    server.objects["etcd"].spec.replicas = 8
    server.objects |= {"etcd-7": REFUSED, "data-etcd-7": REFUSED}
    assert api.observe(8).replicas == 8, "the controller must see that it has to scale down"


@pytest.mark.parametrize("error", [MaxRetryError(None, "/api", OSError("refused")), OSError("timed out"), REFUSED])
@pytest.mark.parametrize("name", ["etcd-1", "etcd-config", "etcd"])
def test_failed_read_raises_instead_of_reporting_nothing(api, server, name, error):
    server.objects[name] = error
    with pytest.raises(UnavailableError):
        api.observe(3)


def test_config_without_member_count_is_named_in_error(api, server):
    server.objects["etcd-config"].data = None
    with pytest.raises(UnavailableError, match="etcd-config has no valid member count"):
        api.observe(3)


def test_rollout_shows_outdated_and_lost_pods(api, server):
    server.objects |= {
        "etcd-0": pod("a", revision="old", met_conditions=("Ready", "ContainersReady")),
        "etcd-1": pod("b", revision="old", met_conditions=("ContainersReady",)),
        "etcd-2": pod("c", deleted="now"),
    }
    expected = Rollout(
        ready=frozenset({0}),
        outdated=frozenset({0, 1}),
        terminating=frozenset({2}),
        on_lost_nodes=frozenset({1}),
        unready=frozenset({2}),
    )
    assert api.observe(3).rollout == expected
    server.objects["etcd"] = stateful_set(generation=2)
    assert api.observe(3).rollout == replace(expected, outdated=frozenset())


def test_pending_pod_with_a_node_is_starting(api, server):
    server.objects |= {
        "etcd-0": pod("a", met_conditions=("PodScheduled",)),
        "etcd-1": pod("b", met_conditions=("PodScheduled",), phase="Pending"),
        "etcd-2": pod("c", phase="Pending"),
    }
    assert api.observe(3).rollout.starting == {1}


def test_time_to_start_comes_from_annotation(api, server):
    server.objects["etcd"] = stateful_set(annotations={START_SECONDS_ANNOTATION: "269"})
    assert api.observe(3).start_seconds == 269


def test_deleted_stateful_set_wants_no_pods(api, server):
    server.objects["etcd"] = stateful_set(deleted="now")
    assert api.observe(3).replicas == 0
    del server.objects["etcd"]
    assert api.observe(3).replicas == 0


def test_actions_change_only_their_exact_target(api, server):
    for error in (None, GONE, CONFLICT):
        server.error = error
        for action in (DeletePod(1, "pod-1", grace_seconds=0), DeleteClaim(1, "claim-1"), Scale(5, "7")):
            api.act(action)
    pod, claim, scale = server.changes[:3]
    assert (pod[:2], pod[2].preconditions.uid, pod[2].grace_period_seconds) == (("delete", "etcd-1"), "pod-1", 0)
    assert (claim[:2], claim[2].preconditions.uid) == (("delete", "data-etcd-1"), "claim-1")
    assert scale == ("patch", "etcd", {"metadata": {"resourceVersion": "7"}, "spec": {"replicas": 5}})
    server.error = REFUSED
    with pytest.raises(UnavailableError, match="403 why"):
        api.act(Scale(5, "7"))
