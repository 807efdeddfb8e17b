"""The controller and `/status` distinguish a real member with an expired certificate from an unreachable member."""

import json
from contextlib import closing
from dataclasses import replace

import pytest

from controller.members import Members
from counter.metrics import Metrics
from counter.replica import Replica
from counter.status.status import StatusReader
from etcd.client import EtcdClient
from etcd.endpoints import Endpoint
from tests.app.counter.replica_settings import SETTINGS
from tests.app.identities import Flaw, Identities
from tests.members.cluster import wait_until


@pytest.fixture
def identities(tmp_path):
    return Identities(tmp_path, authority_days=3650)


@pytest.fixture
def member(start_observed_member, identities, flaw):
    """A member whose certificate has the given flaw, if any."""
    return start_observed_member(identities.make("root", flaw))


@pytest.mark.parametrize(
    ("flaw", "own_flaw"), [(Flaw.EXPIRED, None), (Flaw.EXPIRED_AUTHORITY, None), (None, Flaw.EXPIRED)]
)
def test_controller_sees_an_expired_certificate(member, identities, own_flaw):
    members = Members(identities.make("controller", own_flaw))
    wait_until(lambda: members.observe([0]).expired == {0}, "the controller sees the expiry")

    member.kill()

    assert members.observe([0]).expired == ({0} if own_flaw else set())


@pytest.mark.parametrize("flaw", [None])
def test_valid_certificate_is_not_taken_for_expired(member, identities):
    members = Members(identities.make("controller"))
    wait_until(lambda: members.observe([0]).cluster_ids, "the member answers")
    assert members.observe([0]).expired == set()


@pytest.mark.parametrize(
    ("flaw", "words"), [(Flaw.EXPIRED, "have expired for etcd-0."), (None, "expire soon for this replica, etcd-0.")]
)
def test_status_names_expired_and_expiring_certificates(member, identities, words):
    identity = identities.make("counter")
    settings = replace(
        SETTINGS, identity=identity, etcd_endpoints=[Endpoint(member.host, member.client_port, identity)]
    )
    with closing(EtcdClient(settings.etcd_endpoints)) as etcd, closing(Replica(etcd, settings, Metrics())) as replica:
        reader = StatusReader(replica, settings)
        wait_until(lambda: words in json.loads(reader.read().result())["troubles"][0], "/status reports it")
