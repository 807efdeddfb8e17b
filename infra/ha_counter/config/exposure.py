"""Warnings about settings that expose the count more widely than the user may expect, and about rehearsals."""

from collections.abc import Iterator

import pulumi

from ha_counter.config.bucket import REHEARSAL_NOTICE
from ha_counter.config.settings import Settings


def warn_about_exposure(settings: Settings) -> None:
    # Collect all warnings before logging any. `resolved` restarts this function whenever it reads an Output, so
    # warnings would otherwise be logged twice.
    for warning in [*exposure_warnings(settings), *([REHEARSAL_NOTICE] if settings["offsite_read_only"] else [])]:
        pulumi.log.warn(warning)


def exposure_warnings(settings: Settings) -> Iterator[str]:
    """Yield a warning for each way to access the count without a token, unless the user evidently intends it."""
    if not settings["clients"]:
        if settings["service_type"] == "LoadBalancer":
            yield "a LoadBalancer is usually public, and everybody who reaches it can count. Set `clients`"
        return
    networks = settings["node_networks"].split(",")
    if settings["snapshot_volume"] == "server" and any(each.endswith("/0") for each in networks):
        yield (
            "every pod reaches the NFS server, and can read and change the snapshots without a token. Remove "
            "`nodeNetworks`, or narrow it to the nodes"
        )
    if not settings["etcd_tls"]:
        yield (
            "`etcdTls` is false, so everybody who reaches etcd or a replica's port 8081 can count without a token. "
            "To enable TLS, see docs/security.md#moving-a-stack-to-tls"
        )
