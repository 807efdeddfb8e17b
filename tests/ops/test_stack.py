"""`make up`, `down` and related commands, with a no-op engine and in-memory clusters."""

import io
import json
import sys
from dataclasses import replace
from types import SimpleNamespace
from unittest.mock import Mock

import pytest
import requests

from cli.deployed import backup, cluster_record
from ha_counter.checks.ownership import OWNER_ANNOTATION, STACK_LABEL
from ha_counter.errors import CommandError
from ha_counter.kube.kubeconfig import Context
from ha_counter.kube.objects import PART_OF, namespace_object, record_object, stateful_set
from local.cluster import cluster, control_plane
from local.layout import find_layout, find_or_create
from ops import address, kind, preflight, pulumi_cli, stack, stack_config, target
from ops.engine.builtin_engine import BuiltinEngine
from ops.engine.objects import FIELD_MANAGER
from ops.pulumi_cli import PulumiCli
from tests.app.fake_http_server import Answer, FakeHttpServer, json_answer
from tests.cli.deployed.fake_deployment import FakeDeployment
from tests.local.conftest import is_reserved
from tests.terminal import answer_questions
from tests.tools.in_memory_kube import InMemoryKube, claim


@pytest.fixture
def command(monkeypatch):
    """Return a function that runs a command, and returns its exit code."""
    monkeypatch.setattr(cluster, "require_linux_root", lambda: None)
    monkeypatch.setenv("PATH", "/nowhere")

    def run(*words):
        monkeypatch.setattr(sys, "argv", ["stack", *words])
        return stack.main()

    return run


@pytest.fixture
def engine(monkeypatch):
    """Stub out the built-in engine and the config and Docker checks. Return the list of engine calls."""
    calls = []
    monkeypatch.setattr(preflight, "check_config", lambda _config: None)
    monkeypatch.setattr(preflight, "check_registry", lambda _config: None)
    monkeypatch.setattr(preflight, "check_builder", lambda _target: None)
    for name in ("up", "preview", "down"):
        monkeypatch.setattr(
            BuiltinEngine, name, lambda self, name=name: calls.append(f"{name} {self.config['etcdTls']}")
        )
    return calls


@pytest.fixture
def kube(monkeypatch):
    """Return the cluster that every context points to. It has a deployment's two namespaces, and `default`."""
    kube = InMemoryKube()
    kube.put(namespace_object("default"))
    for namespace, of in (("ha-counter", "etcd"), ("ha-counter-nfs", "nfs")):
        kube.apply(namespace_object(namespace), FIELD_MANAGER)
        kube.put(claim(f"data-{of}-0", namespace=namespace, of=of))
    monkeypatch.setattr(target, "Kube", lambda *_: kube)
    return kube


def save_deployment(context, stack="dev", **outputs):
    """Write the state of a deployment, as the built-in engine does. Returns the state's file."""
    state = stack_config.load(stack, {"context": context}).state_file
    state.parent.mkdir(parents=True, exist_ok=True)
    state.write_text(json.dumps({"outputs": outputs, "stash": {}}))
    return state


# The choice of the engine.


@pytest.mark.parametrize(
    ("has_cli", "is_deployed", "words", "message"),
    [
        (True, False, [], "engine: {cli}"),
        (True, True, ["--engine=pulumi"], "engine: {cli}"),
        (True, False, ["--engine=local"], "engine: local (chosen with ENGINE=local)"),
        (True, True, [], "engine: local (it created this deployment, so `pulumi` has no state for it)"),
        (False, False, [], "engine: local (there is no `pulumi` on PATH)"),
    ],
)
@pytest.mark.usefixtures("kube", "engine")
def test_engine_depends_on_option_deployment_and_cli(
    command, install, monkeypatch, capsys, has_cli, is_deployed, words, message
):
    program = install("pulumi", "", accepts=[]) if has_cli else None
    monkeypatch.setattr(PulumiCli, "preview", lambda _: None)
    if is_deployed:
        save_deployment("kind")

    assert command("preview", "--context=kind", *words) == 0

    assert capsys.readouterr().out == f"{message.format(cli=program)}\n"


