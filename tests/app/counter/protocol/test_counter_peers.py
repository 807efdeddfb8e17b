"""Sending batches from one replica to another, including connection failures."""

import json
import socket
import time
from concurrent.futures import Future
from contextlib import closing, suppress
from dataclasses import replace

import pytest

from counter.protocol import peers
from counter.protocol.commit import Batch, Blocked, Counted, Increment, ReceiptGone
from counter.protocol.peers import PeerClient, PeerServer, encode_batch, parse_batch
from etcd.errors import EtcdUnavailableError
from tests.app.identities import Flaw, Identities
from tests.waiting import wait_until

BATCH = Batch("w/host:1/id", 17, 5, [Increment("", 2), Increment("a"), Increment("", 1, b"k\xff")])
COUNTED = Counted(18, {"": 40, "a": 0})


class FakeInbox:
    """Answers each batch with the outcome that a test has set."""

    def __init__(self):
        self.batches = []
        self.outcome = COUNTED

    def __call__(self, batch):
        self.batches.append(batch)
        future = Future()
        if isinstance(self.outcome, Exception):
            future.set_exception(self.outcome)
        else:
            future.set_result(self.outcome)
        return future


@pytest.fixture
def inbox():
    return FakeInbox()


@pytest.fixture
def server(inbox):
    with closing(PeerServer(0, inbox, listen_ip="127.0.0.1")) as server:
        yield server


@pytest.fixture
def encrypted(inbox, identities):
    with closing(PeerServer(0, inbox, identities.make("counter"), "127.0.0.1")) as server:
        yield server


def commit(server, identity=None):
    with closing(PeerClient(identity)) as peer:
        return [peer.commit(f"127.0.0.1:{server.server_address[1]}", BATCH) for _ in range(2)]


@pytest.mark.parametrize(
    ("outcome", "in_all_releases"),
    [
        (COUNTED, [18, {"": 40, "a": 0}, {}, False]),
        (Counted(18, {"": 40}, is_only_batch=True), [18, {"": 40}, {}, True]),
        (Blocked({b"k\xff": b"7 2", b"n/": b"\xff"}), [17, {}, {"6bff": "372032", "6e2f": "ff"}, False]),
        (ReceiptGone(), None),
    ],
)
def test_batch_and_outcome_arrive_unchanged(server, inbox, outcome, in_all_releases):
    assert json.loads(peers.encode_outcome(outcome, BATCH)) == in_all_releases
    inbox.outcome = outcome
    assert commit(server) == [outcome] * 2
    assert [peers.encode_batch(batch) for batch in inbox.batches] == [peers.encode_batch(BATCH)] * 2


def test_batch_without_limits_has_the_previous_format():
    increments = [["", 2, None], ["a", 1, None], ["", 1, "6bff"]]
    assert json.loads(encode_batch(BATCH)) == ["w/host:1/id", 17, 9, increments]
    limited = replace(BATCH, increments=[Increment("", 2, None, 500), Increment("a")])
    assert json.loads(encode_batch(limited)) == ["w/host:1/id", 17, 8, increments[:2], [500, None]]
    assert encode_batch(parse_batch(encode_batch(limited))) == encode_batch(limited)


def test_batch_with_above_has_another_field():
    """Earlier releases accept five fields at most, so they never count such a batch without its `above`."""
    line = encode_batch(replace(BATCH, increments=[Increment("a", above=41999), Increment("a")]))
    assert json.loads(line)[4:] == [[None, None], [41999, 0]]
    assert encode_batch(parse_batch(line)) == line


def test_batch_with_unknown_field_is_rejected():
    with pytest.raises(ValueError, match="too many values"):
        parse_batch(b'["w/1",17,1,[["a",1,null]],[null],[5],["of a later release"]]')


def test_peer_without_answer_is_avoided_for_longer_each_time(server, inbox, monkeypatch):
    now = time.monotonic()
    monkeypatch.setattr("time.monotonic", lambda: now)

    def gets_batch_after(seconds):
        nonlocal now
        now += seconds
        batches = len(inbox.batches)
        with suppress(EtcdUnavailableError):
            peer.commit(f"127.0.0.1:{server.server_address[1]}", BATCH)
        return len(inbox.batches) > batches

    with closing(PeerClient(None)) as peer:
        inbox.outcome = EtcdUnavailableError("timed out")
        assert gets_batch_after(0)
        assert not gets_batch_after(0.2)
        assert gets_batch_after(0.2)
        assert not gets_batch_after(0.4)
        inbox.outcome = COUNTED
        assert gets_batch_after(0.4)
        inbox.outcome = EtcdUnavailableError("timed out")
        assert gets_batch_after(0)
        assert gets_batch_after(0.4)


def test_unreachable_peer_gets_no_batch(unused_port, caplog):
    with closing(PeerClient(None)) as peer:
        assert peer.commit(f"127.0.0.1:{unused_port}", BATCH) is None
    assert f"127.0.0.1:{unused_port}" in caplog.text


def test_unreadable_batch_closes_connection_and_is_logged(server, inbox, caplog):
    for line in (b'{"receipt":"w/1","revision":1,"adds":{"":1},"keyed":{}}', b"[1, 2]", b"GET / HTTP/1.1"):
        caplog.clear()
        with socket.create_connection(("127.0.0.1", server.server_address[1]), 5) as connection:
            connection.sendall(line + b"\n")
            assert connection.recv(100) == b""
        assert "a format that this release can't read" in caplog.text
    assert inbox.batches == []


def test_replicas_with_certificates_accept_each_other(encrypted, identities):
    assert commit(encrypted, identities.make("counter")) == [COUNTED] * 2


@pytest.mark.parametrize(
    ("role", "flaw", "reason"),
    [
        ("root", None, "the certificate of 'root' is not accepted here"),
        ("counter", Flaw.UNKNOWN_AUTHORITY, "unable to get local issuer certificate"),
        (None, None, ""),
    ],
)
def test_peer_without_valid_certificate_is_rejected(encrypted, inbox, identities, caplog, role, flaw, reason):
    with pytest.raises(EtcdUnavailableError):
        commit(encrypted, role and identities.make(role, flaw))
    wait_until(lambda: f"refused the connection from 127.0.0.1: {reason}" in caplog.text)
    assert inbox.batches == []


@pytest.mark.parametrize("intermediate_days", [0, 3])
def test_replicas_use_renewed_certificates(inbox, tmp_path, intermediate_days):
    identities = Identities(tmp_path, intermediate_days=intermediate_days)
    identity = identities.make("counter", Flaw.EXPIRED)
    with closing(PeerServer(0, inbox, identity, "127.0.0.1")) as server:
        assert commit(server, identity) == [None, None]
        identities.renew(identity, "counter")
        assert commit(server, identity) == [COUNTED] * 2


def test_server_without_replica_certificate_gets_no_batch(inbox, identities, caplog):
    with closing(PeerServer(0, inbox, identities.make("root"), "127.0.0.1")) as server:
        assert commit(server, identities.make("counter")) == [None, None]
    assert "not valid for 'counter'" in caplog.text
