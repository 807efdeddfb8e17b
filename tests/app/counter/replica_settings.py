"""The settings of a local test replica, which uses any free port as its peer port."""

from counter.settings import Settings

SETTINGS = Settings(
    etcd_endpoints=(), pod="pod-1", node="node-1", namespace="a", pod_ip="127.0.0.1", listen_ip="127.0.0.1", peer_port=0
)
