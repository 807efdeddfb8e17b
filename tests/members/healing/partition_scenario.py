"""A scenario in which a follower is cut off, and the leader fails right after that partition."""

import subprocess
import time
from contextlib import suppress

from aetcd.rpc import TxnRequest

from etcd.errors import EtcdError
from etcd.member import MemberClient
from etcd.operations import put
from tests.members.cluster import wait_until
from tests.members.healing.steps import ENDPOINTS, assert_equal_data, members_with_leader_first

# Seconds. TCP doubles its pauses, so it retransmits after about 52 seconds, and then not before 104 seconds.
_PARTITION_DURATION = 58

# Seconds. Members that wait for TCP take longer. Those that replace their connections need an election at most.
_RECOVERY_TIMEOUT = 12


def leader_hangs_after_partition(deployment, _rng):
    """The follower serves again without waiting for TCP, and can elect a leader together with the other follower."""
    leader, cut_off, other = members_with_leader_first()
    _change_firewall(cut_off, "--append")
    time.sleep(_PARTITION_DURATION)
    assert not _can_write(cut_off)
    _change_firewall(cut_off, "--delete")

    _wait_for_write(cut_off, "the follower serves again")
    with deployment.kubernetes.paused(leader):
        _wait_for_write(other, "the followers serve without the leader")
    assert_equal_data()


def _change_firewall(member, action):
    """Add or delete the rules that drop all of a member's packets."""
    for chain in ("INPUT", "OUTPUT"):
        subprocess.run(["nsenter", f"--net=/run/netns/m{member}", "iptables", action, chain, "-j", "DROP"], check=True)


def _wait_for_write(member, description):
    started_at = time.monotonic()
    wait_until(lambda: _can_write(member), description, timeout=_RECOVERY_TIMEOUT)
    print(f"{description} after {time.monotonic() - started_at:.1f} s")


def _can_write(member):
    with suppress(EtcdError), MemberClient(ENDPOINTS[member], timeout=1.0) as etcd:
        return etcd.transact(TxnRequest(success=[put(b"probe", b"")])).succeeded
    return False
