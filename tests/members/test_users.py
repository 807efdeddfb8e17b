"""etcd's client certificate authentication, with a real member."""

import time
from contextlib import closing

import pytest
from aetcd.rpc import AuthRoleDeleteRequest, PutRequest, RangeRequest, RequestOp, TxnRequest

from controller.users import set_up_users
from etcd import keys
from etcd.channel import call
from etcd.client import EtcdClient
from etcd.endpoints import Endpoint
from etcd.errors import EtcdRefusedError
from etcd.member import MemberClient
from member import seeding
from member import settings as launched
from member.command import FirstMember
from member.data_dir import DataDir
from member.messages import OWN_DATA, Begin
from member.standalone_etcd import run_standalone
from service.epochs import parse_epoch
from service.holds import HoldReason
from tests.app.identities import Identities
from tests.members import cluster
from tests.members.cluster import wait_until
from tests.members.holds import hold, raise_and_resume
from tests.members.load import increment, retry, running_replicas
from tests.ports import unused_ports


class TlsMember(cluster.MemberProcess):
    """A member that uses TLS. `endpoint_for` returns an endpoint that connects with a role's client certificate."""

    def endpoint_for(self, role):
        return Endpoint(self.host, self.client_port, self.identities.make(role))


@pytest.fixture
def member(programs, tmp_path):
    ports = unused_ports()
    member = TlsMember("etcd0", tmp_path, next(ports), next(ports))
    member.identities = Identities(tmp_path)
    endpoint = member.endpoint_for("root")
    identity = endpoint.identity
    member.command = [
        *("setpriv", "--pdeathsig=KILL", str(programs / "etcd"), f"--data-dir={member.data_dir}"),
        *(f"--{kind}-client-urls=https://127.0.0.1:{member.client_port}" for kind in ("listen", "advertise")),
        f"--listen-peer-urls={member.peer_url}",
        *(
            f"--cert-file={identity.certificate}",
            f"--key-file={identity.key}",
            f"--trusted-ca-file={identity.authorities}",
        ),
        *("--client-cert-auth=true", "--unsafe-no-fsync", "--log-level=error"),
    ]
    member.start()
    try:
        retry(lambda: cluster.write_first_epoch(endpoint))
        yield member
    finally:
        member.kill()


def put(key):
    return TxnRequest(success=[RequestOp(request_put=PutRequest(key=key, value=b"1"))])


def test_counter_role_can_only_count(member):
    with MemberClient(member.endpoint_for("controller")) as controller:
        set_up_users(controller.auth)
        call(controller.auth.RoleDelete, AuthRoleDeleteRequest(role="counter"))
        for _ in range(2):
            set_up_users(controller.auth)

    with running_replicas([member.endpoint_for("counter")], count=1) as [running]:
        assert [increment(running.replica, key=key).value for key in (None, "a", "a", "b")] == [1, 2, 2, 3]
        wait_until(
            lambda: running.replica.epoch_state.watched_revision > running.replica.epoch_state.results_since,
            "it may watch the counters",
        )
        for key in (b"else", b"epochs"):
            with pytest.raises(EtcdRefusedError, match="permission denied"):
                running.etcd.transact(put(key))
        with pytest.raises(EtcdRefusedError, match="permission denied"):
            running.etcd.read(RangeRequest(key=b"\0", range_end=b"\0"))


def test_counter_role_can_hold_raise_and_resume(member):
    with MemberClient(member.endpoint_for("controller")) as controller:
        set_up_users(controller.auth)

    with running_replicas([member.endpoint_for("counter")], count=1) as [running]:
        assert increment(running.replica).value == 1
        hold(running)
        assert raise_and_resume([running], {"": 8}, HoldReason.MANUAL) == {"": 1}
        assert increment(running.replica).value == 9


def test_unknown_client_is_refused_once_users_exist(member):
    with (
        closing(EtcdClient([member.endpoint_for("stranger")])) as stranger,
        MemberClient(member.endpoint_for("backup")) as backup,
    ):
        stranger.transact(put(b"a"))
        set_up_users(backup.auth)
        with pytest.raises(EtcdRefusedError):
            stranger.transact(put(b"b"))


def test_increments_continue_while_users_are_set_up(member):
    with (
        running_replicas([member.endpoint_for("counter")], count=1) as [running],
        MemberClient(member.endpoint_for("controller")) as controller,
    ):
        pending = []
        deadline = None
        while deadline is None or time.monotonic() < deadline:
            pending.append(running.replica.increment())
            if len(pending) == 100:
                set_up_users(controller.auth)
                deadline = time.monotonic() + 1
            time.sleep(0.001)
        values = [outcome for one in pending if isinstance(outcome := one.result(10), int)]
        assert values == list(range(1, len(pending) + 1))


@pytest.mark.usefixtures("programs_on_path")
def test_epoch_begins_with_data_that_have_users(member):
    with MemberClient(member.endpoint_for("controller")) as controller:
        set_up_users(controller.auth)
        revision = controller.transact(put(keys.TOTAL_PREFIX)).header.revision
        [first_epoch] = controller.read(RangeRequest(key=keys.EPOCH)).kvs
    time.sleep(1)  # etcd writes new data to the database's file ten times a second
    member.kill()

    identity = member.endpoint_for("root").identity
    url = "https://controller:8080"
    settings = launched.MemberSettings(
        number=0, pod_uid="pod", data_dir=member.data_dir, controller_url=url, identity=identity
    )
    seeding.begin_epoch(settings, DataDir(member.data_dir), Begin(2, "token", OWN_DATA, 1, 100))
    first_member = FirstMember("etcd0", "https://etcd0:2380", "token")
    with run_standalone(member.data_dir, first_member, identity) as etcd:
        [total], epoch = etcd.read_prefix("n/"), etcd.read("epoch")
    count_epoch = parse_epoch(first_epoch.value).count_epoch
    assert (total.value, epoch) == (b"1", b"2 %d 1 %d" % (count_epoch, revision))
