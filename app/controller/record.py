"""The record: the state that must survive a controller restart, and the manual request.

The record is stored in the ConfigMap `etcd-cluster`. Operators write only the key `request`.
"""

import json
from collections.abc import Mapping
from dataclasses import asdict, dataclass, field
from enum import StrEnum
from typing import Any

from service import versions


class RecordError(Exception):
    """The record can't be parsed. The message says which key is invalid, and why."""


class RequestKind(StrEnum):
    CONTINUE = "continue"  # a new epoch from the newest data
    SNAPSHOT = "snapshot"  # a new epoch from the snapshot that the request names
    MEMBER = "member"  # a new epoch from the data of the member that the request names
    EMPTY = "empty"  # a new epoch without data
    REPLACE = "replace"  # replace the named member, whose node and volume are permanently lost


@dataclass(frozen=True)
class ManualRequest:
    id: str  # unique among all requests
    kind: RequestKind
    snapshot: str = ""  # the snapshot's name, for SNAPSHOT
    member: int = -1  # for MEMBER and REPLACE
    # Whether to roll the count back to the restored data. Otherwise, replicas add the increments that they remember.
    back: bool = False


IN_PROGRESS = "holding"  # the value is stored in the record, and has nothing to do with a hold
DONE = "done"


@dataclass(frozen=True)
class RequestProgress:
    """The progress of the last manual request."""

    request_id: str = ""
    state: str = DONE  # or IN_PROGRESS
    requested_in_epoch: int = 0  # the epoch when the request was made; any later epoch fulfills the request
    claim_uid: str = ""  # the UID of the volume claim to delete, for REPLACE


@dataclass(frozen=True)
class Divergence:
    """The finding that an epoch's members have had different outcomes for the same transactions.

    The damaged member may have acknowledged increments that the others lack, and the replicas and the journal may know
    its revisions. So replacing the member is not enough, and the epoch has to end.
    """

    epoch: int = 0  # 0 if no revisions have diverged
    majority: frozenset[int] = frozenset()  # the voters with good data; empty until an alarm names the damaged member

    def ends(self, epoch: int) -> bool:
        """Return whether this epoch has to end now."""
        return bool(self.majority) and epoch <= self.epoch


@dataclass(frozen=True)
class Record:
    epoch: int = 0  # 0 if no epoch has begun yet
    cluster_id: int = 0
    voters: frozenset[int] = frozenset()  # the voting members when etcd last had a quorum
    seed_pod_uid: str = ""  # the pod that was ordered to begin the epoch; cleared once the epoch has a quorum
    size: int = 0  # how many members may have a pod or a volume, or 0 if unknown
    request: ManualRequest | None = None  # the last manual request, unless it was withdrawn
    progress: RequestProgress = RequestProgress()
    min_etcd_version: tuple[int, ...] = ()  # the oldest etcd version that can read the data, or () if unknown
    # For each current or removed voter, the UID of the volume claim on which it got its data. Data on any other claim
    # must have been restored from a copy.
    claim_uids: Mapping[int, str] = field(default_factory=dict)
    divergence: Divergence = Divergence()  # kept until the alarm is cleared, or a later epoch has a quorum
    # Whether the stack is known to have had no record before this one. It is not stored, but follows from the
    # ConfigMap's UID.
    is_first_of_stack: bool = False

    @property
    def is_first_deployment(self) -> bool:
        """Whether nothing can have been counted yet. `size` is 0 until an epoch has had a quorum."""
        return self.is_first_of_stack and not self.size

    @property
    def open_request(self) -> ManualRequest | None:
        """The manual request, or None if it is done or there is none."""
        request, progress = self.request, self.progress
        is_done = request is not None and (progress.request_id, progress.state) == (request.id, DONE)
        return None if is_done else request


_CURRENT_FORMAT = "2"

# The command that operators run to withdraw a request.
WITHDRAW_COMMAND = """kubectl patch configmap etcd-cluster --type=merge --patch='{"data":{"request":null}}'"""


