"""The members that `ha-counter replace-member` must spare, and those that it may have to replace next."""

from controller.facts import Facts
from controller.record import Record


def survivors(record: Record, facts: Facts) -> list[int]:
    """Return the members that answer and have usable data of the current epoch, or [] while etcd has a quorum."""
    if facts.quorum is not None:
        return []
    corrupt = {member for member, status in facts.statuses.items() if status.member in status.corrupt}
    return [
        member
        for member, member_facts in facts.members.items()
        if not (member_facts.problem or member in corrupt or member in facts.kubernetes.crashing)
        # Damaged data have the revision 0.
        if any(
            data and data.epoch >= record.epoch and data.revision for data in (member_facts.data, member_facts.aside)
        )
    ]


def unreachable(record: Record, facts: Facts) -> list[int]:
    """Return the members that still have their old volumes, and have not answered for longer than a restart takes."""
    kubernetes = facts.kubernetes
    not_lost = facts.members.keys() | facts.recently_answered | facts.indexing | facts.expired
    return [
        member
        for member, claim in kubernetes.claims.items()
        if member not in not_lost and record.claim_uids.get(member, claim.uid) == claim.uid
        if kubernetes.pod_uids.get(member) != record.seed_pod_uid  # the seed does not answer while it restores
    ]
