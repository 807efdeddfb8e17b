"""Rules that preserve the quorum while the members' pods are replaced.

- The controller updates the members, one at a time. Kubernetes is unaware of the quorum, so the StatefulSet's update
  strategy is `OnDelete`.
- Operators and `kubectl drain` delete pods, too. If the quorum needs a member whose pod is being deleted, that member
  keeps serving until another member is back.
"""

from collections.abc import Collection

from controller.facts import Facts

# Grace period for a member that is down, in seconds. Such a member serves no clients, but it may hang until it is
# killed.
GRACE_SECONDS = 10


def member_to_update(facts: Facts, starting: Collection[int]) -> int | None:
    """Return the member whose pod to replace next, or None if no pod is outdated or the update has to wait.

    `starting` has the members that get an order in this pass. A member on a lost node is neither replaced nor waited
    for, because it is unknown whether that member still serves.
    """
    rollout, serving = facts.kubernetes.rollout, facts.serving
    members = set(range(facts.kubernetes.replicas)) - rollout.on_lost_nodes
    # A member without a pod counts as updated, because Kubernetes may be rejecting its new pod.
    outdated, updated, stopping = members & rollout.outdated, members - rollout.outdated, members & rollout.terminating
    if stopping - serving or not all(_works(member, facts, starting) for member in updated):
        return None  # the update itself may be at fault, and must not spread

    # Update the members that are down first. That costs no availability, and the update may repair them.
    if down := outdated - facts.may_serve:
        return min(down)

    if stopping or updated - (serving & rollout.ready) or facts.voter_count != facts.kubernetes.members_wanted:
        return None
    staying = serving - rollout.terminating
    # Skip a member that is ready but not serving, because it may be hanging. Once it counts as down, it is replaced
    # with the shorter grace period.
    spare = [member for member in outdated & serving if facts.voter_count == 1 or _is_spare(member, staying, facts)]
    # Update the leader last, so that the leadership changes only once.
    return min(spare, key=lambda member: (member == facts.leader, member), default=None)


def members_allowed_to_stop(facts: Facts) -> frozenset[int]:
    """Return the members that have asked to stop and may do so, because the quorum does not need them or they are down.

    Once a member is allowed to stop, it no longer counts toward the quorum, even while it still serves.
    """
    asking, ready = facts.asking_to_stop, facts.kubernetes.rollout.ready
    if facts.kubernetes.replicas == 0 or facts.kubernetes.members_wanted == 1:
        return asking  # waiting is pointless, because no other member will take over
    if facts.quorum is None:
        return asking - ready  # the ready members had a quorum a moment ago, and may only be electing a leader
    serving = facts.serving - (facts.kubernetes.rollout.terminating - asking)
    allowed = set()
    for member in sorted(asking):
        if _is_spare(member, serving, facts) or member not in serving | ready:
            serving -= {member}
            allowed.add(member)
    return frozenset(allowed)


def _works(member: int, facts: Facts, starting: Collection[int]) -> bool:
    """Return whether a member works, as far as that can be judged while all other members may be down.

    A member works if its etcd is running, or if it has never failed and is only waiting for data.
    """
    member_facts = facts.members.get(member)
    if member_facts is None or not member_facts.has_volume:
        return False
    return not member_facts.is_waiting or not (member in starting or member in facts.kubernetes.last_failures)


def _is_spare(member: int, serving: frozenset[int], facts: Facts) -> bool:
    """Return whether the other `serving` members are a quorum without `member`.

    Only ready members can stand in for a ready one. After a partition, a member can look healthy before it can
    acknowledge a write. Any serving member can stand in for an unready one, so that an update still repairs a
    deployment whose readiness probes fail.
    """
    ready = facts.kubernetes.rollout.ready
    others = (serving & ready if member in ready else serving) - {member}
    return 2 * len(others) > facts.voter_count
