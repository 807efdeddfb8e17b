"""The etcd key `resumed`, which decides whether counting is on hold.

Every loss of increments ends in a new count epoch (`epochs.py`). This key has the count epoch that an operator has
accepted, so counting is on hold as soon as the two differ. The key is missing until the first restore or hold, and
counting is not on hold then.

Only this module parses or encodes the key's value:

| value        | meaning                                                                               |
| ------------ | ------------------------------------------------------------------------------------- |
| `T C`        | replicas may count in count epoch C. An operator decided that at Unix time T, or 0    |
| `T C manual` | an operator has put counting on hold at Unix time T. C was accepted before that       |
| `T C bucket` | the same, but the backup service did it, because the bucket has another history       |
| `0 0 empty`  | etcd began without data, and no count epoch is accepted yet                           |
"""

import time
from dataclasses import dataclass
from datetime import UTC, datetime
from enum import StrEnum
from typing import Self


class HoldReason(StrEnum):
    LOSS = "loss"
    EMPTY = "empty"
    MANUAL = "manual"
    OTHER_HISTORY = "bucket"


_CAUSES = {
    HoldReason.LOSS: "increments may have been lost",
    HoldReason.EMPTY: "the deployment began without data, and may have had a count before",
    HoldReason.MANUAL: "an operator has stopped it",
    HoldReason.OTHER_HISTORY: "the bucket has another history of the count, which has to be merged",
}

_RAISE = "the counters to the highest numbers that you have stored (docs/recovery.md#raise-the-counters)"
_REMEDIES = {
    HoldReason.LOSS: f"Raise {_RAISE}. Then run `ha-counter resume`",
    HoldReason.EMPTY: f"If it had one, raise {_RAISE}. Then run `ha-counter resume`",
    HoldReason.MANUAL: "To continue, run `ha-counter resume`",
    HoldReason.OTHER_HISTORY: (
        "If this deployment should count, follow docs/recovery.md#the-bucket-has-another-history. "
        "Then run `ha-counter resume`"
    ),
}


@dataclass(frozen=True)
class Hold:
    """The state in which replicas refuse increments. `since` is a Unix time."""

    since: int
    reason: HoldReason

    def describe(self) -> str:
        """Return a sentence, without its period, that says since when and why counting is on hold."""
        since = datetime.fromtimestamp(self.since, UTC)
        return f"Counting is on hold since {since:%Y-%m-%d %H:%M:%S} UTC, because {_CAUSES[self.reason]}"

    def advice(self) -> str:
        """Return `describe`, and what an operator has to do."""
        return f"{self.describe()}. {_REMEDIES[self.reason]}."


@dataclass(frozen=True)
class Acceptance:
    """The value of the key `resumed`.

    Attributes:
        decided_at: The Unix time of the last hold or resume, or 0 if there was none. It grows with each decision, so
            the replicas can tell whether restored data lack the last one.
        count_epoch: The accepted count epoch.
        reason: Why counting was put on hold, or None if only a new count epoch puts it on hold.
    """

    decided_at: int
    count_epoch: int
    reason: HoldReason | None = None

    def hold_in(self, count_epoch: int, *, holds_after_loss: bool = True) -> Hold | None:
        """Return the hold in this count epoch, or None if replicas may count."""
        if holds_after_loss and count_epoch != self.count_epoch:
            return Hold(count_epoch, HoldReason.EMPTY if self.reason is HoldReason.EMPTY else HoldReason.LOSS)
        if self.reason is HoldReason.MANUAL or (holds_after_loss and self.reason is HoldReason.OTHER_HISTORY):
            return Hold(self.decided_at, self.reason)
        return None

    def followed_by(self, count_epoch: int, reason: HoldReason | None) -> Self:
        """Return a later decision, even if this machine's clock is behind."""
        return type(self)(max(int(time.time()), self.decided_at + 1), count_epoch, reason)

    def encode(self) -> bytes:
        return f"{self.decided_at} {self.count_epoch} {self.reason or ''}".strip().encode()


# A longer number is a typo, and may be too large to show as a date.
_MAX_DIGITS = 11


def parse_acceptance(value: bytes) -> Acceptance:
    """Parse the key's value. An invalid value accepts no count epoch, so `ha-counter resume` repairs it."""
    words = value.split()
    numbers, reason = words[:2], b" ".join(words[2:]).decode(errors="replace")
    if len(numbers) < 2 or not all(word.isdigit() and len(word) <= _MAX_DIGITS for word in numbers):
        return Acceptance(0, 0)
    decided_at, count_epoch = map(int, numbers)
    # An unknown reason comes from a later release, and must still stop counting.
    known_reason = HoldReason(reason) if reason in HoldReason else HoldReason.MANUAL
    return Acceptance(decided_at, count_epoch, known_reason if reason else None)
