"""The settings of a replica."""

from dataclasses import dataclass

from etcd.endpoints import EtcdSettings
from service.environment import parse_boolean, parse_nonblank, parse_port, parse_url, variable, whole_number

# Bytes of a member's database that may be in use before new keys and counters are rejected. This is far below etcd's
# default quota, because all members hold the same data, and so would become full within seconds of each other.
_DEFAULT_ROOM = 128 * 1024**2


@dataclass(frozen=True, kw_only=True)
class Settings(EtcdSettings):
    """The settings of a replica. It uses its `identity` for TLS on all connections except those from clients."""

    node: str = variable("MY_NODE_NAME", parse_nonblank, "the name of the node that the pod runs on")
    namespace: str = variable("MY_POD_NAMESPACE", parse_nonblank, "the namespace of the pod")
    listen_ip: str = variable("LISTEN_IP", str, "the IP address to listen on (default: all addresses)", "")
    listen_fd: int = variable(
        "LISTEN_FD",
        whole_number(),
        "the file descriptor of an inherited socket to serve on, in place of PORT (default: none)",
        "0",
    )
    log_folder: str = variable(
        "LOG_FOLDER",
        str,
        "without Kubernetes, the folder with the members' logs, to which /status then refers (default: none)",
        "",
    )
    peer_port: int = variable(
        "PEER_PORT", parse_port, "the TCP port that receives batches from other replicas (default: 8081)", "8081"
    )
    clients: str = variable(
        "COUNTER_CLIENTS",
        str,
        "the clients, as JSON in the same format as the config key `clients` (default: no token is needed)",
        "",
    )
    loopback_port: int = variable(
        "LOOPBACK_PORT",
        whole_number(0, 65535),
        "a TCP port on 127.0.0.1 that serves /status, /fetch, /raise and /hold without a token (default: none)",
        "0",
    )
    controller_status_url: str = variable(
        "CONTROLLER_STATUS_URL",
        parse_url,
        "the controller's status URL, like http://etcd-controller:8082 (default: none)",
        "",
    )
    backup_status_url: str = variable(
        "BACKUP_STATUS_URL",
        parse_url,
        "the backup service's status URL, like http://etcd-backup:8082 (default: no backup service)",
        "",
    )
    max_database_bytes: int = variable(
        "DATABASE_ROOM",
        whole_number(1),
        f"reject new keys and counters when etcd's database uses more than this many bytes (default: {_DEFAULT_ROOM})",
        str(_DEFAULT_ROOM),
    )
    max_counters: int = variable(
        "MAX_COUNTERS", whole_number(1), "reject new counters when there are this many (default: 1000000)", "1000000"
    )
    key_retention: int = variable(
        "KEY_RETENTION", whole_number(1), "seconds for which an Idempotency-Key is remembered (default: 86400)", "86400"
    )
    requires_key: bool = variable(
        "REQUIRE_IDEMPOTENCY_KEY",
        parse_boolean,
        "true to reject increments without an Idempotency-Key, or false (default: false)",
        "false",
    )
    holds_after_loss: bool = variable(
        "HOLD_AFTER_LOSS",
        parse_boolean,
        "false to keep counting in a count epoch that no operator has accepted, or true (default: true)",
        "true",
    )
    is_rehearsal: bool = variable(
        "OFFSITE_READ_ONLY", parse_boolean, "true in a rehearsal, which stays on hold, or false (default)", "false"
    )
