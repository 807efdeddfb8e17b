"""An operator's steps at the loopback port of replicas that run in this process, and the checks of the hold."""

from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress

import requests

from counter.protocol.queries import total_query
from service.holds import HoldReason
from tests.members.cluster import TIMEOUT, wait_until
from tests.members.load import ON_HOLD, Answer, RunningReplica, increment, retry


def hold(running: RunningReplica) -> None:
    _decide(running, "PUT")


def resume(running: RunningReplica) -> None:
    """End any hold at once, without the command's checks of the bucket."""
    _decide(running, "DELETE")


def assert_no_hold(replicas: Sequence[RunningReplica], answers: Iterable[Answer] = ()) -> None:
    """Check that no replica is on hold, and that a hold has caused none of these answers."""
    assert not any(answer.failure == ON_HOLD for answer in answers), "counting was on hold"
    assert [_read_reason(each) for each in replicas] == [None] * len(replicas)


def assert_hold(running: RunningReplica, reason: HoldReason) -> None:
    """Check that a replica comes to be on hold for this reason, and refuses an increment."""
    wait_until(lambda: _read_reason(running), "counting is on hold")
    assert _read_reason(running) == reason
    assert increment(running.replica).failure == ON_HOLD


def raise_and_resume(
    replicas: Sequence[RunningReplica], highest: Mapping[str, int], reason: HoldReason = HoldReason.LOSS
) -> dict[str, int]:
    """Check that all replicas come to be on hold. Then raise the counters to the `highest` numbers, and resume.

    Returns the earlier totals of the counters that were behind, so that the raise does not hide a loss.
    """
    first = replicas[0]
    for each in replicas:
        assert_hold(each, reason)
    totals = {name: _read_total(first, name) for name in highest}
    response = _call(first, "PUT", "/raise", highest).json()
    assert response["failures"] == {}
    resume(first)
    assert_no_hold(replicas)
    return {name: totals[name] for name in response["raised"]}


def _decide(running: RunningReplica, method: str) -> None:
    decision = _call(running, "GET", "/hold").json()
    _call(running, method, f"/hold?count_epoch={decision['count_epoch']}&revision={decision['revision']}")


def _read_total(running: RunningReplica, name: str) -> int:
    query = total_query(name)
    return retry(lambda: running.replica.fetch(query).result())[query].get(name, 0)


def _read_reason(running: RunningReplica) -> str | None:
    """Wait until a replica has a receipt, and return the reason for its hold, or None if there is no hold."""
    holds = []

    def has_answered() -> bool:
        with suppress(requests.HTTPError):
            holds.append(_call(running, "GET", "/hold").json()["hold"])
        return bool(holds)

    wait_until(has_answered, "the replica knows whether counting is on hold", timeout=2 * TIMEOUT)
    return holds[0] and holds[0]["reason"]


def _call(running: RunningReplica, method: str, path: str, body: object = None) -> requests.Response:
    response = requests.request(method, f"http://127.0.0.1:{running.loopback_port}{path}", json=body, timeout=TIMEOUT)
    response.raise_for_status()
    return response
