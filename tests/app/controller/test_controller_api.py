import pytest
from falcon.testing import TestClient

from controller.api import create_app
from controller.waiting_members import WaitingMembers
from member.messages import DataVersion, Report, Start, encode_report, parse_order

REPORT = Report(1, "pod-1", DataVersion(3))


@pytest.mark.parametrize(("order", "status", "text"), [(Start(), 200, ""), (None, 503, "Retry the request")])
def test_report_gets_order_or_503(monkeypatch, order, status, text):
    monkeypatch.setattr(WaitingMembers, "wait_for_order", lambda _, report: order if report == REPORT else None)
    result = TestClient(create_app(WaitingMembers())).simulate_post("/members/1", body=encode_report(REPORT))
    assert result.status_code == status
    assert text in result.text
    assert status != 200 or parse_order(result.content) == order


def test_invalid_report_gets_400():
    result = TestClient(create_app(WaitingMembers())).simulate_post("/members/1", body=b"[]")
    assert (result.status_code, "is not a report" in result.text) == (400, True)


@pytest.mark.parametrize("may_stop", [True, False])
def test_stop_request_returns_the_permission(monkeypatch, may_stop):
    monkeypatch.setattr(
        WaitingMembers, "wait_for_permission", lambda _, member, pod: may_stop and (member, pod) == (1, "pod-1")
    )
    result = TestClient(create_app(WaitingMembers())).simulate_post("/members/1/stop?pod=pod-1")
    assert result.json == {"may_stop": may_stop}
