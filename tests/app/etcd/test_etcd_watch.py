"""Tests of the watch against a fake etcd server. `tests/members` uses real members to test how a watch ends."""

import threading
from concurrent.futures import ThreadPoolExecutor
from itertools import islice

import grpc
import pytest
from aetcd import rpc
from aetcd.rpc import Event, KeyValue
from aetcd.rpc.rpc_pb2_grpc import WatchServicer, add_WatchServicer_to_server

from etcd import watch as watch_module
from etcd.errors import EtcdUnavailableError
from etcd.watch import Watch


class Member(WatchServicer):
    """A fake member with revisions 1 to 9, each of which wrote two keys. A message holds at most three revisions."""

    def __init__(self):
        self.starts = []

    def Watch(self, requests, context):  # noqa: N802  # etcd's name
        start = next(requests).create_request.start_revision
        self.starts.append(start)
        yield rpc.WatchResponse(created=True)
        if start < 10:
            last = min(start + 2, 9)
            pairs = [KeyValue(key=b"k", mod_revision=revision) for revision in range(start, last + 1) for _ in "ab"]
            yield rpc.WatchResponse(events=[Event(kv=pair) for pair in pairs])
        ended = threading.Event()
        context.add_callback(ended.set)
        ended.wait()


@pytest.fixture
def member():
    return Member()


@pytest.fixture
def watch(member, monkeypatch):
    monkeypatch.setattr(watch_module, "WATCH_INTERVAL", 0.001)
    server = grpc.server(ThreadPoolExecutor(8))
    add_WatchServicer_to_server(member, server)
    port = server.add_insecure_port("127.0.0.1:0")
    server.start()
    with grpc.insecure_channel(f"127.0.0.1:{port}") as channel:
        yield Watch(rpc.WatchStub(channel).Watch, 2, cluster=0)
    server.stop(0).wait()


def test_watch_resumes_after_the_last_revision(member, watch):
    revisions = list(islice(watch, 8))
    assert [(revision.number, len(revision.events)) for revision in revisions] == [
        (revision, 2) for revision in range(2, 10)
    ]
    assert member.starts == [2, 5, 8]


def test_another_thread_can_close_the_watch(watch):
    changes = iter(watch)
    list(islice(changes, 8))
    threading.Timer(0.05, watch.close).start()
    with pytest.raises(EtcdUnavailableError):
        next(changes)
