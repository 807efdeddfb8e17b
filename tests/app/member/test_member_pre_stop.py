import os
import signal
from dataclasses import replace

import pytest

from member import pre_stop
from member.pre_stop import request_snapshot, wait_for_permission
from member.settings import MemberSettings
from service.environment import parse_environment
from tests.app.environments import MEMBER
from tests.app.fake_http_server import Answer, json_answer

SNAPSHOT_REQUEST = "POST /snapshots?reason=stop&leader=etcd12"
STOP_REQUEST = "POST /members/12/stop?pod=a"


def test_only_leader_gets_snapshot_before_it_stops(server):
    member = parse_environment(MemberSettings, MEMBER)
    assert request_snapshot(member) == "no snapshot: no backup service is configured"
    member = replace(member, backup_url=server.url)
    server.answers[SNAPSHOT_REQUEST] = [
        Answer(b'{"name": "snapshot-1", "count": 12}', 201),
        Answer(b'{"description": "etcd12 is not the leader."}', 409),
    ]
    assert request_snapshot(member) == "snapshot snapshot-1 is saved, with count 12"
    assert request_snapshot(member).endswith("answers 409: etcd12 is not the leader.")


def test_member_serves_until_it_may_stop(server):
    member = replace(parse_environment(MemberSettings, MEMBER), controller_url=server.url)
    server.answers[STOP_REQUEST] = [json_answer({"may_stop": False}), json_answer({"may_stop": True})]
    assert wait_for_permission(member) == "the controller allows the stop"
    assert server.requests == [STOP_REQUEST] * 2


@pytest.mark.parametrize(
    ("limit", "answer", "reason"),
    [
        ("CONTROLLER_TIMEOUT", Answer(status=503), "the controller does not answer"),
        ("MAX_DELAY", json_answer({"may_stop": False}), "no other member has come back"),
    ],
)
def test_member_stops_without_permission_after_timeout(server, monkeypatch, limit, answer, reason):
    monkeypatch.setattr(pre_stop, limit, 0.1)
    monkeypatch.setattr(pre_stop, "_RETRY_INTERVAL", 0.01)
    server.answers[STOP_REQUEST] = answer
    assert wait_for_permission(
        replace(parse_environment(MemberSettings, MEMBER), controller_url=server.url)
    ).startswith(reason)


def test_each_step_before_stop_has_an_alarm(monkeypatch, tmp_path):
    (tmp_path / "log").touch()
    monkeypatch.setattr(pre_stop, "_LOG", tmp_path / "log")
    for step in ("wait_for_permission", "request_snapshot"):
        monkeypatch.setattr(pre_stop, step, lambda _: "an alarm is set" if signal.alarm(0) else "no alarm is set")
    monkeypatch.setattr(os, "environ", os.environ | MEMBER)
    pre_stop.main()
    assert (tmp_path / "log").read_text() == "before stop: an alarm is set\n" * 2
