"""The value of etcd's key `epoch`. No other module reads or writes its words.

A new epoch begins whenever etcd's data are restored. Then nothing is counted until the replicas have merged the values
that they remember (`counter/protocol/recovery.py`).

| value                      | meaning                                                                               |
| -------------------------- | ------------------------------------------------------------------------------------- |
| `N C 00`                   | epoch N, count epoch C: the count is complete                                         |
| `N C E R RECEIPT RECEIPT…` | recovery of the count: the data are of epoch E, up to revision R, with these receipts |
| `N`                        | format 1 (`counter/protocol/format_1.py`): the count is complete                      |
| `N E R`                    | format 1: recovery of the count                                                       |
| `N C 000`                  | format 1: its replicas are to stop, so that the data can be migrated                  |
"""

import time
from dataclasses import dataclass
from enum import Enum, auto

# The epoch of a cluster that was never restored, and has no key `epoch`.
FIRST_EPOCH = 1

# Added to the revisions of the restored data with each epoch, so that no revision is used twice. That fails only if the
# last epoch made as many revisions after its snapshot. At 1,000 per second that takes 11 days, and no snapshot is that
# old when its epoch ends.
REVISION_BUMP = 1_000_000_000

_COMPLETE = "00"

# Replicas of format 1 take this for a recovery. They can never complete it, because they compare the value with the
# same numbers written without the extra zeros.
_STOPPING = "000"


class Format1(Enum):
    """The states of data that still have to be migrated."""

    COMPLETE = auto()
    RECOVERING = auto()
    STOPPING = auto()


@dataclass(frozen=True)
class View:
    """The part of an epoch that a replica or restored data know.

    Attributes:
        epoch: The epoch's number, or 0 if no epoch is known.
        at: The revision up to which everything is known.
        since: All results that were written after this revision are known.
        living: The receipts that existed at revision `at`.
        own: The receipts that the replica itself had, or has requested.
    """

    epoch: int = 0
    count_epoch: int = 0
    at: int = 0
    since: int = 0
    living: frozenset[str] = frozenset()
    own: frozenset[str] = frozenset()


@dataclass(frozen=True)
class Epoch:
    """The value of the key `epoch`.

    Attributes:
        number: Each new epoch has a higher number.
        count_epoch: Names the period in which no value is returned twice (see `new_count_epoch`), or 0 if unknown.
        restored_view: The restored data, while the count is being recovered; None once the count is complete.
        format_1: The state of the data if they are of format 1, and None otherwise.
    """

    number: int
    count_epoch: int
    restored_view: View | None = None
    format_1: Format1 | None = None

    def encode(self) -> bytes:
        """Return the key's value. Of format 1, only the state STOPPING is ever written."""
        assert self.format_1 in (None, Format1.STOPPING)
        words: list[object] = [self.number, self.count_epoch]
        if view := self.restored_view:
            words += [view.epoch, view.at, *sorted(view.living)]
        else:
            words.append(_STOPPING if self.format_1 else _COMPLETE)
        return " ".join(map(str, words)).encode()


def new_count_epoch(*known: int) -> int:
    """Return the number of a count epoch that begins now: the Unix time, but more than each of the `known` numbers.

    A serial number would begin again when all data are lost. Whole seconds fit the 32-bit columns of clients.
    """
    return max(int(time.time()), 1 + max(known, default=0))


def first_epoch_of_data(epoch: int, revision: int) -> int:
    """Return the epoch in which data with this revision began empty. Each later epoch has added REVISION_BUMP.

    The result is too low if the data came from an exported file, or have had a billion changes.
    """
    return epoch - revision // REVISION_BUMP


def parse_epoch(value: bytes) -> Epoch:
    """Return the epoch that the key's value describes. Raises ValueError."""
    if not all(word.isdigit() for word in value.split(b" ")[:4]):
        raise ValueError(f"{value!r} does not begin with the numbers of an epoch")
    number, *words = value.decode(errors="replace").split(" ")
    match words:
        case [count_epoch, epoch, at, *receipts]:
            view = View(int(epoch), int(count_epoch), int(at), living=frozenset(receipts))
            return Epoch(int(number), view.count_epoch, view)
        case [count_epoch, mark] if mark in (_COMPLETE, _STOPPING):
            return Epoch(int(number), int(count_epoch), format_1=Format1.STOPPING if mark == _STOPPING else None)
    return Epoch(int(number), 0, format_1=Format1.RECOVERING if words else Format1.COMPLETE)


def count_epoch_of_format_1(number: int, stored: bytes) -> int:
    """Return the count epoch in epoch `number`. Format 1 stores it in the key `count-epoch`, which may be missing."""
    return int(stored.split()[0]) if stored else number
