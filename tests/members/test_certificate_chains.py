"""All programs work with a real member if an intermediate CA has signed the certificates."""

import json
import subprocess
import time
from dataclasses import replace
from functools import partial

import pytest
from cryptography import x509
from cryptography.hazmat.primitives.serialization import Encoding

from backup import member_snapshot
from controller.members import Members
from controller.users import set_up_users
from counter.status.status import StatusReader
from etcd.endpoints import Endpoint
from etcd.member import MemberClient
from member.command import FirstMember
from member.standalone_etcd import run_standalone
from service.certificate_expiry import own_deadlines
from service.tls import parse_identity
from tests.app.counter.replica_settings import SETTINGS
from tests.app.identities import Identities
from tests.members.cluster import TIMEOUT, wait_until, write_first_epoch
from tests.members.load import increment, retry, running_replicas


@pytest.fixture(params=["root", "intermediate"])
def issue(request, tmp_path):
    """Return a function that creates a role's identity. The parameter is the only CA in its `ca.crt`."""
    identities = Identities(tmp_path, authority_days=3650, intermediate_days=1825)

    def make(role):
        identity = identities.make(role)
        if request.param == "intermediate":
            _, intermediate = x509.load_pem_x509_certificates(identity.certificate.read_bytes())
            identity.authorities.write_bytes(intermediate.public_bytes(Encoding.PEM))
        return identity

    return make


@pytest.mark.usefixtures("programs_on_path")
def test_programs_reach_member_with_chains(issue, start_observed_member, tmp_path):
    own = issue("root")
    member = start_observed_member(own)
    endpoint_for = partial(Endpoint, member.host, member.client_port)
    retry(lambda: write_first_epoch(endpoint_for(own)))

    members = Members(issue("controller"))
    wait_until(lambda: members.observe([0]).cluster_ids, "the controller reaches the peer port")
    set_up_users(members.client_of(0).auth)

    endpoint = endpoint_for(issue("counter"))
    assert own_deadlines(endpoint.identity).expires_at > time.time()
    with running_replicas([endpoint], count=1) as [running]:
        assert increment(running.replica).value == 1
        reader = StatusReader(running.replica, replace(SETTINGS, identity=endpoint.identity, etcd_endpoints=[endpoint]))
        wait_until(lambda: json.loads(reader.read().result())["members"][0]["votes"], "/status shows the member")

    member_snapshot.download([endpoint_for(issue("backup"))], tmp_path / "snapshot")

    # `ha-counter` runs etcdctl in a member's pod.
    files = [f"--cert={own.certificate}", f"--key={own.key}", f"--cacert={own.authorities}"]
    subprocess.run(["etcdctl", f"--endpoints=https://127.0.0.1:{member.client_port}", *files, "get", "n/"], check=True)

    # The launcher runs a standalone etcd to begin an epoch.
    member.kill()
    with run_standalone(member.data_dir, FirstMember("etcd0", "https://etcd0:2380", "token"), own) as etcd:
        assert etcd.revision() > 0


def test_new_channel_keeps_the_cas_from_startup(start_tls_member, tmp_path):
    for name in ("ours", "other"):
        (tmp_path / name).mkdir()
    identities = Identities(tmp_path / "ours")
    member = start_tls_member(identities.make("root"))
    identity = parse_identity(str(identities.make("counter").folder))
    identity.authorities.write_bytes(Identities(tmp_path / "other").make("root").authorities.read_bytes())

    with MemberClient(Endpoint("127.0.0.1", member.client_port, identity), timeout=TIMEOUT) as client:
        assert client.status().revision
