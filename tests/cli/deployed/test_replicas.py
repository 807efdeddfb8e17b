from contextlib import ExitStack

import pytest

from cli.deployed import replicas
from cli.deployed.replicas import may_have_only_copy, wait_until_counting
from tests.app.fake_http_server import Answer, FakeHttpServer, json_answer
from tests.cli.deployed.fake_deployment import NAMESPACE, FakeDeployment

KNOWS_COUNT = {"count": 7, "remembers_count": True}
REMEMBERS = {"count": None, "remembers_count": True}
KNOWS_NOTHING = {"count": None, "remembers_count": False}


@pytest.mark.parametrize(
    ("statuses", "expected"),
    [
        ([], False),
        ([KNOWS_NOTHING, KNOWS_NOTHING], False),
        ([KNOWS_NOTHING, REMEMBERS], True),
        ([REMEMBERS, KNOWS_COUNT], False),
        ([None], True),
    ],
)
def test_count_known_only_to_replicas_is_at_risk(statuses, expected):
    kube = FakeDeployment()
    with ExitStack() as servers:
        for number, status in enumerate(statuses):
            answer = Answer(b"not now", 503) if status is None else json_answer(status)
            replica = servers.enter_context(FakeHttpServer({"GET /status": answer}))
            kube.add_pod("counter", replica.port, number=number)

        assert may_have_only_copy(kube, NAMESPACE) is expected


def test_replica_that_does_not_run_remembers_nothing():
    kube = FakeDeployment()
    kube.add_pod("counter", local_port=0, state="waiting")

    assert not may_have_only_copy(kube, NAMESPACE)


def test_terminated_pod_is_not_awaited():
    kube = FakeDeployment()
    kube.add_pod("counter", local_port=0)
    evicted = kube.find("Pod", "counter-1")
    kube.put({**evicted, "status": {"phase": "Failed"}})

    wait_until_counting(kube, NAMESPACE)


@pytest.mark.parametrize("phase", ["Failed", "Succeeded", "Pending"])
def test_running_replica_is_asked_during_an_outage(phase):
    kube = FakeDeployment()
    with FakeHttpServer({"GET /status": json_answer(REMEMBERS)}) as replica:
        for number, (port, its_phase) in enumerate([(0, phase), (replica.port, "Running")]):
            kube.add_pod("counter", port, number=number)
            kube.put({**kube.find("Pod", f"counter-{number}"), "status": {"phase": its_phase}})

        assert replicas.status(kube, NAMESPACE) == REMEMBERS
