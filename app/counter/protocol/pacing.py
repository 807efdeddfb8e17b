"""The pace of batches. It makes counting faster, and has no part in making it exact.

A commit costs as much for one increment as for a hundred, and most clients that get a value come back at once. So the
next batch waits a moment for them.
"""

from counter.protocol.inbox import Inbox

# A batch waits for more clients for twice the duration of the last commit, but for 20 ms at most.
_GATHER_FACTOR = 2.0
_MAX_GATHER_SECONDS = 0.02


class Pacer:
    """Decides when the next batch begins. For use by the thread that takes from the inbox."""

    def __init__(self, inbox: Inbox) -> None:
        self._inbox = inbox
        self._client_count = 1  # that the next batch waits for; another replica counts as one client

    def count_clients(self, committed: int) -> None:
        """Note how many clients a commit had, and how many have arrived meanwhile.

        Call this before the commit's clients get their values, because some would be back already and count twice.
        """
        self._client_count = committed if self._inbox.has_overflow else committed + len(self._inbox)

    def wait_for_batch(self, timeout: float, commit_duration: float) -> None:
        """Wait for something to count, for `timeout` seconds at most, and then a moment for the other clients."""
        if self._inbox.wait(timeout):
            self._inbox.wait(min(_GATHER_FACTOR * commit_duration, _MAX_GATHER_SECONDS), self._client_count)
        else:
            self._client_count = 1  # the clients of the last batch have not come back
