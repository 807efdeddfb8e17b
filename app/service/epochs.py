"""The etcd key `epoch`, which tells the replicas whether etcd has been restored, and whether they may count.

Suppose that a counter is at 12, and etcd loses its data and is restored from a backup that has 10. The restored etcd is
a new cluster, and gets the next *epoch* number. The key then says that a recovery is in progress, so nothing is counted
until the replicas have written back the 12 that they remember (`counter/protocol/recovery.py`).

The key also has the *count epoch*, which clients see in `X-Count-Epoch`. That number changes only if the replicas can't
show that they have recovered every value, so that 11 or 12 might be returned again. To decide that, they need to know
where the backup ends, and which replicas were counting then. Each of those had an etcd key, its *receipt*.

Only this module parses or encodes the key's value:

| value                      | meaning                                                                               |
| -------------------------- | ------------------------------------------------------------------------------------- |
| `N C 00`                   | epoch N, count epoch C: the count is complete                                         |
| `N C E R RECEIPT RECEIPT…` | recovery of the count: the data are of epoch E, up to revision R, with these receipts |
| `N`                        | format 1 (`counter/protocol/format_1.py`): the count is complete                      |
| `N E R`                    | format 1: recovery of the count                                                       |
| `N C 000`                  | format 1: its replicas must stop, so that the data can be migrated                    |
"""

import time
from dataclasses import dataclass
from enum import Enum, auto

# The epoch of a cluster that was never restored, and has no key `epoch`.
FIRST_EPOCH = 1

# Each new epoch adds this to the revision of the restored data, so that no revision is used twice. A revision could be
# reused only if the previous epoch wrote this many revisions after the restored snapshot. At 1,000 revisions per second
# that takes 11 days, and no snapshot is that old when its epoch ends.
REVISION_BUMP = 1_000_000_000

_COMPLETE = "00"

# Format 1 replicas interpret this marker as a recovery in progress. They can never complete that recovery, because they
# compare the stored value with the same numbers formatted without the extra zeros.
_STOPPING = "000"


class Format1(Enum):
    """The states of data in the oldest format, which still have to be migrated. See the table above."""

    COMPLETE = auto()
    RECOVERING = auto()
    STOPPING = auto()


@dataclass(frozen=True)
class View:
    """The extent to which a replica, or restored data, knows an epoch's changes.

    Attributes:
        epoch: The epoch's number, or 0 if no epoch is known.
        at: The revision up to which everything is known.
        since: All results that were written after this revision are known.
        living: The receipts that existed at revision `at`.
        own: The newest receipts that the replica itself had, or has requested.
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
        count_epoch: Identifies the period in which no value is returned twice (see `new_count_epoch`), or 0 if unknown.
        restored_view: The view of the restored data during a recovery, or None once the count is complete.
        format_1: The migration state if the data is in format 1, or None otherwise.
    """

    number: int
    count_epoch: int
    restored_view: View | None = None
    format_1: Format1 | None = None

    def encode(self) -> bytes:
        """Return the etcd key's value, as the table above describes it."""
        # Only old releases wrote the other states of format 1. This one reads them, and migrates the data.
        assert self.format_1 in (None, Format1.STOPPING)
        words: list[object] = [self.number, self.count_epoch]
        if view := self.restored_view:
            words += [view.epoch, view.at, *sorted(view.living)]
        else:
            words.append(_STOPPING if self.format_1 else _COMPLETE)
        return " ".join(map(str, words)).encode()


def new_count_epoch(*known: int) -> int:
    """Return the number for a new count epoch: the Unix time, raised if necessary to exceed all `known` numbers.

    A sequence number would restart if all data were lost. Whole seconds fit into clients' 32-bit database columns.
    """
    return max(int(time.time()), 1 + max(known, default=0))


def revision_bump(epoch: int, data_epoch: int) -> int:
    """Return how much a new epoch adds to the revision of its data. `data_epoch` is 0 for an exported file."""
    # A file is bumped twice for each epoch, so that each restore of the same file gets another `lineage`.
    return REVISION_BUMP * (max(1, epoch - data_epoch) if data_epoch else 2 * epoch)


def lineage(epoch: int, revision: int) -> int:
    """Return a number that stays the same as long as each epoch continues from an earlier epoch's data.

    For example, data that began empty in epoch 1 have the revision 2,000,000,050 in epoch 3, and still the lineage 1.
    The number changes if an epoch begins empty or from an exported file, and once in a billion changes.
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
    """Return the count epoch of format 1 data in epoch `number`.

    `stored` is the value of the etcd key `count-epoch`. If that key is missing, the count epoch equals `number`.
    """
    return int(stored.split()[0]) if stored else number
