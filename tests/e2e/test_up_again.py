"""`make up` while the system runs, and after `make down`."""

import re

from tests.e2e.commands import change_the_app, copy_of_checkout, make, uids
from tests.e2e.conftest import CLUSTER
from tests.e2e.host import differences, host_state


def test_up_changes_nothing_and_warns_about_hold(system):
    pods = uids([*system.pods("counter"), *system.pods("etcd")])
    make("hold", CLUSTER)
    printed = make("up", CLUSTER)
    assert system.get("/increment").status_code == 503
    make("resume", CLUSTER, YES="1")
    assert "warning: Counting is on hold" in printed
    assert "run `ha-counter resume " in printed.splitlines()[-1]
    # The built-in engine prints the first pattern, and the Pulumi CLI prints the second.
    assert re.search(r"\b0 changed,|^Resources:\n +\d+ unchanged$", printed, re.MULTILINE), printed
    assert uids([*system.pods("counter"), *system.pods("etcd")]) == pods


def test_changed_app_replaces_only_replicas(system, tmp_path):
    count, replicas, members = system.fetch_total(), uids(system.pods("counter")), uids(system.pods("etcd"))
    changed = copy_of_checkout(tmp_path)
    change_the_app(changed)
    make("up", CLUSTER, changed)
    assert not uids(system.pods("counter")) & replicas
    assert uids(system.pods("etcd")) == members
    assert system.fetch_total() == count


def test_down_cleans_machine_and_keeps_count(system, host_before):
    system.get("/increment").raise_for_status()
    count = system.fetch_total()
    if not host_before["other clusters"]:
        changes = differences(host_before, host_state(CLUSTER))
        assert changes.keys() >= {"control groups", "processes", "network", "mounts", "firewall rules"}
    make("down", CLUSTER)
    assert differences(host_before, host_state(CLUSTER)) == {}
    make("up", CLUSTER)
    assert system.fetch_total() == count
