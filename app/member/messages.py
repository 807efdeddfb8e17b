"""The messages between members and the controller. A member reports its data, and gets an order.

Members and the controller may be of different releases, so the names of orders and fields can't change.
"""

import json
from dataclasses import asdict, dataclass, fields

# Seconds without an answer after which a member acts without the controller. An answer may take seconds, because a
# NetworkPolicy does not let a new pod out at once, and because the controller also waits for members that are gone.
CONTROLLER_TIMEOUT = 10.0

# The member has not read the revision from its data yet, which takes seconds if there are many keys.
UNKNOWN_REVISION = -1


class MessageError(Exception):
    """A message can't be parsed. The text gives the reason."""


@dataclass(frozen=True, order=True)
class DataVersion:
    """The epoch and the newest revision of some data, such as a snapshot. Newer data compare as larger."""

    epoch: int
    revision: int = UNKNOWN_REVISION


@dataclass(frozen=True)
class Report:
    """A member's report while it waits for an order."""

    member: int  # N of pod etcd-N
    pod: str  # the pod's UID
    data: DataVersion | None = None  # of its data dir; None: etcd could not start with it
    aside: DataVersion | None = None  # of the previous data dir, if there is one
    trouble: str = ""  # why etcd can't start, or why the last order failed
    etcd: tuple[int, ...] = ()  # the version of its etcd, such as (3, 7); earlier releases don't report it


# The orders.


@dataclass(frozen=True)
class Wait:
    """Read the revisions that are not known yet, and report again."""

    why: str


@dataclass(frozen=True)
class Start:
    """Start etcd on the member's own data."""


@dataclass(frozen=True)
class SetAside:
    """Set the data dir aside, so that etcd can't start on it any more, and report again."""


@dataclass(frozen=True)
class Join:
    """Start etcd without data, so that it gets them from the other members. `members` are all, this one included."""

    epoch: int
    members: tuple[int, ...]


@dataclass(frozen=True)
class Begin:
    """Begin an epoch, as its only member."""

    epoch: int
    token: str  # random, so that no other cluster has the same
    source: str  # what it begins with: OWN_DATA, ASIDE_DATA, the name of a snapshot, or "" for nothing
    data_epoch: int  # of these data; 0: they are not this deployment's
    bump: int  # added to their revisions, so that no revision is used twice
    back: bool = False  # whether the count goes back to that of these data, even if replicas know a larger one
    merge: bool = False  # whether each counter continues from its total in the bucket, if that is larger


OWN_DATA = "here"
ASIDE_DATA = "aside"

Order = Wait | Start | SetAside | Join | Begin

_ORDERS = {order.__name__: order for order in (Wait, Start, SetAside, Join, Begin)}


def encode_report(report: Report) -> bytes:
    return json.dumps(asdict(report)).encode()


def parse_report(text: bytes) -> Report:
    """Parse a member's report. Raises MessageError."""
    try:
        content = json.loads(text)
        data, aside = (DataVersion(**content[name]) if content[name] else None for name in ("data", "aside"))
        return Report(
            content["member"], content["pod"], data, aside, content["trouble"], tuple(content.get("etcd", ()))
        )
    except (ValueError, TypeError, KeyError) as error:
        raise MessageError(f"{text[:200]!r} is not a report: {error!r}") from None


def encode_order(order: Order) -> bytes:
    return json.dumps([type(order).__name__, asdict(order)]).encode()


def parse_order(text: bytes) -> Order:
    """Parse an order. Raises MessageError.

    Unknown fields are ignored, because the controller may be of a newer release during an update.
    """
    try:
        name, content = json.loads(text)
        return _ORDERS[name](
            **{field.name: content[field.name] for field in fields(_ORDERS[name]) if field.name in content}
        )
    except (ValueError, TypeError, KeyError) as error:
        raise MessageError(f"{text[:200]!r} is not an order: {error!r}") from None
