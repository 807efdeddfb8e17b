import pytest

from tests.app.fake_http_server import Answer, FakeHttpServer, json_answer
from tests.cli.deployed.fake_deployment import NAMESPACE

TOO_OLD = "runs a release before 1.8.0, which this command does not support"


def spec(*variables):
    return {"containers": [{"name": "counter", "env": [{"name": name, "value": "1"} for name in variables]}]}


@pytest.mark.parametrize("command", ["status", "counters", "snapshots", "raise orders 8", "restore latest --yes"])
def test_old_release_gets_one_message(run, kube, capsys, command):
    kube.put({**kube.find("Pod", "counter-1"), "spec": spec()})

    assert run(*command.split()) == 1

    output = capsys.readouterr()
    assert (output.out, output.err.count("\n"), kube.manual_requests) == ("", 1, [])
    assert TOO_OLD in output.err


@pytest.mark.parametrize(
    ("answer", "is_refused"),
    [
        (json_answer({"release": "1.7.2"}), True),
        (json_answer({"release": "1.8.0"}), False),
        (json_answer({"release": "1.10.0"}), False),
        (Answer(b"not now", 503), False),
    ],
)
def test_replica_with_tokens_is_asked_for_its_release(run, kube, capsys, answer, is_refused):
    kube.put({**kube.find("Pod", "counter-1"), "spec": spec("LOOPBACK_PORT", "COUNTER_CLIENTS")})
    with FakeHttpServer({"GET /version": answer}) as replica:
        kube.ports[NAMESPACE, "counter-1", 8082] = replica.port

        assert (run("counters"), TOO_OLD in capsys.readouterr().err) == (int(is_refused), is_refused)


def test_replica_with_clients_config_map_is_not_asked(run, kube):
    pod = kube.find("Pod", "counter-1")
    pod["spec"]["containers"][0]["env"].append({"name": "COUNTER_CLIENTS", "valueFrom": {}})
    kube.put(pod)
    with FakeHttpServer() as replica:
        kube.ports[NAMESPACE, "counter-1", 8082] = replica.port

        assert (run("counters"), replica.requests) == (0, [])


@pytest.mark.parametrize(("variables", "is_refused"), [([], True), (["LOOPBACK_PORT"], False)])
def test_template_decides_without_replicas(run, kube, capsys, variables, is_refused):
    kube.put({**kube.find("Pod", "counter-1"), "status": {"phase": "Failed"}})
    metadata = {"namespace": NAMESPACE, "name": "counter-deployment"}
    template = {"spec": spec(*variables)}
    kube.put({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata, "spec": {"template": template}})

    assert (run("counters"), TOO_OLD in capsys.readouterr().err) == (int(is_refused), is_refused)
