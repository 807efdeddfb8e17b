"""The etcd client's error handling and failover. `tests/members` has the tests with real members."""

import random
import socket
import threading
from contextlib import ExitStack, closing

import grpc
import pytest
from aetcd.rpc import MemberListResponse, ResponseHeader, StatusResponse, TxnRequest
from prometheus_client import CollectorRegistry

from etcd.client import EtcdClient
from etcd.endpoints import Endpoint
from etcd.errors import CompactedError, EtcdRefusedError, EtcdUnavailableError
from etcd.status import Sizes, parse_status
from tests.app.fake_grpc_server import FakeGrpcServer
from tests.app.identities import Flaw

TXN = "/etcdserverpb.KV/Txn"
LIST = "/etcdserverpb.Cluster/MemberList"
STATUS = "/etcdserverpb.Maintenance/Status"

ANSWERS = {TXN: b"", LIST: MemberListResponse(members=[{}, {}, {}]).SerializeToString()}


@pytest.fixture
def start():
    """Start a fake member, whose `answers` a test can change."""
    with ExitStack() as stack:
        yield lambda **options: stack.enter_context(FakeGrpcServer(dict(ANSWERS), **options))


@pytest.fixture
def connect(monkeypatch):
    """Create a client that tries these members in this order."""
    monkeypatch.setattr(random, "sample", lambda population, k: population[:k])
    with ExitStack() as stack:

        def connect(*members, identity=None, registry=None):
            addresses = [getattr(member, "address", member).rpartition(":") for member in members]
            endpoints = [Endpoint(host.strip("[]"), int(port), identity) for host, _, port in addresses]
            return stack.enter_context(closing(EtcdClient(endpoints, "counter", registry)))

        yield connect


@pytest.mark.parametrize(
    "status",
    [grpc.StatusCode.UNAVAILABLE, (grpc.StatusCode.FAILED_PRECONDITION, "etcdserver: not supported for learner")],
)
def test_call_after_failure_goes_to_another_member(start, connect, caplog, status):
    caplog.set_level("INFO")
    failing, healthy, registry = start(), start(), CollectorRegistry()
    client = connect(failing, healthy, registry=registry)
    client.transact(TxnRequest())
    failing.answers[TXN] = status
    with pytest.raises(EtcdUnavailableError, match=r"UNAVAILABLE|learner"):
        client.transact(TxnRequest())
    client.transact(TxnRequest())
    assert [len(member.calls) for member in (failing, healthy)] == [2, 1]
    assert registry.get_sample_value("counter_etcd_failovers_total") == 1
    assert [message.partition(":")[0] for message in caplog.messages] == ["etcd does not answer", "etcd answers again"]


def test_client_fails_over_from_down_or_hanging_member(start, connect, unused_port):
    with socket.create_server(("127.0.0.1", 0)) as hanging:  # accepts connections, but never reads from them
        client = connect(f"127.0.0.1:{unused_port}", f"127.0.0.1:{hanging.getsockname()[1]}", start())
        for _ in range(2):
            with pytest.raises(EtcdUnavailableError):
                client.members()
        assert len(client.members().members) == 3


@pytest.mark.parametrize(
    ("code", "error"),
    [
        (grpc.StatusCode.OUT_OF_RANGE, CompactedError),
        (grpc.StatusCode.INVALID_ARGUMENT, EtcdRefusedError),
        (grpc.StatusCode.NOT_FOUND, EtcdRefusedError),
        # etcd applies the transaction that fills the database, but still returns this error.
        (grpc.StatusCode.RESOURCE_EXHAUSTED, EtcdUnavailableError),
    ],
)
def test_refusal_differs_from_unknown_outcome(start, connect, code, error):
    member = start()
    member.answers[TXN] = code, "etcdserver: for a reason"
    with pytest.raises(error, match="for a reason"):
        connect(member).transact(TxnRequest())


def test_call_is_retried_when_etcd_users_changed(start, connect, monkeypatch):
    member = start()
    answers = [(grpc.StatusCode.INVALID_ARGUMENT, "etcdserver: revision of auth store is old"), b""]
    monkeypatch.setattr(member, "answers", type("Answers", (), {"get": lambda *_: answers.pop(0)})())
    connect(member).transact(TxnRequest())
    assert len(member.calls) == 2


def test_status_moves_client_to_the_leader(start, connect):
    members = [start() for _ in range(3)]
    for number, member in enumerate(members, 1):
        response = StatusResponse(header=ResponseHeader(member_id=number), leader=3)
        member.answers[STATUS] = response.SerializeToString()
    client = connect(*members)
    client.status()
    client.transact(TxnRequest())
    assert [len(member.requests(TXN)) for member in members] == [0, 0, 1]


def test_watch_on_closed_client_raises_error(start, connect):
    """Creating a stub on the closed channel would make gRPC crash the process."""
    client = connect(start())
    client.transact(TxnRequest())
    client.close()
    with pytest.raises(EtcdUnavailableError, match="closed"):
        next(iter(client.watch(1, 1)))


def test_status_has_fields_that_stubs_lack():
    response = StatusResponse(dbSize=127, dbSizeInUse=100, errors=["memberID:5 alarm:NOSPACE ", "alarm:CORRUPT "])
    status = parse_status(StatusResponse.FromString(response.SerializeToString() + b"\x5a\x053.6.0\x60\x7f"))
    assert (status.min_etcd_version, status.sizes) == ((3, 6), Sizes(127, 100, 127))
    assert (status.no_space, status.corrupt) == ({5}, {0})


@pytest.mark.parametrize("host", ["127.0.0.1", "[::1]"])
def test_client_reaches_members_over_tls(start, connect, identities, host):
    member = start(identity=identities.make("root"), host=host)
    assert len(connect(member, identity=identities.make("counter")).members().members) == 3


@pytest.mark.parametrize(
    ("role", "flaw", "message", "reason"),
    [("counter", None, "Hostname", "unavailable"), ("root", Flaw.EXPIRED, "certificate has expired", "certificate")],
)
def test_server_with_invalid_certificate_gets_no_request(start, connect, identities, role, flaw, message, reason):
    other, registry = start(identity=identities.make(role, flaw)), CollectorRegistry()
    with pytest.raises(EtcdUnavailableError, match=message):
        connect(other, identity=identities.make("counter"), registry=registry).members()
    assert other.calls == []
    assert registry.get_sample_value("counter_etcd_failures_total", {"reason": reason}) == 1


def test_channel_is_not_closed_while_stubs_are_created(unused_port, monkeypatch):
    """Closing the channel while stubs are being created would make gRPC segfault."""
    client = EtcdClient([Endpoint("127.0.0.1", unused_port)])
    closer, has_waited = threading.Thread(target=client.close), []

    def make_stub(_channel):
        closer.start()
        closer.join(0.2)
        has_waited.append(closer.is_alive())

    monkeypatch.setattr("etcd.member.rpc.MaintenanceStub", make_stub)
    with pytest.raises(EtcdUnavailableError):
        client.epoch()
    closer.join()
    assert has_waited == [True]
