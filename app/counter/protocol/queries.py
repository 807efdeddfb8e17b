"""Reads the counters' totals, and the values that are stored for idempotency keys.

Each read also checks that the replica is still registered in etcd, with its receipt (`receipts.py`). Suppose that an
unregistered replica returned the total 12, and etcd were then restored with 10. The other replicas would not know that
they have to wait for this one, and the total could go back to 10 unnoticed.

Reads need not check for a recovery in progress, because a replica can register only once the recovery is over.
"""

from collections.abc import Collection, Mapping, Sequence
from itertools import batched, chain, islice
from typing import NamedTuple

from aetcd.rpc import RangeRequest, RequestOp, TxnRequest, TxnResponse

from counter.protocol.cluster import ReceiptLostError
from counter.protocol.commit import MAX_OPERATIONS
from counter.protocol.epoch_state import EpochState, total_in
from etcd import keys
from etcd.operations import exists, get, prefix_request

# Up to this many counters, etcd may count them all for a page. That delays writes by 5 ms.
_MAX_COUNTED = 10_000


class TotalsQuery(NamedTuple):
    """A query for totals. `key` and `end` are an etcd key range. If `end` is empty, the query reads only `key`."""

    key: bytes
    end: bytes = b""
    limit: int = 1


# For each query, the totals by counter name. An invalid total is None.
TotalsByQuery = Mapping[TotalsQuery, Mapping[str, int | None]]


def total_query(name: str) -> TotalsQuery:
    return TotalsQuery(keys.total_key(name))


def page_query(prefix: str, after: str, limit: int) -> TotalsQuery:
    """Return a query for the first counters, by name, whose names begin with `prefix` and come after `after`."""
    matching = prefix_request(keys.total_key(prefix))
    return TotalsQuery(max(matching.key, keys.total_key(after) + b"\0" if after else b""), matching.range_end, limit)


def read_totals(state: EpochState, receipt: str, queries: Collection[TotalsQuery]) -> TotalsByQuery:
    """Return the totals for all queries. Raises ReceiptLostError and EtcdError."""
    totals: dict[TotalsQuery, Mapping[str, int | None]] = {}
    for chunk in batched(queries, MAX_OPERATIONS, strict=False):
        response = _read_ranges(state, receipt, chunk)
        for query, part in zip(chunk, response.responses, strict=True):
            current_totals = {keys.counter_name(pair.key): total_in(pair) for pair in part.response_range.kvs}
            state.update(current_totals, {}, int(response.header.revision))
            totals[query] = {
                name: None if total is None else max(total.value, state.total_of(name).value)
                for name, total in current_totals.items()
            }
    return totals


def _read_ranges(state: EpochState, receipt: str, queries: Sequence[TotalsQuery]) -> TxnResponse:
    """Read the queries' keys in one transaction."""
    while True:
        narrowed = [_narrowed(query, state) for query in queries]
        ranges = (RangeRequest(key=key, range_end=end, limit=limit) for key, end, limit in narrowed)
        response = _read(state, receipt, [RequestOp(request_range=each) for each in ranges])
        # If counters were deleted meanwhile, a narrowed page is too short, and would look like the last one.
        if all(
            sent == query or len(part.response_range.kvs) == query.limit
            for query, sent, part in zip(queries, narrowed, response.responses, strict=True)
        ):
            return response


def _narrowed(query: TotalsQuery, state: EpochState) -> TotalsQuery:
    """Return a query that ends right after its page, so that etcd does not count all later counters."""
    if not query.end or len(state.totals) <= _MAX_COUNTED:
        return query
    parts = state.cluster.scan(RangeRequest(key=query.key, range_end=query.end, keys_only=True))
    pair_after_page = next(islice(chain.from_iterable(part.kvs for part in parts), query.limit, None), None)
    return query._replace(end=pair_after_page.key) if pair_after_page else query


def read_known_keys(state: EpochState, receipt: str, result_keys: Collection[bytes]) -> set[bytes]:
    """Return the result keys that exist in etcd. Raises ReceiptLostError and EtcdError."""
    known_keys: set[bytes] = set()
    for chunk in batched(result_keys, MAX_OPERATIONS, strict=False):
        response = _read(state, receipt, [get(key) for key in chunk])
        known_keys.update(pair.key for part in response.responses for pair in part.response_range.kvs)
    return known_keys


def _read(state: EpochState, receipt: str, gets: Sequence[RequestOp]) -> TxnResponse:
    response = state.cluster.transact(TxnRequest(compare=[exists(receipt.encode())], success=gets))
    if not response.succeeded:
        raise ReceiptLostError
    return response
