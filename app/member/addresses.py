"""The members' addresses: host names derived from member numbers, and etcd's ports."""

CLIENT_PORT = 2379
PEER_PORT = 2380
METRICS_PORT = 2381
CLIENT_HTTP_PORT = 2382

# Members are numbered from 0. infra/ha_counter/config/settings.py says why there are never more than this.
MAX_MEMBERS = 7


def member_name(number: int) -> str:
    """Return the etcd member name of the pod etcd-N, which is also the member's host name."""
    return f"etcd{number}"


def url_of(host: str, port: int, *, tls: bool = False) -> str:
    return f"{'https' if tls else 'http'}://{host}:{port}"