def test_missing_pulumi_cli_is_reported(command, capsys):
    assert command("output", "--context=kind", "--engine=pulumi") == 1
    assert "ENGINE=pulumi, but there is no `pulumi` on PATH: run `make pulumi-cli`" in capsys.readouterr().err


# up


def workload(kind, namespace, name):
    """Return a workload whose rollout is complete."""
    metadata = {"namespace": namespace, "name": name, "uid": name, "generation": 1}
    labels = {"app.kubernetes.io/part-of": "ha-counter"}
    return {
        "apiVersion": "apps/v1",
        "kind": kind,
        "metadata": {**metadata, "labels": labels},
        "spec": {"replicas": 1, "selector": {"matchLabels": {"app.kubernetes.io/name": name}}},
        "status": {"observedGeneration": 1, "replicas": 1, "updatedReplicas": 1, "readyReplicas": 1},
    }


NFS_SERVER = workload("StatefulSet", "ha-counter-nfs", "nfs")
BACKUP = workload("Deployment", "ha-counter", "etcd-backup")


def make_unready(kube, workload_object, reason):
    """Leave a workload without a ready pod, and add an event with the reason."""
    kube.put({**workload_object, "status": {**workload_object["status"], "readyReplicas": 0}})
    metadata = {key: workload_object["metadata"][key] for key in ("namespace", "name", "uid")}
    kube.put(
        {
            "apiVersion": "v1",
            "kind": "Event",
            "metadata": {"namespace": metadata["namespace"], "name": f"{metadata['name']}.1"},
            "type": "Warning",
            "reason": "Failed",
            "message": reason,
            "involvedObject": metadata,
        }
    )


