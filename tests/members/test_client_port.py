"""The client port of a member with TLS, which gRPC's own server has to serve."""

import signal
import subprocess

import grpc
import pytest
from aetcd import rpc

from etcd.channel import open_channel
from etcd.endpoints import Endpoint
from tests.app.identities import Identities
from tests.members.cluster import TIMEOUT


@pytest.fixture
def identity(tmp_path):
    return Identities(tmp_path).make("root")


@pytest.fixture
def member(start_tls_member, identity):
    return start_tls_member(identity)


@pytest.fixture
def channel(member, identity):
    with open_channel(Endpoint(member.host, member.client_port, identity)) as channel:
        yield channel


def test_member_stops_despite_cut_off_watcher(programs, member, identity, channel):
    def write(value):
        rpc.KVStub(channel).Put(rpc.PutRequest(key=b"watched", value=value), timeout=TIMEOUT, wait_for_ready=True)

    tls = (f"--cacert={identity.authorities}", f"--cert={identity.certificate}", f"--key={identity.key}")
    etcdctl = [programs / "etcdctl", f"--endpoints=https://{member.host}:{member.client_port}", *tls]
    write(b"first")
    with subprocess.Popen([*etcdctl, "watch", "--rev=1", "watched"], stdout=subprocess.PIPE) as watcher:
        try:
            assert watcher.stdout.readline() == b"PUT\n"
            watcher.send_signal(signal.SIGSTOP)
            for _ in range(6):
                write(bytes(1_000_000))

            member.process.terminate()

            assert member.process.wait(timeout=60) == -signal.SIGTERM  # etcd raises the signal again when it is done
        finally:
            watcher.kill()


@pytest.mark.long
def test_etcd_accepts_pings_of_idle_watch(channel):
    """etcd closes a connection at the third ping that comes too early."""
    request = rpc.WatchRequest(create_request=rpc.WatchCreateRequest(key=b"idle"))

    with pytest.raises(grpc.RpcError) as error:
        list(rpc.WatchStub(channel).Watch(iter([request]), timeout=40, wait_for_ready=True))

    assert error.value.code() is grpc.StatusCode.DEADLINE_EXCEEDED
