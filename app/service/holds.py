"""The etcd key `resumed`, which decides whether counting is on hold.

Every loss of increments ends in a new count epoch (`epochs.py`). This key has the count epoch that an operator has
accepted, so counting is on hold as soon as the two differ. The key is missing until the first restore or hold, and
counting is not on hold then.

Only this module parses or encodes the key's value. It is `T C MARK…`: the count epoch C is accepted, and the last
decision was made at the Unix time T, or T is 0. Each mark is another reason for a hold:

| mark       | meaning                                                                               |
| ---------- | ------------------------------------------------------------------------------------- |
| `empty`    | etcd began without data, and no count epoch is accepted yet                           |
| `bucket`   | the backup service has found another history in the bucket                            |
| `takeover` | `resume` is taking the bucket over, and waits for any other deployment to stop        |
| `overlap`  | `resume` has reported that another deployment has counted, or may have                |
| `restore`  | `restore --count back` has stopped counting, to show the totals that it gives up      |
| `manual`   | an operator has run `hold`                                                            |
"""

import time
from collections.abc import Set
from dataclasses import dataclass
from datetime import UTC, datetime
from enum import StrEnum
from typing import Self


class HoldReason(StrEnum):
    """The reasons for a hold, in the order in which messages name them."""

    LOSS = "loss"
    EMPTY = "empty"
    OTHER_HISTORY = "bucket"
    TAKEOVER = "takeover"
    OVERLAP = "overlap"
    RESTORE = "restore"
    MANUAL = "manual"


# The holds that a command asks for. They imply no loss, and also apply with `hold: never`.
REQUESTED_REASONS = frozenset({HoldReason.RESTORE, HoldReason.MANUAL})

# The holds that a new count epoch begins.
LOSS_REASONS = frozenset({HoldReason.LOSS, HoldReason.EMPTY})

# The holds that `resume` begins. They accept the count epoch, which lets the backup service write to the bucket.
TAKEOVER_REASONS = frozenset({HoldReason.TAKEOVER, HoldReason.OVERLAP})

_CAUSES = {
    HoldReason.LOSS: "increments may have been lost",
    HoldReason.EMPTY: "the deployment began without data, and may have had a count before",
    HoldReason.OTHER_HISTORY: "the bucket has another history of the count, which has to be merged",
    HoldReason.TAKEOVER: "the takeover of the bucket has not finished",
    HoldReason.OVERLAP: "another deployment may have kept counting",
    HoldReason.RESTORE: "a rollback of the count has begun",
    HoldReason.MANUAL: "an operator has stopped it",
}

_RAISE = "the counters to the highest numbers that you have stored (docs/recovery.md#raise-the-counters)"
_REMEDIES = {
    HoldReason.LOSS: f"Raise {_RAISE}. Then run `ha-counter resume`",
    HoldReason.EMPTY: f"If it had one, raise {_RAISE}. Then run `ha-counter resume`",
    HoldReason.OTHER_HISTORY: (
        "If this deployment should count, follow docs/recovery.md#the-bucket-has-another-history. "
        "Then run `ha-counter resume`"
    ),
    HoldReason.TAKEOVER: "If no `resume` is running, run `ha-counter resume`",
    HoldReason.OVERLAP: (
        f"Keep all clients away from that deployment, collect their numbers again, and raise {_RAISE}. "
        "Then run `ha-counter resume`"
    ),
    HoldReason.RESTORE: "If no restore is in progress, run `ha-counter resume`",
    HoldReason.MANUAL: "To continue, run `ha-counter resume`",
}


def format_time(timestamp: float) -> str:
    return f"{datetime.fromtimestamp(timestamp, UTC):%Y-%m-%d %H:%M:%S} UTC"


