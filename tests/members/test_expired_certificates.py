"""The controller and `/status` recognize a real member whose certificate has expired, and recover after a renewal."""

import json
import re
from contextlib import closing, contextmanager
from dataclasses import replace

import pytest

from controller.members import Members
from counter.metrics import Metrics
from counter.replica import Replica
from counter.status.status import StatusReader
from etcd.client import EtcdClient
from etcd.endpoints import Endpoint
from service.certificate_expiry import own_deadlines
from service.program import certificate_fields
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


@pytest.mark.parametrize(("days", "words"), [((-91, -1), "have expired for etcd-0."), ((-70, 20), "soon for etcd-0.")])
def test_status_names_expired_and_expiring_certificates(start_tls_member, identities, days, words):
    member = start_tls_member(identities.make("root", days=days))
    with troubles_of(member, identities.make("counter", days=(0, 90))) as troubles:
        wait_until(lambda: words in troubles(), "/status reports it")


@pytest.mark.parametrize("flaw", [None])
def test_status_judges_pods_of_both_releases(member, identities, monkeypatch):
    identity = identities.make("backup", days=(0, 80))
    statuses = {
        "new": certificate_fields(identity),
        "earlier": {"certificate_expires_at": own_deadlines(identity).expires_at},
    }
    monkeypatch.setattr("counter.status.status._fetch_status", statuses.get)
    urls = {"backup_status_url": "new", "controller_status_url": "earlier"}
    with troubles_of(member, identities.make("counter"), **urls) as troubles:
        wait_until(lambda: "expire soon" in troubles(), "/status reports a certificate")
        assert "expire soon for the controller. " in troubles()


def test_renewal_in_place_needs_no_restart(start_observed_member, identities):
    expired = {role: identities.make(role, Flaw.EXPIRED) for role in ("root", "controller", "counter")}
    member, members = start_observed_member(expired["root"]), Members(expired["controller"])
    with troubles_of(member, expired["counter"]) as troubles:
        wait_until(lambda: "have expired for this replica, etcd-0." in troubles(), "/status reports the expiry")
        wait_until(lambda: members.observe([0]).expired == {0}, "the controller sees the expiry")

        for role, identity in expired.items():
            identities.renew(identity, role)

        wait_until(lambda: members.observe([0]).cluster_ids, "the controller reaches the peer port")
        wait_until(lambda: members.observe([0]).statuses, "the controller reaches the client port")
        wait_until(lambda: not re.search("have expired|did not answer", troubles()), "the replica reaches the member")


def test_renewed_ca_needs_the_restart_that_status_advises(start_observed_member, identities):
    outdated = {role: identities.make(role, Flaw.EXPIRED_AUTHORITY) for role in ("root", "counter")}
    member = start_observed_member(outdated["root"])
    with troubles_of(member, outdated["counter"]) as troubles:
        wait_until(lambda: "Don't restart any pod" in troubles(), "/status reports the expiry")

        for role, identity in outdated.items():
            identities.renew(identity, role)

        wait_until(lambda: "`kubectl rollout restart " in troubles(), "/status advises the restart")
        assert "Don't restart any pod" not in troubles()

    members = Members(identities.make("controller"))
    wait_until(lambda: members.observe([0]).expired == {0}, "etcd still has the expired CA")
    member.kill()
    member.start()
    wait_until(lambda: members.observe([0]).statuses, "the restarted member answers")


@contextmanager
def troubles_of(member, identity, **urls):
    """Run a replica, and yield a function that returns the problems in its `/status` as one text."""
    settings = replace(
        SETTINGS, identity=identity, etcd_endpoints=[Endpoint(member.host, member.client_port, identity)], **urls
    )
    with closing(EtcdClient(settings.etcd_endpoints)) as etcd, closing(Replica(etcd, settings, Metrics())) as replica:
        reader = StatusReader(replica, settings)
        yield lambda: " ".join(json.loads(reader.read().result())["troubles"])
