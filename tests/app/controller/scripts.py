"""Scripted event sequences that random schedules hit too rarely. A broken invariant raises ViolationError."""

import random
from collections import Counter
from contextlib import closing

from controller.record import RequestKind
from tests.app.controller.controller_process import patched_rules
from tests.app.controller.simulation import EVENTS, World, restore_copies


def run_script(script, rules):
    """Run a script on a cluster of five healthy members, and then let both controllers continue."""
    with patched_rules(rules), closing(World(random.Random(0), Counter(), rules)) as world:
        assert (world.members_wanted, world.miss_rate, world.is_settled()) == (5, 0, True)
        script(world, *world.controllers)
        for _ in range(100):
            for process in world.controllers:
                process.switch()
            world.advance()
            world.check()


def _run_until(process, is_done):
    for _ in range(100):
        if is_done():
            return
        process.switch()
    raise AssertionError("the controller does not do what the script expects")


def late_membership_change(world, late, other):
    """Each controller removes a member. Two of the remaining three members miss a restore, but could form a quorum."""
    world.members_wanted = 1
    _run_until(late, lambda: world.version == 1)
    _run_until(other, lambda: len(world.clusters[0].voters()) == 4)
    decision = late.decision
    world.request_epoch(RequestKind.CONTINUE)
    world.members[0].is_reachable = world.members[4].is_reachable = False
    _run_until(late, lambda: late.decision is not decision)


def late_order_to_begin(world, late, other):
    """All data is lost. One controller hangs before it delivers its Begin order, and the other would choose etcd-0."""
    for member in world.members:
        member.lose_volume()
    world.members[0].is_scheduled = False
    _run_until(late, lambda: world.record.epoch == 2)
    world.members[0].is_scheduled = True
    _run_until(other, lambda: other.decision and other.decision.has_effects)
    _run_until(other, lambda version=world.version: world.version > version)


def old_copy_after_corruption(world, controller, _):
    """etcd-2 is corrupt and is replaced. Later, etcd-1's volume is restored from an old copy, so it is replaced too."""

    def settle():
        for _ in range(80):
            for _ in range(5):
                controller.switch()
            world.advance()
        assert world.is_settled()

    world.run_event("count")
    EVENTS["corrupt a value"](world, world.members[2])
    assert world.corrupt_member == 2
    settle()
    restore_copies(world, {world.members[1]: world.members[1].copy_volume()})
    settle()
