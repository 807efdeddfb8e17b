"""The command lines of etcd and etcdutl.

A healthy member logs these warnings, all of which are harmless:

- "simple token is not cryptographically signed": etcd issues tokens only for passwords, and our users have none.
- "found invalid file under data directory": etcd ignores our files `marker` and `joining`, which have to move with
  the data.
- "remotes server has mismatching etcd version", every five seconds on the leader: the controller keeps etcd in its
  downgrade mode, so that an upgrade can be rolled back. "failed to cancel downgrade" means that the mode was off.
- "failed to apply request" for a role or user: the controller creates them without checking whether they exist.
- "apply request took too long", and other slow operations: the alert IncrementsSlow fires if clients are affected.
- Unreachable peers and failed health checks, but only while a member starts or stops.
"""

import os
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from member.addresses import CLIENT_HTTP_PORT, CLIENT_PORT, MAX_MEMBERS, METRICS_PORT, PEER_PORT, member_name, url_of
from member.settings import MemberSettings
from service.tls import CONTROLLER_ROLE, MEMBER_ROLE, Identity, etcd_tls_flags

# Maximum number of operations in one transaction. etcd's default of 128 is too low to commit the increments of all
# replicas at once, so some increments, and their clients, would have to wait.
MAX_TRANSACTION_OPERATIONS = 500


@dataclass(frozen=True)
class FirstMember:
    """The only member of a new cluster: its name, its peer URL, and the cluster token."""

    name: str
    url: str
    token: str

    @property
    def options(self) -> list[str]:
        """Return the flags from which etcd and etcdutl derive the IDs of the cluster and the member."""
        return [
            f"--name={self.name}",
            f"--initial-cluster={self.name}={self.url}",
            f"--initial-advertise-peer-urls={self.url}",
            f"--initial-cluster-token={self.token}",
        ]


def for_member(member: MemberSettings, *, existing_cluster: Sequence[int] = ()) -> list[str]:
    """Return the command line for the etcd in a member's pod, starting with the program name.

    If the member joins an existing cluster and gets its data from there, `existing_cluster` has the numbers of all
    members, including this one.
    """
    tls = member.identity is not None
    # Go programs that listen on 0.0.0.0 also accept IPv6 connections: https://pkg.go.dev/net#Listen
    urls = {
        "listen-client": url_of("0.0.0.0", CLIENT_PORT, tls=tls),
        # Nothing uses etcd's HTTP API. But if it shared the client port, gRPC would go through Go's HTTP server, where
        # a watcher that is cut off keeps etcd from stopping. See also https://github.com/etcd-io/etcd/issues/15402
        "listen-client-http": url_of("127.0.0.1", CLIENT_HTTP_PORT, tls=tls),
        "advertise-client": url_of(member.name, CLIENT_PORT, tls=tls),
        "listen-peer": url_of("0.0.0.0", PEER_PORT, tls=tls),
        "initial-advertise-peer": url_of(member.name, PEER_PORT, tls=tls),
        # Probes use a separate port, so that they get a response even when the client port is busy.
        "listen-metrics": url_of("0.0.0.0", METRICS_PORT),
    }
    peer_urls = {
        name: url_of(name, PEER_PORT, tls=tls) for name in map(member_name, existing_cluster or [member.number])
    }
    arguments = [
        *("etcd", *flags(member.name, member.data_dir, urls, peer_urls)),
        f"--initial-cluster-state={'existing' if existing_cluster else 'new'}",
        f"--quota-backend-bytes={member.quota}",
        f"--snapshot-catchup-entries={member.catch_up_entries}",
        f"--compact-hash-check-time={member.hash_check_interval}s",
    ]
    if member.identity is not None:
        arguments += [
            *etcd_tls_flags(member.identity),
            # The gRPC gateway is unused, and it would forward every request with this member's own identity.
            "--enable-grpc-gateway=false",
            "--tls-min-version=TLS1.3",
            *etcd_tls_flags(member.identity, "peer-"),
            # The controller needs the peer port too, to read each member's cluster ID.
            f"--peer-cert-allowed-cn={MEMBER_ROLE},{CONTROLLER_ROLE}",
            # Otherwise a peer's certificate would have to list the connection's source address. That is a pod IP, which
            # is not known when the certificate is issued.
            "--peer-skip-client-san-verification=true",
        ]
    return arguments


