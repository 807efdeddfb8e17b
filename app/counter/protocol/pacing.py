"""Decides when to start the next batch. Pacing improves throughput, and does not affect correctness.

A commit costs as much for one increment as for a hundred, and most clients send their next request as soon as they get
a value. So the next batch waits briefly for those requests.
"""

from counter.protocol.inbox import Inbox

# A batch waits for more clients for twice as long as the last commit took, but for at most 20 ms.
_GATHER_FACTOR = 2.0
_MAX_GATHER_SECONDS = 0.02


class Pacer:
    """Decides when the next batch begins. For use by the thread that takes from the inbox."""

    def __init__(self, inbox: Inbox) -> None:
        self._inbox = inbox
        self._client_count = 1  # how many clients the next batch waits for; another replica counts as one

    def count_clients(self, committed: int) -> None:
        """Set how many clients to wait for: those of the last commit, plus those that have arrived meanwhile.

        Call this before the commit's clients get their values. Otherwise, a client that has already sent its next
        request would be counted twice.
        """
        self._client_count = committed if self._inbox.has_overflow else committed + len(self._inbox)

    def wait_for_batch(self, timeout: float, commit_duration: float) -> None:
        """Wait up to `timeout` seconds for something to count, and then wait briefly for the other clients."""
        if self._inbox.wait(timeout):
            self._inbox.wait(min(_GATHER_FACTOR * commit_duration, _MAX_GATHER_SECONDS), self._client_count)
        else:
            self._client_count = 1  # the clients of the last batch have sent no further requests
