"""`replace-member` while several members are lost."""

from dataclasses import replace

import pytest

from controller.record import ManualRequest, RequestKind
from ha_counter.kube.objects import named
from tests.app.fake_http_server import Answer, FakeHttpServer, json_answer
from tests.cli.deployed.fake_deployment import NAMESPACE

LOCAL_HEALTH = "GET /health?serializable=true&exclude=NOSPACE"
REFUSAL = "etcd-0 was not replaced: it answers, and may have the newest data"


def set_ready(kube, member, *, is_ready):
    pod = kube.find("Pod", f"etcd-{member}")
    kube.put({**pod, "status": {"conditions": [{"type": "Ready", "status": str(is_ready)}]}})


def set_claim(kube, member, uid):
    claim = named("PersistentVolumeClaim", NAMESPACE, f"data-etcd-{member}")
    kube.put({**claim, "metadata": {**claim["metadata"], "uid": uid}})


def status(**members):
    return json_answer({"row": "come_back", "says": "no quorum", **members})


@pytest.fixture(autouse=True)
def controller(kube, monkeypatch):
    """The controller of a deployment in which only etcd-0 answers, so no member is ready."""
    monkeypatch.setattr("cli.deployed.cluster_record.TIMEOUT", 5)
    for member in range(3):
        kube.add_pod("etcd", local_port=0, number=member)
        set_ready(kube, member, is_ready=False)
        set_claim(kube, member, "old")
    members = kube.find("StatefulSet", "etcd")
    kube.put({**members, "status": {**members["status"], "readyReplicas": 0}})
    with FakeHttpServer({"GET /status": status(survivors=[0], unreachable=[1, 2])}) as server:
        kube.add_pod("etcd-controller", local_port=0)
        kube.ports[NAMESPACE, "etcd-controller-1", 8082] = server.port
        yield server


@pytest.fixture
def survivor(kube):
    """The metrics port of etcd-0."""
    with FakeHttpServer({LOCAL_HEALTH: Answer()}) as server:
        kube.ports[NAMESPACE, "etcd-0", 2381] = server.port
        yield server


def test_survivor_is_refused_before_the_prompt(run, kube, capsys):
    assert run("replace-member", "0") == 1

    error = capsys.readouterr().err
    assert (REFUSAL in error, "no quorum without etcd-1, etcd-2." in error, kube.manual_requests) == (True, True, [])


def test_member_that_returns_during_prompt_is_refused(run, kube, controller, capsys):
    controller.answers["GET /status"] = [status(survivors=[]), status(survivors=[0])]

    assert (run("replace-member", "0", "--yes"), kube.manual_requests) == (1, [])
    assert REFUSAL in capsys.readouterr().err


@pytest.mark.usefixtures("survivor")
@pytest.mark.parametrize("answer", [Answer(b"down", 503), status()], ids=["down", "2.0.0"])
def test_survivor_is_refused_without_the_controller(run, kube, controller, capsys, answer):
    controller.answers["GET /status"] = answer
    set_ready(kube, 1, is_ready=True)  # Kubernetes has not noticed yet that its node is lost

    assert (run("replace-member", "0", "--yes"), kube.manual_requests) == (1, [])
    assert "no quorum without etcd-1, etcd-2." in capsys.readouterr().err


@pytest.mark.parametrize("case", ["lost", "damaged", "no pod", "others have a quorum", "controller knows better"])
def test_member_without_needed_data_stays_replaceable(run, kube, controller, survivor, capsys, case):
    controller.answers["GET /status"] = Answer(b"down", 503)
    match case:
        case "lost":
            del kube.ports[NAMESPACE, "etcd-0", 2381]
        case "damaged":
            survivor.answers[LOCAL_HEALTH] = Answer(b"ALARM CORRUPT", 503)
        case "no pod":
            kube.delete(kube.find("Pod", "etcd-0"))
        case "others have a quorum":
            kube.ports[NAMESPACE, "etcd-2", 2381] = survivor.port
            set_ready(kube, 2, is_ready=True)
        case _:
            controller.answers["GET /status"] = status(survivors=[])

    assert run("replace-member", "0") == 1
    assert "This replaces etcd-0" in capsys.readouterr().err


def test_replacement_ends_and_names_next_lost_member(run, kube, capsys):
    assert run("replace-member", "1", "--yes") == 0

    assert kube.manual_requests == [ManualRequest("", RequestKind.REPLACE, member=1)]
    assert "is permanently lost, run `ha-counter replace-member 2 " in capsys.readouterr().err


@pytest.mark.parametrize("is_done", [False, True])
def test_unfinished_replacement_keeps_waiting(run, kube, controller, capsys, monkeypatch, is_done):
    monkeypatch.setattr("cli.deployed.cluster_record.TIMEOUT", 0)
    if is_done:
        controller.answers["GET /status"] = status(survivors=[0], unreachable=[1])
    else:
        kube.record = replace(kube.record, request=ManualRequest("a", RequestKind.REPLACE, member=1))

    assert run("replace-member", "1", "--yes") == 1
    assert "timed out" in capsys.readouterr().err


@pytest.mark.parametrize(("claim_uid", "exit_code"), [("new", 0), ("old", 1)])
def test_overwritten_request_fails_only_if_volume_remains(run, kube, capsys, monkeypatch, claim_uid, exit_code):
    def overwrite(*_):
        set_claim(kube, 1, claim_uid)
        kube.record = replace(kube.record, request=ManualRequest("next", RequestKind.REPLACE, member=2))

    monkeypatch.setattr(kube, "patch", overwrite)

    assert run("replace-member", "1", "--yes") == exit_code
    assert ("canceled" in capsys.readouterr().err) == bool(exit_code)
