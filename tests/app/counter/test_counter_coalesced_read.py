import itertools
import threading
from unittest.mock import Mock

import pytest

from counter import coalesced_read
from counter.coalesced_read import CoalescedRead
from etcd.errors import EtcdRefusedError, EtcdUnavailableError


def test_callers_during_a_read_share_the_next():
    started, may_end = threading.Semaphore(0), threading.Semaphore(0)

    def read(wanted):
        started.release()
        assert may_end.acquire(timeout=60)
        return sorted(wanted)

    reads = CoalescedRead(read)
    first = reads.submit("a")
    assert started.acquire(timeout=60)
    later = [reads.submit(name) for name in ("b", "c", "b")]
    may_end.release(2)
    assert [first.result(60), *(answer.result(60) for answer in later)] == [["a"], *[["b", "c"]] * 3]


def test_answer_is_reused_until_max_age(clock, monkeypatch):
    monkeypatch.setattr("time.monotonic", clock)
    numbers = itertools.count(1)

    def read(_):
        clock.now += 0.3  # an answer's age is measured from the start of its read
        return next(numbers)

    reads = CoalescedRead(read, max_age=0.5)
    assert reads.submit().result(60) == 1
    clock.now += 0.1
    assert reads.submit().result(60) == 1
    clock.now += 0.1
    assert reads.submit().result(60) == 2


@pytest.mark.parametrize(("error", "reads"), [(EtcdRefusedError, 1), (EtcdUnavailableError, 3)])
def test_only_unanswered_reads_are_retried_until_timeout(monkeypatch, error, reads):
    monkeypatch.setattr(coalesced_read, "RETRY_INTERVAL", 0.4)
    read = Mock(side_effect=error("for a reason"))
    with pytest.raises(error, match="for a reason"):
        CoalescedRead(read, timeout=1.0).submit().result(60)
    assert read.call_count == reads
