"""Certificates that expire while clients count, and the `make up` that repairs the deployment."""

import re

import pytest

from ha_counter.errors import CommandError
from tests.e2e.commands import checkout_of, copy_of_checkout, counting, make, uids
from tests.e2e.conftest import CLUSTER
from tools.waiting import wait_for

pytestmark = pytest.mark.long

# Certificate lifetime, in seconds. The `make up` that issues the certificates must finish within this time.
LIFE = 180

# A release whose controller does not detect expired certificates.
EARLIER_RELEASE = "21cffe34"


def shorten_certificates(checkout):
    [file] = (checkout / "infra").rglob("certificates.py")  # its folder differs between releases
    authority, _, certificates = file.read_text().partition("tls.LocallySignedCert(")
    shortened = re.sub(
        r"validity_period_hours=.*(\n *early_renewal.*)?", f"validity_period_hours={LIFE / 3600},", certificates
    )
    file.write_text(f"{authority}tls.LocallySignedCert({shortened}")
    return checkout


def has_expired(system):
    """Return whether a new etcdctl connection to a member fails because of an expired certificate."""
    try:
        system.etcdctl("endpoint", "status", "--command-timeout=2s")
    except CommandError as error:
        return "expired" in str(error)
    return False


@pytest.mark.parametrize("release", [EARLIER_RELEASE, "this one"])
def test_up_repairs_expired_certificates(system, tmp_path, release):
    checkout = checkout_of(release, tmp_path) if release == EARLIER_RELEASE else copy_of_checkout(tmp_path)
    make("up", CLUSTER, shorten_certificates(checkout))
    claims = system.kubectl("get", "pvc", "--output=jsonpath={..uid}")
    members, count_epoch = uids(system.pods("etcd")), system.get_json("/status")["epoch"]

    with counting(system, f"expired certificates of {release}", may_fail=True):
        wait_for("the end of the certificates", lambda: has_expired(system))
        assert uids(system.ready_pods("etcd")) == members
        if release != EARLIER_RELEASE:
            wait_for("the controller's message", lambda: "expired" in system.get_json("/status")["controller"])
            troubles = " ".join(system.get_json("/status")["troubles"])
            assert ("Certificates have expired" in troubles, "replace-member" in troubles) == (True, False)
        make("up", CLUSTER)

    # As in each update, a member may be reported as missing while its new pod starts.
    log = system.kubectl("logs", "deployment/etcd-controller")
    reports = re.findall(r"no new connection reaches ([^;.\"]*)(.*)", log)
    assert reports
    for expired, rest in reports:
        assert {*re.findall(r"\d", expired)}.isdisjoint(re.findall(r"replace-member (\d)", rest)), rest
    assert system.kubectl("get", "pvc", "--output=jsonpath={..uid}") == claims
    assert system.get_json("/status")["epoch"] == count_epoch