@pytest.fixture
def members(monkeypatch):
    """Return a deployment whose members all vote."""
    kube = FakeDeployment()
    kube.put(with_metadata(kube.get(stateful_set("ha-counter")), labels={STACK_LABEL: "dev", **PART_OF}))
    status = {"addresses": [{"type": "InternalIP", "address": "fd00::5"}], "nodeInfo": {}}
    kube.put({"apiVersion": "v1", "kind": "Node", "metadata": {"name": "node1"}, "status": status})
    metadata = {"name": "counter-1", "namespace": "ha-counter", "uid": "1"}
    kube.put({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": {}})
    kube.context = Context("kind", "", {}, {})
    monkeypatch.setattr(target, "Kube", lambda *_: kube)
    save_deployment("kind", nodeport=30180, url="http://svc-counter:8080")
    return kube


@pytest.fixture
def answers(monkeypatch):
    """Return a dict of fake HTTP responses, by URL. Requests to other URLs fail with a connection error."""
    answers_by_url = {}

    def get(_, url, **_more):
        if url not in answers_by_url:
            raise requests.ConnectionError
        return SimpleNamespace(json=lambda: answers_by_url[url])

    monkeypatch.setattr(requests.Session, "get", get)
    monkeypatch.setattr(address, "TIMEOUT", 0.1)
    return answers_by_url


def test_up_waits_for_members_and_prints_address(command, engine, members, monkeypatch, answers, capsys):
    answers["http://127.0.0.1:30180/static"] = {"pod": "somebody-else-s"}
    answers["http://[fd00::5]:30180/static"] = {"pod": "counter-1"}
    complete_record, waits = members.record, []
    members.record = replace(complete_record, voters=frozenset({0, 1}))

    def add_member(seconds):
        waits.append(seconds)
        members.record = complete_record

    monkeypatch.setattr(cluster_record, "time", SimpleNamespace(monotonic=lambda: 0.0, sleep=add_member))

    assert command("up", "--context=kind") == 0

    assert engine == ["up true"]
    assert len(waits) == 1
    assert "The counter answers at http://[fd00::5]:30180. Try:\n" in capsys.readouterr().out


@pytest.mark.usefixtures("engine", "members")
def test_up_suggests_key_if_one_is_required(command, answers, monkeypatch, capsys):
    answers["http://127.0.0.1:30180/static"] = {"pod": "counter-1"}
    load = stack_config.load
    monkeypatch.setattr(
        stack_config, "load", lambda name, given: load(name, {**given, "requireIdempotencyKey": "true"})
    )

    assert command("up", "--context=kind") == 0

    assert "  curl -H 'Idempotency-Key: first-try' http://127.0.0.1:30180/increment\n" in capsys.readouterr().out


@pytest.mark.usefixtures("engine")
def test_up_waits_until_ready_replicas_count(command, members, answers, capsys):
    answers["http://127.0.0.1:30180/static"] = {"pod": "counter-1"}
    etcd_is_away = Answer(b'{"message": "etcd does not answer"}', 503)
    with FakeHttpServer({"GET /healthz": [etcd_is_away, json_answer({})]}) as replica:
        members.add_pod("counter", replica.port)

        assert command("up", "--context=kind") == 0

    assert replica.requests == ["GET /healthz", "GET /healthz", "GET /hold"]
    assert "The counter answers at" in capsys.readouterr().out


@pytest.mark.usefixtures("answers")
def test_kind_stack_creates_its_cluster(command, engine, members, monkeypatch, capsys):
    members.put(with_metadata(members.get(stateful_set("ha-counter")), labels={STACK_LABEL: "kind", **PART_OF}))
    created = []
    monkeypatch.setattr(kind, "up", lambda context, _kubeconfig: created.append(context))
    monkeypatch.setattr(cluster, "lock", lambda _: pytest.fail("it needs root"))
    save_deployment("kind-ha-counter", stack="kind", nodeport=30180, url="http://svc-counter:8080")

    assert command("up", "--stack=kind", "--context=kind-ha-counter") == 0
    assert created == [], "if the user names a context, its cluster exists"
    assert command("up", "--stack=kind") == 0
    assert created == ["kind-ha-counter"]

    assert command("destroy", "--stack=kind", "--yes") == 0
    assert engine == ["up true", "up true", "down true"]
    assert capsys.readouterr().out.endswith("To delete the cluster, too:\n  kind delete cluster --name ha-counter\n")


@pytest.mark.usefixtures("engine")
def test_unreachable_registry_stops_up_before_any_change(command, members, monkeypatch):
    monkeypatch.setattr(preflight, "check_registry", Mock(side_effect=CommandError("it does not answer")))
    for module, name in (kind, "up"), (BuiltinEngine, "up"):
        monkeypatch.setattr(module, name, lambda *_: pytest.fail("it makes something"))

    assert command("up", "--context=kind-ha-counter") == command("up", "--stack=kind") == 1


@pytest.mark.usefixtures("answers", "engine")
def test_unreachable_nodes_lead_to_port_forward_advice(command, members, monkeypatch, capsys):
    get = Mock(side_effect=requests.ConnectTimeout)
    monkeypatch.setattr(requests.Session, "get", get)
    for number in range(100):
        status = {"addresses": [{"type": "InternalIP", "address": f"fd00::1:{number}"}], "nodeInfo": {}}
        members.put({"apiVersion": "v1", "kind": "Node", "metadata": {"name": f"other{number}"}, "status": status})

    assert command("up", "--context=kind") == 0
    assert len({call.args for call in get.mock_calls}) == 4, "this machine, and three nodes"
    forward = "kubectl --context kind --namespace ha-counter port-forward svc/svc-counter 8080\n"
    assert forward in capsys.readouterr().out


@pytest.mark.usefixtures("engine")
def test_up_reports_members_that_never_vote(command, members, monkeypatch, capsys):
    members.record = replace(members.record, voters=frozenset({0, 1}))
    monkeypatch.setattr(cluster_record, "TIMEOUT", 0.0)

    assert command("up", "--context=kind") == 1
    error = "timed out after 0 s, but the operation continues. The controller says: etcd-controller has no pod"
    assert f"error: {error}" in capsys.readouterr().err


@pytest.mark.usefixtures("engine")
def test_failed_up_names_each_unready_workload_once(command, members, monkeypatch, capsys):
    failure = "Deployment ha-counter/etcd-backup: 0 of 1 pods ready, and no progress for 180 s: can't mount"
    monkeypatch.setattr(BuiltinEngine, "up", Mock(side_effect=CommandError(failure)))
    make_unready(members, BACKUP, "can't mount")
    make_unready(members, NFS_SERVER, "no room")

    assert command("up", "--context=kind") == 1

    others = "StatefulSet ha-counter-nfs/nfs: 0 of 1 pods ready: nfs: no room"
    assert capsys.readouterr().err == f"error: {failure}\n{others}\n"


@pytest.mark.parametrize("name", ["up", "rotate"])
def test_invalid_config_stops_command_before_any_change(command, monkeypatch, capsys, name):
    monkeypatch.setattr(stack_config, "set_value", lambda *_: pytest.fail("it is changed"))
    assert command(name, "--context=two words") == 1
    assert "context is 'two words'" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("text", "key"),
    [("config: {registryPassword: {secure: v1:abc}}", "registryPassword"), ("environment: [org/prod]", "environment")],
)
def test_value_only_pulumi_can_read_is_reported(command, tmp_path, monkeypatch, capsys, text, key):
    (tmp_path / "Pulumi.yaml").write_bytes((stack_config.PROJECT_FOLDER / "Pulumi.yaml").read_bytes())
    (tmp_path / "Pulumi.dev.yaml").write_text(text)
    monkeypatch.setattr(stack_config, "PROJECT_FOLDER", tmp_path)

    assert command("up", "--context=kind") == 1
    assert f":{key}, which only the Pulumi CLI can read" in capsys.readouterr().err


@pytest.mark.parametrize(("scheme", "tls"), [("http", "false"), ("https", "true")])
def test_deployment_without_tls_continues_without_it(command, engine, kube, scheme, tls):
    metadata = {"namespace": "ha-counter", "name": "etcd-config", "labels": PART_OF}
    endpoints = f"{scheme}://etcd0:2379,{scheme}://etcd1:2379"
    kube.put({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"endpoints": endpoints}})

    assert command("preview", "--context=kind") == 0
    assert engine == [f"preview {tls}"]