@dataclass(frozen=True)
class Hold:
    """The state in which replicas refuse increments. `since` is a Unix time."""

    since: int
    reason: HoldReason
    other_reasons: tuple[HoldReason, ...] = ()

    @property
    def reasons(self) -> tuple[HoldReason, ...]:
        return self.reason, *self.other_reasons

    def describe(self) -> str:
        """Return a sentence, without its period, that says since when and why counting is on hold."""
        causes = ", and because ".join(_CAUSES[reason] for reason in self.reasons)
        return f"Counting is on hold since {format_time(self.since)}, because {causes}"

    def advice(self, *, is_rehearsal: bool = False) -> str:
        """Return `describe`, and what an operator has to do."""
        if is_rehearsal:
            return f"{self.describe()}. Leave a rehearsal on hold, because it would return duplicates."
        is_also_manual = HoldReason.MANUAL in self.other_reasons
        caution = "First make sure that the operator's hold may end. " if is_also_manual else ""
        return f"{self.describe()}. {caution}{_REMEDIES[self.reason]}."


@dataclass(frozen=True)
class Acceptance:
    """The value of the key `resumed`.

    Attributes:
        decided_at: The Unix time of the last hold or resume, or 0 if there was none. It grows with each decision, so
            the replicas can tell whether restored data lack the last one.
        count_epoch: The accepted count epoch.
        marks: Why counting was put on hold. Without any, only a new count epoch puts it on hold.
    """

    decided_at: int
    count_epoch: int
    marks: frozenset[HoldReason] = frozenset()

    def hold_in(self, count_epoch: int, *, holds_after_loss: bool = True) -> Hold | None:
        """Return the hold in this count epoch, or None if replicas may count."""
        if not holds_after_loss:
            reasons = self.marks & REQUESTED_REASONS
        elif count_epoch != self.count_epoch:
            # The other marks are about an earlier count epoch. For example, a merge has ended the other history.
            loss = HoldReason.EMPTY if HoldReason.EMPTY in self.marks else HoldReason.LOSS
            reasons = self.marks & {HoldReason.MANUAL} | {loss}
            # A loss during a takeover leaves it open whether the other deployment has stopped.
            if self.marks & TAKEOVER_REASONS:
                reasons |= {HoldReason.OVERLAP}
        else:
            reasons = self.marks - LOSS_REASONS
        if not reasons:
            return None
        first, *others = (reason for reason in HoldReason if reason in reasons)
        follows_loss = reasons - REQUESTED_REASONS - {HoldReason.OTHER_HISTORY}
        return Hold(count_epoch if follows_loss else self.decided_at, first, tuple(others))

    def with_mark(self, mark: HoldReason) -> Self:
        """Return the decision that adds a mark. If it is there already, keep the time at which its hold began."""
        if mark in self.marks:
            return self
        # The data may not be empty any more when this decision is written back after a restore.
        return self.followed_by(self.count_epoch, self.marks - {HoldReason.EMPTY} | {mark})

    def without_mark(self, mark: HoldReason) -> Self:
        """Return the decision that removes a mark. If it is not there, keep the time at which counting resumed."""
        return self.followed_by(self.count_epoch, self.marks - {mark}) if mark in self.marks else self

    def followed_by(self, count_epoch: int, marks: Set[HoldReason] = frozenset()) -> Self:
        """Return a later decision, even if this machine's clock is behind."""
        return type(self)(max(int(time.time()), self.decided_at + 1), count_epoch, frozenset(marks))

    def encode(self) -> bytes:
        return " ".join([str(self.decided_at), str(self.count_epoch), *sorted(self.marks)]).encode()


# A longer number is a typo, and may be too large to show as a date.
_MAX_DIGITS = 11


def parse_acceptance(value: bytes) -> Acceptance:
    """Parse the key's value. An invalid value accepts no count epoch, so `ha-counter resume` repairs it."""
    numbers, words = value.split()[:2], value.decode(errors="replace").split()[2:]
    if len(numbers) < 2 or not all(word.isdigit() and len(word) <= _MAX_DIGITS for word in numbers):
        return Acceptance(0, 0)
    decided_at, count_epoch = map(int, numbers)
    # An unknown mark comes from a later release, and must still stop counting.
    marks = frozenset(HoldReason(word) if word in HoldReason else HoldReason.MANUAL for word in words)
    return Acceptance(decided_at, count_epoch, marks)
