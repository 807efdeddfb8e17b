"""The messages between members and the controller. A member reports its data, and gets an order.

Members and the controller may run different releases, so the names of orders and fields must not change.
"""

import json
from dataclasses import asdict, dataclass, fields

# A member acts on its own after this many seconds without a response from the controller. A response may take several
# seconds, because a NetworkPolicy blocks a new pod's traffic at first, and because the controller's queries to
# unreachable members have to time out.
CONTROLLER_TIMEOUT = 10.0

# Means that the member has not read the revision of its data yet. Reading it takes seconds if there are many keys.
UNKNOWN_REVISION = -1


class MessageError(Exception):
    """A report or an order can't be parsed. The error message gives the reason."""


@dataclass(frozen=True, order=True)
class DataVersion:
    """The epoch and the newest revision of a data dir or snapshot. A newer version compares as greater."""

    epoch: int
    revision: int = UNKNOWN_REVISION


@dataclass(frozen=True)
class Report:
    """A member's report while it waits for an order."""

    member: int  # N of pod etcd-N
    pod: str  # the pod's UID
    data: DataVersion | None = None  # the version in the data dir, or None if the data dir has no data
    aside: DataVersion | None = None  # the version in the previous data dir, if there is one
    trouble: str = ""  # why etcd can't start, or why the last order failed
    etcd: tuple[int, ...] = ()  # the member's etcd version, such as (3, 7); earlier releases don't report it
    # The `Begin.source` for which the volume was too full, or None if there is none, or if space was freed since.
    no_space_for: str | None = None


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
    """Start etcd without data, and get the data from the cluster. `members` lists all members, including this one."""

    epoch: int
    members: tuple[int, ...]


@dataclass(frozen=True)
class Begin:
    """Begin an epoch as the only member of a new cluster."""

    epoch: int
    token: str  # the cluster token; random, so that it is unique
    source: str  # the initial data: OWN_DATA, ASIDE_DATA, a snapshot name, or "" for no data
    data_epoch: int  # the epoch of the initial data, or 0 if its revisions can't be compared with the replicas'
    bump: int  # added to the restored revision, so that no revision is used twice
    back: bool = False  # whether to roll the count back to the initial data, even if replicas know larger totals
    merge: bool = False  # whether each counter continues from its total in the bucket, if that is larger
    is_first: bool = False  # whether this is the empty epoch of a first deployment, which alone begins without a hold
    # The deployment's newest data, as sources, the best first. Each counter continues from its total in the first one
    # that can be read, if that is larger.
    newest: tuple[str, ...] = ()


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
        etcd, no_space_for = tuple(content.get("etcd", ())), content.get("no_space_for")
        return Report(content["member"], content["pod"], data, aside, content["trouble"], etcd, no_space_for)
    except (ValueError, TypeError, KeyError) as error:
        raise MessageError(f"{text[:200]!r} is not a report: {error!r}") from None


def encode_order(order: Order) -> bytes:
    return json.dumps([type(order).__name__, asdict(order)]).encode()


def parse_order(text: bytes) -> Order:
    """Parse an order. Raises MessageError.

    Unknown fields are ignored, because the controller may run a newer release during an update.
    """
    try:
        name, content = json.loads(text)
        return _ORDERS[name](
            **{field.name: content[field.name] for field in fields(_ORDERS[name]) if field.name in content}
        )
    except (ValueError, TypeError, KeyError) as error:
        raise MessageError(f"{text[:200]!r} is not an order: {error!r}") from None
