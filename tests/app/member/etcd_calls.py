"""Patterns for the arguments that the fake etcd, etcdctl and etcdutl programs accept."""

_ETCD_FLAGS = (
    "name|initial-(cluster|cluster-token|cluster-state|advertise-peer-urls)|(listen|advertise)-(client|peer)-urls|"
    "max-txn-ops|max-request-bytes|quota-backend-bytes|log-level"
)
ETCD = [rf"--data-dir=\S+( --({_ETCD_FLAGS})=\S+)+"]
ETCDCTL = [r"--endpoints=127\.0\.0\.1:[0-9]+ auth disable"]
ETCDUTL_STATUS = r"snapshot status \S+ --write-out=json"
_RESTORE_FLAGS = "data-dir|name|initial-(cluster|cluster-token|advertise-peer-urls)|skip-hash-check|bump-revision"
ETCDUTL_RESTORE = rf"snapshot restore \S+( --({_RESTORE_FLAGS}|mark-compacted)(=\S+)?)+"