def encode_record(record: Record, writer: str) -> dict[str, str]:
    """Return the ConfigMap's data. `writer` identifies the controller and the time of the write."""
    data = {
        "format": _CURRENT_FORMAT,
        "epoch": str(record.epoch),
        "cluster": f"{record.cluster_id:x}",
        "voters": " ".join(map(str, sorted(record.voters))),
        # Controllers of earlier releases delete these two keys before they act, so they leave no stale values behind.
        "claims": json.dumps(record.claim_uids, sort_keys=True),
        "diverged": json.dumps([record.divergence.epoch, sorted(record.divergence.majority)]),
        "seed": record.seed_pod_uid,
        "members": str(record.size),
        "etcd": versions.format_version(record.min_etcd_version),
        # Operators read this key to follow a request's progress.
        "step": json.dumps([record.progress.request_id, record.progress.state]),
        "since": json.dumps([record.progress.requested_in_epoch, record.progress.claim_uid]),
        "controller": writer,
    }
    return data | ({"request": encode_request(record.request)} if record.request is not None else {})


def encode_request(request: ManualRequest) -> str:
    """Return a manual request as the JSON that the ConfigMap stores."""
    # The field `kind` is stored as "wish", because earlier releases read and write it under that name.
    return json.dumps({"wish" if name == "kind" else name: value for name, value in asdict(request).items()})


def parse_record(data: Mapping[str, str]) -> Record:
    """Read the ConfigMap's data. Raises RecordError."""
    key = "format"
    try:
        fields = _parse_format_1(data) if data.get(key, "1") == "1" else _parse_format_2(data)
        key = "request"
        return Record(**fields, request=_parse_request(json.loads(data[key])) if data.get(key) else None)
    except (ValueError, TypeError, KeyError, IndexError) as error:
        if key == "request":
            raise RecordError(
                f"the record's key 'request' can't be read: {error!r}. To remove it: `{WITHDRAW_COMMAND}`"
            ) from None
        raise RecordError(f"the record can't be read: {error!r}") from None


def _parse_format_2(data: Mapping[str, str]) -> dict[str, Any]:
    if data["format"] != _CURRENT_FORMAT:
        raise ValueError(f"format is {data['format']!r}, but must be {_CURRENT_FORMAT}")
    diverged_epoch, majority = json.loads(data.get("diverged", "[0, []]"))
    return {
        "epoch": int(data["epoch"]),
        "cluster_id": int(data["cluster"], 16),
        "voters": frozenset(map(int, data["voters"].split())),
        "claim_uids": {int(member): uid for member, uid in dict(json.loads(data.get("claims", "{}"))).items()},
        "divergence": Divergence(diverged_epoch, frozenset(majority)),
        "seed_pod_uid": data["seed"],
        "size": int(data["members"]),
        "min_etcd_version": versions.parse(data.get("etcd", "")),
        # Earlier releases stored all four parts in `step`.
        "progress": RequestProgress(*json.loads(data["step"]), *json.loads(data.get("since", "[]"))),
    }


def _parse_format_1(data: Mapping[str, str]) -> dict[str, Any]:
    """Parse format 1. An unfinished request restarts from the beginning."""
    step = json.loads(data.get("step", "[]"))
    fields: dict[str, Any] = {"progress": RequestProgress(*step) if step[1:] == [DONE] else RequestProgress()}
    if data.get("cluster"):
        cluster = json.loads(data["cluster"])
        fields |= {
            "epoch": cluster["epoch"]["number"],
            "cluster_id": cluster["epoch"]["cluster"],
            "voters": frozenset(one["member"] for one in cluster["voters"] if not one["learner"]),
        }
    return fields


def _parse_request(content: dict[str, Any]) -> ManualRequest:
    """Parse a request. Operators may write requests by hand, so missing keys get default values."""
    kind = RequestKind(content["wish"])
    fields = {name: value for name, value in content.items() if name != "wish"}
    request = ManualRequest(kind=kind, **fields)
    if not (isinstance(request.id, str) and request.id):
        raise ValueError(f"its id is {request.id!r}, but must be a non-empty string that no earlier request used")
    if not isinstance(request.back, bool):
        raise ValueError(f"back is {request.back!r}, but must be true or false")
    if not isinstance(request.snapshot, str) or (kind is RequestKind.SNAPSHOT and not request.snapshot):
        raise ValueError("it names no snapshot")
    if kind in (RequestKind.MEMBER, RequestKind.REPLACE) and not (type(request.member) is int and request.member >= 0):
        raise ValueError("it names no member")
    return request