@pytest.mark.parametrize("exists", [False, True])
def test_preview_does_not_start_a_local_cluster(command, capsys, exists):
    if exists:
        find_or_create("e2e")

    assert command("preview", "--cluster=e2e") == 1

    error = "cluster 'e2e' is not up; start it with" if exists else "there is no local cluster 'e2e'"
    assert error in capsys.readouterr().err
    assert (find_layout("e2e") is not None) is exists


@pytest.mark.usefixtures("engine", "kube")
def test_each_rotation_step_is_deployed_separately(command, monkeypatch):
    written = []
    deployed = []
    monkeypatch.setattr(stack_config, "set_value", lambda _stack, _key, value: written.append(value))
    monkeypatch.setattr(stack, "up", lambda *_: deployed.append(written[-1]))

    assert command("rotate", "--context=kind") == 0

    assert deployed == written == ["1,2", "2,1", "2"]
    assert stack.rotation_steps("1,2") == ["1,2", "2,1", "2"]
    assert stack.rotation_steps("2,1") == ["2,1", "2"], "an interrupted rotation goes on with its current step"


def test_rotation_without_cluster_changes_nothing(command, monkeypatch, capsys):
    for module, name in (stack_config, "set_value"), (stack, "up"):
        monkeypatch.setattr(module, name, lambda *_: pytest.fail("it changes something"))

    assert command("rotate", "--cluster=e2e") == command("rotate", "--context=typo") == 1
    assert "there is no local cluster 'e2e'" in capsys.readouterr().err


# down and destroy


def test_deleting_missing_local_cluster_changes_nothing(command, capsys):
    state = save_deployment("prod")  # the user may have meant the context of this name

    assert command("down", "--cluster=prod") == command("destroy", "--cluster=prod") == 0

    assert capsys.readouterr().out == "no local cluster prod\n" * 2
    assert state.exists()


@pytest.fixture
def local_changes(monkeypatch):
    """Reserve a local cluster `e2e`, and return the list of changes to it. Each change requires the cluster's lock."""
    changes = []

    def fake_change(name):
        def act(_layout):
            assert is_reserved("e2e")
            changes.append(name)

        return act

    find_or_create("e2e")
    for name in ("down", "destroy"):
        monkeypatch.setattr(cluster, name, fake_change(name))
    monkeypatch.setattr(backup, "take_last_snapshot", lambda *_: changes.append("snapshot"))
    return changes


