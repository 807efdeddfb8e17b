"""The launcher, which follows the controller's orders. `tests/members/healing` tests it with real members."""

import errno
from unittest.mock import Mock

import pytest

from member import data_dir as data_dir_module
from member import launcher, seeding
from member.data_dir import epoch_of
from member.launcher import Launcher
from member.messages import (
    UNKNOWN_REVISION,
    Begin,
    DataVersion,
    Join,
    SetAside,
    Start,
    Wait,
    encode_order,
    parse_order,
    parse_report,
)
from member.settings import MemberSettings
from member.standalone_etcd import BadDataError, DataOperationError
from service.environment import parse_environment
from tests.app.environments import MEMBER
from tests.app.fake_http_server import Answer
from tests.app.member.data_dirs import fill_data_dir


@pytest.fixture(autouse=True)
def etcd_version(monkeypatch):
    monkeypatch.setattr(launcher, "etcd_version", lambda: (3, 7))


@pytest.fixture
def member(server, tmp_path):
    return parse_environment(
        MemberSettings, MEMBER | {"CONTROLLER_URL": server.url, "DATA_DIR": str(tmp_path / "data")}
    )


@pytest.fixture
def start(server, member, monkeypatch):
    """A function that makes a member follow the given orders, and returns the resulting etcd command line."""
    monkeypatch.setattr(launcher, "_RETRY_INTERVAL", 0.0)

    def execute(*orders):
        server.answers["POST /members/12"] = [Answer(encode_order(order)) for order in orders]
        return Launcher(member).wait_for_etcd_command()

    return execute


def reports(server):
    return [parse_report(body) for body in server.bodies]


def test_member_waits_then_starts_with_its_data(server, start, tmp_path, capsys):
    fill_data_dir(tmp_path / "data", 3)
    arguments = start(Wait("not yet"), Start())
    assert arguments[:3] == ["etcd", "--name=etcd12", f"--data-dir={tmp_path / 'data'}"]
    assert [report.data for report in reports(server)] == [DataVersion(3), DataVersion(3, 0)]
    assert capsys.readouterr().out == "etcd is not started yet: not yet\n"


def test_order_with_unknown_fields_is_accepted():
    assert parse_order(b'["Start", {"compares": true}]') == Start()


def test_joining_member_sets_its_old_data_aside(start, tmp_path):
    fill_data_dir(tmp_path / "data", 3)
    arguments = start(Join(4, (0, 12)))
    assert "--initial-cluster=etcd0=http://etcd0:2380,etcd12=http://etcd12:2380" in arguments
    assert "--initial-cluster-state=existing" in arguments
    assert (tmp_path / "data" / "marker").read_text() == '{"epoch": 4}'
    assert epoch_of(tmp_path / "data.old") == 3


def test_waiting_member_reports_revisions_of_its_data(server, start, tmp_path, monkeypatch):
    fill_data_dir(tmp_path / "data", 3)
    fill_data_dir(tmp_path / "data.old", 2)
    for name in ("data", "data.old"):
        database = tmp_path / name / "member" / "snap" / "db"
        database.parent.mkdir()
        database.touch()
    monkeypatch.setattr(data_dir_module, "revision_of", lambda database: 7 if "data.old" in str(database) else 9)
    start(Wait("measure"), SetAside(), Join(4, (1,)))
    assert [(report.data, report.aside) for report in reports(server)] == [
        (DataVersion(3), DataVersion(2)),
        (DataVersion(3, 9), DataVersion(2, 7)),
        (None, DataVersion(3, 7)),
    ]


@pytest.mark.parametrize(
    ("failure", "revision"), [(BadDataError("damaged"), 0), (DataOperationError("killed"), UNKNOWN_REVISION)]
)
def test_only_damaged_data_get_revision_0(server, start, tmp_path, monkeypatch, failure, revision):
    fill_data_dir(tmp_path / "data", 3)
    monkeypatch.setattr(launcher, "revision_in", Mock(side_effect=failure))
    start(Wait("measure"), Start())
    assert reports(server)[1].data == DataVersion(3, revision)


@pytest.mark.parametrize(
    "failure",
    [DataOperationError("etcd was killed"), OSError(errno.ENOSPC, "no space left")],
    ids=str,
)
def test_failed_order_is_reported_with_next_request(server, start, monkeypatch, failure):
    monkeypatch.setattr(seeding, "begin_epoch", Mock(side_effect=failure))
    start(Begin(4, "token", "snapshot-1", 3, 0), Join(4, (1,)))
    assert [report.trouble for report in reports(server)] == ["", str(failure)]


def test_etcd_does_not_start_on_full_volume(server, start, tmp_path, monkeypatch):
    monkeypatch.setattr(data_dir_module, "_MIN_FREE_BYTES", 1 << 80)
    fill_data_dir(tmp_path / "data", 3)
    fill_data_dir(tmp_path / "data.old", 2)
    start(Start(), Join(4, (1,)))
    assert "its volume is full" in reports(server)[1].trouble
    assert reports(server)[1].aside is None, "the old data is removed first, to free space"


def test_next_order_clears_reported_problem(server, start, tmp_path, monkeypatch):
    monkeypatch.setattr(data_dir_module, "_MIN_FREE_BYTES", 1 << 80)
    fill_data_dir(tmp_path / "data", 3)
    start(Start(), Wait("for others"), Join(4, (1,)))
    assert [bool(report.trouble) for report in reports(server)] == [False, True, False]


@pytest.mark.parametrize(
    ("has_data", "seconds_without_answer", "order"), [(True, 60, Start), (True, 0, Wait), (False, 60, Wait)]
)
def test_only_member_with_data_starts_without_controller(member, tmp_path, has_data, seconds_without_answer, order):
    if has_data:
        fill_data_dir(tmp_path / "data", 3)
    waiting_launcher = Launcher(member)
    waiting_launcher._last_answer_at -= seconds_without_answer
    assert type(waiting_launcher._request_order()) is order


def test_controller_timeout_begins_after_last_answer(server, member, tmp_path):
    """A member that was ordered to wait must not start etcd because a single request to the controller has failed."""
    fill_data_dir(tmp_path / "data", 3)
    waiting_launcher = Launcher(member)
    waiting_launcher._last_answer_at -= 60
    server.answers["POST /members/12"] = [Answer(encode_order(Wait("not yet"))), Answer(status=503)]
    assert [type(waiting_launcher._request_order()) for _ in range(2)] == [Wait, Wait]
