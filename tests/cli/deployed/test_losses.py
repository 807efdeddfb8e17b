"""The counters that confirmation prompts list, including when members or replicas don't answer."""

from contextlib import ExitStack

import pytest

from cli.deployed import totals
from cli.deployed.losses import describe_current, describe_difference
from cli.deployed.totals import Totals
from cli.deployment import Deployment
from tests.app.fake_http_server import Answer, FakeHttpServer, json_answer
from tests.cli.deployed.fake_deployment import NAMESPACE, FakeDeployment

NO_REPLICA = "The replicas don't answer, and may remember higher totals than etcd has."
NO_TOTALS = "Could not read the totals from the replicas or from etcd: no leader."


@pytest.fixture
def deploy():
    """Return a factory for a deployment with `stored` in etcd, and a replica with `count`, or an error for None."""
    with ExitStack() as stack:

        def deploy(stored, count):
            kube = FakeDeployment()
            kube.totals = stored
            kube.add_pod("etcd", local_port=0)
            answer = Answer(b"", status=503) if count is None else json_answer({"value": count})
            kube.add_pod("counter", stack.enter_context(FakeHttpServer({"GET /fetch": answer})).port)
            return Deployment(kube, NAMESPACE)

        yield deploy


@pytest.mark.parametrize(
    ("stored", "count", "lines"),
    [
        ({"credit-notes": 351}, 0, ["Current counters:", "  credit-notes  351"]),
        ({}, 0, ["There are no counters."]),
        ({"": "x"}, None, ["Current counters:", "  (no name)  invalid"]),
        ({"credit-notes": 351}, None, ["Current counters:", "  credit-notes  351", NO_REPLICA]),
        ({}, None, [NO_REPLICA]),
        ("forbidden", 0, ["The named counters can't be read: forbidden."]),
        (
            "forbidden",
            4,
            ["Current counters:", "  (no name)  4", "The named counters can't be read: forbidden."],
        ),
        ("no leader", None, [NO_TOTALS]),
    ],
)
def test_current_counters_are_listed_or_unknown(deploy, stored, count, lines):
    assert describe_current(deploy(stored, count)).splitlines() == lines


@pytest.mark.parametrize(
    ("number", "last_line"), [(10, "  c00009  1"), (11, "  and 1 more"), (30_000, "  and 29,990 more")]
)
def test_only_first_ten_counters_are_listed(deploy, number, last_line):
    lines = describe_current(deploy({f"c{each:05}": 1 for each in range(number)}, 0)).splitlines()

    assert (lines[10], lines[-1]) == ("  c00009  1", last_line)


@pytest.mark.parametrize(
    ("stored", "count", "restored", "lines"),
    [
        ({"a": 3}, 0, {"a": 3}, ["No counter in prod is ahead of the file now."]),
        (
            {"a": 1},
            0,
            {"a": 2, "b": 3},
            [
                "No counter in prod is ahead of the file now.",
                "Counters that are higher in the file, and will be raised: 2.",
            ],
        ),
        (
            {"a": "x", "b": 1200},
            0,
            {"a": 3, "b": None},
            [
                "These counters in prod are ahead of the file:",
                "  a  invalid now,       3 in the file",
                "  b    1,200 now, invalid in the file",
            ],
        ),
        (
            "no leader",
            None,
            {"a": 3},
            ["These counters in prod may be ahead of the file:", "  a  unknown now, 3 in the file", NO_TOTALS],
        ),
        ("no leader", None, {}, ["Any counter in prod may be ahead of the file.", NO_TOTALS]),
        ({"a": 3}, None, {"a": 3}, ["Any counter in prod may be ahead of the file.", NO_REPLICA]),
    ],
)
def test_difference_never_takes_unknown_for_zero(deploy, stored, count, restored, lines):
    current = totals.read(deploy(stored, count).kube, NAMESPACE)

    assert describe_difference(current, Totals(restored), "prod", "the file").splitlines() == lines
