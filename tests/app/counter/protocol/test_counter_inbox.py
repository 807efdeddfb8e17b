import threading

from counter.protocol.commit import MAX_OPERATIONS, MAX_TRANSACTION_OPERATIONS, Batch, Increment
from counter.protocol.inbox import Inbox, IncrementFailure, PendingIncrement


def inbox_with(*increments):
    inbox = Inbox()
    for increment in increments:
        inbox.add(increment)
    return inbox


def keyed_batch(receipt, *result_keys):
    return Batch(receipt, 1, 0, [Increment(result_key=result_key) for result_key in result_keys])


def test_increment_is_settled_once_and_calls_back():
    increment, outcomes = PendingIncrement(), []
    increment.add_done_callback(lambda settled: outcomes.append(settled.outcome))
    threading.Timer(0.01, increment.settle, [1]).start()
    assert increment.result() == 1
    increment.settle(2)
    increment.add_done_callback(lambda settled: outcomes.append(settled.outcome))
    assert outcomes == [1, 1]


def test_increment_in_doubt_is_not_marked_replayed():
    increment = PendingIncrement(result_key=b"k1")
    increment.is_in_doubt = True
    increment.settle_retry(1)
    assert (increment.outcome, increment.is_replayed) == (1, False)


def test_batch_has_no_key_twice():
    first, again, other = PendingIncrement(result_key=b"k1"), PendingIncrement(result_key=b"k1"), PendingIncrement()
    inbox = inbox_with(first, again, other)
    assert [inbox.take_increments(), inbox.take_increments(), inbox.take_increments()] == [[first, other], [again], []]


def test_increments_that_exceed_a_batch_wait():
    increments = [PendingIncrement(f"{number}", result_key=b"k%d" % number) for number in range(MAX_OPERATIONS)]
    more = PendingIncrement("0")  # takes no further operation
    inbox = inbox_with(*increments, more)
    taken = inbox.take_increments()
    assert taken == [*increments[: (MAX_OPERATIONS - 1) // 2], more]
    inbox.put_back(taken[1:])
    assert inbox.take_increments()[0] is increments[1]


def test_conflicting_peer_batches_wait():
    inbox, own = Inbox(), keyed_batch("w/own", b"k1")
    same, fits, again = keyed_batch("w/a", b"k1"), keyed_batch("w/b", b"k2"), keyed_batch("w/b", b"k3")
    large = keyed_batch("w/c", *(b"k%d" % number for number in range(4, MAX_TRANSACTION_OPERATIONS + 2)))
    for batch in (same, fits, again, large):
        inbox.submit_batch(batch)
    assert [peer_batch.batch for peer_batch in inbox.take_peer_batches(own)] == [fits]
    assert [peer_batch.batch for peer_batch in inbox.take_peer_batches(None)] == [same, again]
    assert [peer_batch.batch for peer_batch in inbox.take_peer_batches(None)] == [large]


def test_outcome_after_timeout_depends_on_what_is_known():
    waiting, with_key, in_doubt, taken = (
        PendingIncrement(),
        PendingIncrement(result_key=b"k1"),
        PendingIncrement(result_key=b"k2"),
        PendingIncrement(),
    )
    in_doubt.is_in_doubt = True
    inbox = inbox_with(taken)
    inbox.take_increments()
    for increment in (waiting, with_key, in_doubt):
        inbox.add(increment)
    for increment in (waiting, with_key, in_doubt, taken):
        inbox.give_up(increment)
    assert waiting.outcome is IncrementFailure.NOT_COUNTED
    assert {each.outcome for each in (with_key, in_doubt, taken)} == {IncrementFailure.UNKNOWN}
    assert inbox.take_increments() == [in_doubt], "it is sent again, to find out whether it was counted"