def flags(name: str, data_dir: Path, urls: Mapping[str, str], peer_urls: Mapping[str, str]) -> list[str]:
    """Return the flags that every member has. Source: https://etcd.io/docs/v3.6/op-guide/configuration/

    `urls` maps each KIND to the value of the flag `--KIND-urls`. `peer_urls` maps member names to peer URLs. etcd uses
    `peer_urls` only while it has no data.
    """
    return [
        f"--name={name}",
        f"--data-dir={data_dir}",
        *(f"--{kind}-urls={url}" for kind, url in urls.items()),
        f"--initial-cluster={','.join(f'{member}={url}' for member, url in peer_urls.items())}",
        # After each compaction, the leader compares the hashes of all members' data, and raises a CORRUPT alarm for
        # members that differ from the majority. InitialCorruptCheck stays off, because it would stop a starting member
        # even if the other members are the corrupt ones. Source: server/etcdserver/corrupt.go of etcd 3.6.
        "--feature-gates=CompactHashCheck=true",
        # Every five minutes, etcd compacts the revisions that are older than five minutes. By then, all watches have
        # passed them.
        "--auto-compaction-mode=periodic",
        "--auto-compaction-retention=5m",
        # A compaction reads all keys, and sleeps for 10 ms after each batch, by default of 1,000. If it outlasts the
        # five minutes, the next one stores no hash, so the corruption check would stop.
        "--compaction-batch-limit=10000",
        # Keep only the Raft log segments that etcd needs to start. By default it keeps five, which with the next one
        # take 384 MB, and leave no space to defragment the database on a small volume.
        "--max-wals=1",
        # After a voter has been added, etcd refuses to add members for five seconds. So the controller adds all new
        # members as learners before it promotes any of them.
        f"--max-learners={MAX_MEMBERS}",
        f"--max-txn-ops={MAX_TRANSACTION_OPERATIONS}",
        # etcd defragments its database when it starts, if that frees at least 64 MB.
        "--bootstrap-defrag-threshold-megabytes=64",
    ]


def environment_without_log_settings() -> dict[str, str]:
    """Return the environment for an etcd whose log we read. A platform may inject variables such as ETCD_LOG_LEVEL."""
    return {name: value for name, value in os.environ.items() if not (name.startswith("ETCD_") and "_LOG" in name)}


def restore(database: Path, data_dir: Path, first_member: FirstMember, revision_bump: int) -> list[str]:
    """Return the command that creates a data dir from a snapshot, or from a member's database.

    `revision_bump` is added to the revision. Source: https://etcd.io/docs/v3.6/op-guide/recovery/
    """
    return [
        *("etcdutl", "snapshot", "restore", str(database), f"--data-dir={data_dir}", *first_member.options),
        # A member's database has no checksum at its end. Snapshots were verified when they were taken and downloaded.
        "--skip-hash-check",
        # Without --mark-compacted, a watch from before the restore would wait forever for revisions that it has missed.
        *([f"--bump-revision={revision_bump}", "--mark-compacted"] if revision_bump else []),
    ]


def standalone(data_dir: Path, first_member: FirstMember, port: int, identity: Identity | None) -> list[str]:
    """Return the command line for an etcd that listens only on localhost.

    With an identity, this etcd uses TLS. The restored data may have authentication enabled, and disabling it requires a
    client certificate.
    """
    url = url_of("127.0.0.1", port, tls=identity is not None)
    return [
        *("etcd", f"--data-dir={data_dir}", *first_member.options),
        *(f"--listen-client-urls={url}", f"--advertise-client-urls={url}", "--listen-peer-urls=http://127.0.0.1:0"),
        # Large enough for any journal, and for the largest database that etcd recommends.
        *("--max-txn-ops=10000", "--max-request-bytes=100000000", f"--quota-backend-bytes={8 << 30}"),
        "--log-level=panic",  # etcd logs even a normal shutdown as an error
        *(etcd_tls_flags(identity) if identity is not None else []),
    ]
