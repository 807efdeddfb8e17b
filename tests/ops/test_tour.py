"""`make tour`, with a script that stands in for kubectl, and a counter that loses nothing."""

import json
import re
import sys
import threading
from dataclasses import replace

import pytest

from chaos.system import POD_COUNTS, System
from ha_counter.kube.objects import PART_OF
from local.layout import find_or_create
from local.machine import packages
from ops.stack_config import load
from ops.target import target_of
from tests.app.fake_http_server import Answer, FakeHttpServer, json_answer
from tests.cli.deployed.fake_deployment import FakeDeployment
from tests.tools.in_memory_kube import InMemoryKube
from tour import __main__ as tour

KUBECTL = """
cd "$(dirname "$0")"
echo "$*" >> calls
echo "$KUBECONFIG" > kubeconfig
case "$*" in
    *" exec "*) for member in 1 2 3; do echo "$member, started, etcd$member, peer, client, false"; done ;;
    *"=etcd,"*) cat etcd ;;
    *" get "*) cat all ;;
esac
"""
WHERE = "--context kind-ha-counter --namespace ha-counter"
KUBECTL_CALLS = [
    rf"{WHERE} get pods --output=json( --selector=\S+)?",
    rf"{WHERE} exec etcd-[0-9] -- etcdctl member list",
    rf"delete (pod etcd-1 {WHERE} --now|pvc data-etcd-1 {WHERE} --wait=false)",
    rf"rollout (restart|status) deployment/counter-deployment {WHERE}",
]


@pytest.mark.usefixtures("is_up")
def test_tour_without_deployment_fails_at_once(monkeypatch, capsys):
    find_or_create("e2e")
    monkeypatch.setattr("ops.target.Kube", lambda *_: InMemoryKube())
    monkeypatch.setattr(System, "wait_until_healthy", lambda _: pytest.fail("it waits"))
    monkeypatch.setattr(sys, "argv", ["tour", "--cluster=e2e", "--yes"])

    assert tour.main() == 1
    assert "no counter is deployed in namespace ha-counter: run `pulumi up` to deploy one" in capsys.readouterr().err


@pytest.fixture
def counter():
    values, lock = {}, threading.Lock()

    def increment(headers):
        with lock:
            return json_answer({"value": values.setdefault(headers["Idempotency-Key"] or object(), len(values) + 1)})

    members = [{"name": f"etcd-{number}", "leads": number == 1, "votes": True} for number in range(3)]
    answers = {
        "GET /static": Answer(b'{"pod": "counter-1"}'),
        "GET /status": json_answer({"count": 0, "hold": None, "members": members}),
        "GET /fetch": lambda _: json_answer({"value": len(values)}),
        "GET /increment": increment,
        "GET /increment?limit=0": Answer(b"{}", 412),
    }
    with FakeHttpServer(answers) as server:
        yield server


@pytest.mark.parametrize(("service_type", "requires_key"), [("NodePort", False), ("ClusterIP", True)])
def test_tour_runs_in_a_kind_cluster(counter, home, install, monkeypatch, capsys, service_type, requires_key):
    pods = [
        {
            "metadata": {"name": f"{app}-{number}", "labels": {"app.kubernetes.io/name": app, **PART_OF}},
            "status": {"conditions": [{"type": "Ready", "status": "True"}]},
        }
        for app, size in POD_COUNTS.items()
        for number in range(size)
    ]
    folder = install("kubectl", KUBECTL, accepts=KUBECTL_CALLS).parent
    (folder / "all").write_text(json.dumps({"items": pods}))
    (folder / "etcd").write_text(json.dumps({"items": pods[:3]}))
    kube = FakeDeployment()
    kube.add_pod("counter", counter.port)
    monkeypatch.setattr("ops.target.Kube", lambda *_: kube)
    config = {"context": "kind-ha-counter", "nodePort": str(counter.port), "kubeconfig": "~/clusters"}
    config |= {"serviceType": "ClusterIP", "nodePort": "1"} if service_type == "ClusterIP" else {}
    config["requireIdempotencyKey"] = str(requires_key).lower()
    monkeypatch.setattr(
        tour, "target_of", lambda typed, **_options: replace(target_of(typed), config=load("kind", config))
    )
    monkeypatch.setattr(sys, "argv", ["tour", "--stack=kind", "--yes"])

    assert tour.main() == 0

    printed = capsys.readouterr().out
    assert printed.endswith("Not one increment was lost, and none was counted twice.\n")
    assert {*re.findall(r"(?m)^\$ (\w+)", printed)} <= {"kubectl", *packages.PACKAGES}, "a new machine lacks it"
    requests = zip(counter.requests, counter.headers, strict=True)
    assert {"Idempotency-Key" in headers for line, headers in requests if line == "GET /increment"} == {requires_key}
    assert (folder / "kubeconfig").read_text() == f"{home}/clusters\n"
    calls = (folder / "calls").read_text().splitlines()
    where = "--context kind-ha-counter --namespace ha-counter"
    assert all(where in call for call in calls)
    assert [call for call in calls if call.startswith("delete")] == [
        f"delete pod etcd-1 {where} --now",
        f"delete pvc data-etcd-1 {where} --wait=false",
        f"delete pod etcd-1 {where} --now",
    ]

    counter.answers["GET /status"] = Answer(b'{"message": "No client has this token."}', 401)
    assert tour.main() == 1
    assert "No client has this token. Set the environment variable COUNTER_TOKEN" in capsys.readouterr().err

    config["counterReplicas"] = "5"
    assert tour.main() == 1
    assert "with three members and three replicas" in capsys.readouterr().err