def test_unreachable_local_cluster_can_be_deleted(command, local_changes):
    state = save_deployment("e2e")

    assert command("down", "--cluster=e2e") == command("destroy", "--cluster=e2e", "--yes") == 0

    assert local_changes == ["down", "destroy"]
    assert not state.exists()


@pytest.mark.usefixtures("engine", "is_up")
def test_local_cluster_with_other_deployments_is_kept(command, kube, local_changes, monkeypatch, capsys):
    monkeypatch.setattr(control_plane, "api_server_answers", lambda _: True)
    kube.put(claim("data-etcd-0", namespace="two"))
    serving = {**claim("etcd", namespace="two"), "apiVersion": "apps/v1", "kind": "StatefulSet"}
    serving["metadata"]["labels"] |= PART_OF
    kube.put(serving)

    assert command("down", "--cluster=e2e") == 0
    assert local_changes == ["snapshot"]
    kube.delete(serving)
    assert command("down", "--cluster=e2e") == 0
    assert local_changes == ["snapshot", "snapshot", "down"]

    monkeypatch.setattr(control_plane, "api_server_answers", lambda _: False)
    assert command("destroy", "--cluster=e2e", "--yes") == 1
    assert "other deployments, in two: start it" in capsys.readouterr().err

    monkeypatch.setattr(control_plane, "api_server_answers", lambda _: True)
    assert command("destroy", "--cluster=e2e", "--yes") == 0
    assert "The local cluster e2e stays: there are other deployments in two." in capsys.readouterr().out
    assert kube.names("Namespace") == ["default"]
    assert local_changes == ["snapshot", "snapshot", "down"]


@pytest.mark.usefixtures("engine", "answers", "is_up")
def test_stopped_cluster_with_other_deployments_is_kept(command, members, local_changes, monkeypatch, capsys):
    monkeypatch.setattr(cluster, "up", lambda *_: None)
    save_deployment("e2e", nodeport=30180, url="http://svc-counter:8080")
    members.put(claim("data-etcd-0", namespace="two"))
    assert command("up", "--cluster=e2e") == 0

    assert command("destroy", "--cluster=e2e", "--yes") == 1

    assert "other deployments, in two: start it" in capsys.readouterr().err
    assert local_changes == []


@pytest.fixture
def last_replica(members):
    """Add a replica that remembers the count, while etcd and the backup service are down. Return its `/status`."""
    status = {"count": None, "remembers_count": True}
    with FakeHttpServer({"GET /status": lambda _: json_answer(status)}) as server:
        members.add_pod("counter", server.port)
        yield status


@pytest.mark.usefixtures("last_replica")
def test_down_asks_before_deleting_the_only_count(command, engine, monkeypatch, capsys):
    monkeypatch.setattr(sys, "stdin", io.StringIO())
    assert command("down", "--context=kind") == 1
    assert "This deletes the replicas, which remember the count." in capsys.readouterr().err
    answer_questions(monkeypatch, "n")
    assert command("down", "--context=kind") == 1
    assert engine == []

    answer_questions(monkeypatch, "y")
    assert command("down", "--context=kind") == command("down", "--context=kind", "--yes") == 0
    assert engine == ["down true", "down true"]


def test_down_does_not_prompt_if_etcd_answers(command, engine, last_replica, monkeypatch):
    questions = answer_questions(monkeypatch, "n")
    monkeypatch.setattr(backup, "take_last_snapshot", lambda *_: True)
    assert command("down", "--context=kind") == 0

    monkeypatch.setattr(backup, "take_last_snapshot", lambda *_: False)
    last_replica["count"] = 7
    assert command("down", "--context=kind") == 0
    assert (engine, questions) == (["down true", "down true"], [])


