"""A member's settings. No variable begins with ETCD_, because etcd interprets every such variable as a flag."""

import re
from dataclasses import dataclass
from pathlib import Path

from member.addresses import member_name
from service.environment import parse_folder, parse_nonblank, parse_url, variable, whole_number
from service.tls import TLS_DIR_VARIABLE, Identity


def _parse_ordinal(value: str) -> int:
    match = re.search(r"-(0|[1-9][0-9]*)$", value, re.ASCII)
    if match is None:
        raise ValueError("has no ordinal")
    return int(match[1])


@dataclass(frozen=True, kw_only=True)
class MemberSettings:
    number: int = variable(
        "MY_POD_NAME", _parse_ordinal, "the pod's name, which ends in the member's number: etcd-0 for the first"
    )
    pod_uid: str = variable("MY_POD_UID", parse_nonblank, "the pod's UID")
    data_dir: Path = variable("DATA_DIR", parse_folder, "the absolute path of the folder with the member's data")
    quota: int = variable(
        "QUOTA", whole_number(), "the maximum size of etcd's database in bytes (0, or not set: etcd's default)", "0"
    )
    catch_up_entries: int = variable(
        "CATCH_UP_ENTRIES", whole_number(1), "the Raft log entries to keep for slow members (default: 5000)", "5000"
    )
    hash_check_interval: int = variable(
        "HASH_CHECK_INTERVAL", whole_number(1), "the seconds between two corruption checks (default: 60)", "60"
    )
    controller_url: str = variable(
        "CONTROLLER_URL", parse_url, "the controller's URL, like https://etcd-controller:8080"
    )
    backup_url: str = variable(
        "BACKUP_URL", parse_url, "the backup service's URL, like https://etcd-backup:8080 (no backups if not set)", ""
    )
    identity: Identity | None = variable(*TLS_DIR_VARIABLE)

    @property
    def name(self) -> str:
        """Return the member's name in the cluster, which is also its host name."""
        return member_name(self.number)
