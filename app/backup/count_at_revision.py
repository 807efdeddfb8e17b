"""The count in etcd or in a snapshot at a given revision."""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from typing import Self

from aetcd.rpc import RangeRequest, RequestOp, TxnRequest

from etcd import keys
from etcd.member import MemberClient
from etcd.operations import prefix_request
from service.epochs import FIRST_EPOCH, Epoch
from service.holds import Acceptance, HoldReason, parse_acceptance

# A counter's name and its total, which is None if it is invalid.
NamedTotal = tuple[str, int | None]


@dataclass(frozen=True)
class CountAtRevision:
    """The count at one revision.

    Attributes:
        cluster: The etcd cluster ID, or 0 if the count was read from a file.
        count: The total of the unnamed counter.
        as_of: A timestamp. The count includes all values that clients had received by that time.
        named_counters: The number of named counters, or None if they were not read.
        named_sum: The sum of the named counters' valid totals, or None if they were not read.
        count_epoch: The count epoch, or 0 during a recovery, or if it was not read.
        is_accepted: Whether the count epoch is known, and needs no `ha-counter resume`.
        is_taking_over: Whether `ha-counter resume` has accepted the count epoch, and waits for the bucket's takeover.
    """

    epoch: int
    cluster: int
    revision: int
    count: int
    as_of: datetime
    named_counters: int | None = None
    named_sum: int | None = None
    count_epoch: int = 0
    is_accepted: bool = True
    is_taking_over: bool = False

    def with_totals(self, totals: Iterable[NamedTotal]) -> Self:
        """Return a copy with `named_counters` and `named_sum` calculated from `totals`."""
        named_totals = [total or 0 for name, total in totals if name]
        return replace(self, named_counters=len(named_totals), named_sum=sum(named_totals))


def read_count(etcd: MemberClient, revision: int = 0) -> CountAtRevision:
    """Read the count at a revision with a quorum read. Revision 0 means the newest. Raises EtcdError."""
    ranges = (
        RangeRequest(key=keys.EPOCH, revision=revision),
        RangeRequest(key=keys.RESUMED, revision=revision),
        RangeRequest(key=keys.total_key(""), revision=revision),
        prefix_request(b"c/", revision),  # the shards of format 1, see counter/protocol/format_1.py
    )
    as_of = datetime.now(UTC)  # taken before the read, so that the count includes all values returned by this time
    response = etcd.transact(TxnRequest(success=[RequestOp(request_range=each) for each in ranges]))
    stored_epoch, resumed, total, shards = (
        [pair.value for pair in part.response_range.kvs] for part in response.responses
    )
    epoch = keys.epoch_in(stored_epoch[0]) if stored_epoch else Epoch(FIRST_EPOCH, 0)
    count_epoch = 0 if epoch.restored_view else epoch.count_epoch
    acceptance = parse_acceptance(resumed[0]) if resumed else Acceptance(0, count_epoch)
    is_accepted = not resumed or (epoch.restored_view is None and acceptance.count_epoch == count_epoch)
    return CountAtRevision(
        epoch.number,
        int(response.header.cluster_id),
        revision or int(response.header.revision),
        # An invalid total counts as 0, so that it does not prevent the backup of all other data.
        sum(map(keys.first_number, total or shards)),
        as_of,
        count_epoch=count_epoch,
        is_accepted=is_accepted,
        is_taking_over=is_accepted and HoldReason.TAKEOVER in acceptance.marks,
    )


def read_totals(etcd: MemberClient, revision: int) -> Iterator[NamedTotal]:
    """Yield all counters at a revision, sorted by name. Raises EtcdError."""
    for part in etcd.scan(prefix_request(keys.TOTAL_PREFIX, revision)):
        yield from ((keys.counter_name(pair.key), keys.parse_total(pair.value)) for pair in part.kvs)
