"""The controller's settings."""

from dataclasses import dataclass

from service import program
from service.environment import parse_nonblank, parse_url, variable


@dataclass(frozen=True, kw_only=True)
class Settings(program.ServerSettings):
    namespace: str = variable("MY_POD_NAMESPACE", parse_nonblank, "the namespace of this pod, and of the members")
    backup_url: str = variable(
        "BACKUP_URL", parse_url, "the backup service's URL, like https://etcd-backup:8080 (no backups if not set)", ""
    )
    first_record_uid: str = variable(
        "FIRST_RECORD_UID",
        str,
        "the UID of the stack's first ConfigMap etcd-cluster. With any other ConfigMap, a deployment that begins "
        "empty is on hold (default: none)",
        "",
    )