@pytest.mark.parametrize("words", [["down"], ["destroy", "--yes"]])
def test_nothing_is_deleted_while_a_node_does_not_answer(command, kube, engine, capsys, words):
    def put_node(name, is_ready):
        status = {"conditions": [{"type": "Ready", "status": is_ready}]}
        kube.put({"apiVersion": "v1", "kind": "Node", "metadata": {"name": name}, "status": status})

    for node, pod in (("node1", "etcd-0"), ("node2", "etcd-1")):
        metadata = {"namespace": "ha-counter", "name": pod, "labels": PART_OF}
        kube.put({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": {"nodeName": node}})
    put_node("node1", "True")
    put_node("node2", "Unknown")
    put_node("node3", "Unknown")  # it has none of the pods

    assert command(*words, "--context=kind") == 1

    error = capsys.readouterr().err
    assert "nodes that do not answer: etcd-1 on node2." in error
    assert "kubectl --context kind delete node NAME" in error
    assert (engine, kube.deleted) == ([], [])

    put_node("node2", "True")
    assert command(*words, "--context=kind") == 0


@pytest.mark.usefixtures("engine")
def test_destroy_lists_what_it_deletes_and_asks(command, kube, monkeypatch, capsys):
    kube.put({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"namespace": "ha-counter", "name": "mine"}})
    monkeypatch.setattr(sys, "stdin", io.StringIO())
    assert command("destroy", "--context=kind") == 1
    assert "YES=1" in capsys.readouterr().err

    questions = answer_questions(monkeypatch, "n")
    assert command("destroy", "--context=kind") == 1
    assert questions[0].startswith(
        "This deletes stack dev from context kind: the namespace ha-counter and the other objects in it (ConfigMap "
        "ha-counter/mine) and the namespace ha-counter-nfs, including the count and its snapshots.\n"
        "Could not read the totals from the replicas or from etcd: etcd has no pod"
    )
    assert kube.deleted == []

    answer_questions(monkeypatch, "y")
    assert command("destroy", "--context=kind") == 0
    assert kube.deleted == ["Namespace ha-counter", "Namespace ha-counter-nfs"]


@pytest.mark.parametrize("words", [["down"], ["destroy", "--yes"]])
def test_ambiguous_cluster_is_not_deleted(command, kube, engine, monkeypatch, capsys, words):
    """Previous versions deployed this stack to the local cluster."""
    load = stack_config.load
    monkeypatch.setattr(
        stack_config, "load", lambda stack, overrides: load(stack, {"context": "kind-work", **overrides})
    )
    find_or_create("ha-counter")

    assert command(*words) == 1

    assert "CONTEXT=kind-work or CLUSTER=ha-counter" in capsys.readouterr().err
    assert (kube.deleted, engine) == ([], [])


def test_destroy_with_yes_prints_the_counters(command, engine, members, capsys):
    members.totals = {"": 1234, "credit-notes": 351}
    members.add_pod("etcd", local_port=0)
    with FakeHttpServer({"GET /fetch": lambda _: json_answer({"value": 1234})}) as server:
        members.add_pod("counter", server.port)
        assert command("destroy", "--context=kind", "--yes") == 0

    output = capsys.readouterr().out
    assert "This deletes stack dev from context kind: " in output
    assert "Current counters:\n  (no name)     1,234\n  credit-notes    351\n" in output
    assert "bucket" not in output


@pytest.mark.parametrize(
    ("backup_status", "copy"),
    [
        (
            {"offsite": {"url": "s3://numbers/prod", "age": 300, "problem": "the keys are refused"}},
            "Bucket: s3://numbers/prod; newest copy 300 s old; the keys are refused",
        ),
        ({}, "It is unknown whether the bucket has the newest count."),
    ],
)
def test_destroy_says_that_the_bucket_stays(command, engine, members, monkeypatch, capsys, backup_status, copy):
    load = stack_config.load
    monkeypatch.setattr(
        stack_config, "load", lambda stack, overrides: load(stack, {"offsiteUrl": "s3://numbers/prod", **overrides})
    )
    questions = answer_questions(monkeypatch, "y")
    answers = {"GET /fetch": json_answer({"value": 0}), "GET /status": json_answer({"backup": backup_status})}
    with FakeHttpServer(answers) as server:
        members.add_pod("counter", server.port)
        assert command("destroy", "--context=kind") == 0

    stays = "The bucket s3://numbers/prod stays as it is. The next `make up` of this stack continues the count from it."
    assert questions[0].splitlines()[-3:-1] == [stays, copy]
    assert capsys.readouterr().out.splitlines()[-1] == stays


def with_metadata(item, **metadata):
    return {**item, "metadata": {**item["metadata"], **metadata}}


MARKED_RECORD = with_metadata(record_object("ha-counter"), annotations={OWNER_ANNOTATION: "ha-counter/mine"})
EARLIER_MEMBERS = with_metadata(stateful_set("ha-counter"), labels={STACK_LABEL: "mine", **PART_OF})


@pytest.mark.usefixtures("is_up")
@pytest.mark.parametrize("mark", [MARKED_RECORD, EARLIER_MEMBERS])
@pytest.mark.parametrize(("option", "variable"), [("--context=kind", "CONTEXT=kind"), ("--cluster=e2e", "CLUSTER=e2e")])
def test_destroy_rejects_namespace_of_another_stack(
    command, kube, engine, local_changes, monkeypatch, capsys, mark, option, variable
):
    monkeypatch.setattr(control_plane, "api_server_answers", lambda _: True)
    kube.put(mark)

    assert command("destroy", option, "--yes") == 1

    assert f"To delete that stack: make destroy STACK=mine {variable}\n" in capsys.readouterr().err
    assert (kube.deleted, engine, local_changes) == ([], [], [])


@pytest.mark.usefixtures("engine", "is_up")
def test_stopped_cluster_of_another_stack_is_kept(command, kube, local_changes, monkeypatch, capsys):
    kube.put(MARKED_RECORD)
    monkeypatch.setattr(control_plane, "api_server_answers", lambda _: "down" not in local_changes)
    assert command("down", "--cluster=e2e") == 0

    assert command("destroy", "--cluster=e2e", "--yes") == 1

    assert "belongs to stack ha-counter/mine, not to ha-counter/dev" in capsys.readouterr().err
    assert local_changes == ["snapshot", "down"]


@pytest.mark.parametrize(
    ("creator", "message"),
    [("dev", ""), ("mine", "belongs to stack ha-counter/mine"), (None, "belongs to a stack of an earlier release")],
)
def test_unmarked_deployment_belongs_to_its_creator(command, kube, monkeypatch, capsys, creator, message):
    """An earlier release deployed with the Pulumi CLI, and other stacks may have the namespace in their state."""
    kube.put(with_metadata(stateful_set("ha-counter"), uid="17", labels=PART_OF))
    monkeypatch.setattr(pulumi_cli, "path", lambda: "/nowhere/pulumi")
    monkeypatch.setattr(PulumiCli, "stack_with", lambda _, uid: {"17": creator}[uid])
    for name in ("down", "delete_state"):
        monkeypatch.setattr(PulumiCli, name, lambda _: None)

    assert command("destroy", "--context=kind", "--yes") == (1 if message else 0)

    assert message in capsys.readouterr().err
    assert bool(kube.deleted) != bool(message)


def test_ctrl_d_answers_no(command, kube, monkeypatch, capsys):
    terminal = SimpleNamespace(isatty=lambda: True, fileno=io.StringIO().fileno, readline=str)
    monkeypatch.setattr(sys, "stdin", terminal)

    assert command("destroy", "--context=kind") == 1
    assert capsys.readouterr().err.endswith("[y/N] \nerror: nothing was changed\n")
    assert kube.deleted == []


@pytest.mark.usefixtures("engine")
def test_shared_namespace_is_kept_without_volumes(command, kube, capsys):
    writers = [{"manager": "kubectl-create"}, {"manager": "ha-counter"}]
    kube.put({**namespace_object("ha-counter"), "metadata": {"name": "ha-counter", "managedFields": writers}})

    assert command("destroy", "--context=kind", "--yes") == 0

    assert kube.deleted == [
        "PersistentVolumeClaim ha-counter/data-etcd-0",
        "ConfigMap ha-counter/etcd-cluster",
        "Namespace ha-counter-nfs",
    ]
    assert "The namespace ha-counter stays, without the volumes: kubectl-create created" in capsys.readouterr().out


def test_failed_deletion_keeps_the_namespace(command, kube, monkeypatch):
    monkeypatch.setattr(BuiltinEngine, "down", Mock(side_effect=CommandError("it stays")))

    assert command("destroy", "--context=kind", "--yes") == 1
    assert kube.deleted == []
