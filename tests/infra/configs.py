"""Configs for tests: the dev stack's, and one for each option that changes the program's resources."""

import json
from collections.abc import Mapping
from functools import cache

from ops import stack_config
from tests.infra.program_run import ProgramRun, run_program

DEV = "dev"

_IMAGES = ("counter", "etcd", "controller", "backup", "nfs")
_DIGEST = "sha256:" + "1" * 64

# Each config's differences from the dev stack. In the dev stack, three members use TLS, pods prefer different zones,
# images are pushed, and snapshots are on the NFS server.
CHANGES: Mapping[str, Mapping[str, str]] = {
    "plain": {"etcdTls": "false"},
    "members-5": {"etcdMembers": "5"},
    "spread-required": {"spread": "required"},
    "spread-zones": {"spread": "zones"},
    "node-pool": {"nodeSelector": "pool=db", "tolerations": "dedicated=db:NoSchedule", "priorityClassName": "high"},
    "node-networks": {"nodeNetworks": "10.0.0.0/24,10.0.1.0/24"},
    "delivery-load": {"imageDelivery": "load", "registry": "", "context": "kind-try"},
    "delivery-existing": {
        "imageDelivery": "existing",
        "registry": "",
        **{f"{image}Image": f"example.com/{image}@{_DIGEST}" for image in _IMAGES},
    },
    "snapshots-export": {"snapshotVolume": "export", "snapshotExport": "nas.example.com:/a/b"},
    "snapshots-claim": {"snapshotVolume": "claim"},
    "snapshots-claim-mine": {"snapshotVolume": "claim", "snapshotClaim": "mine"},
    "one-namespace": {"createNamespace": "false", "snapshotVolume": "claim"},
    "snapshots-none": {"snapshotVolume": "none"},
    "offsite": {
        "offsiteUrl": "s3://numbers/prod",
        "offsiteAccessKeyId": "somebody",
        "offsiteSecretAccessKey": "hunter2",
    },
    "offsite-identity": {"offsiteUrl": "s3://numbers/prod", "offsiteServiceAccount": "bucket-writer"},
    "clients": {"clients": json.dumps({"shop": {"tokens": [_DIGEST], "count": ["orders", "tickets-*"]}})},
    "cluster-ip": {"serviceType": "ClusterIP"},
    "load-balancer": {
        "serviceType": "LoadBalancer",
        "serviceAnnotations": json.dumps({"example.com/internal": True, "example.com/timeout": 60}),
    },
    "monitoring-annotations": {"monitoring": "annotations"},
    "monitoring-operator": {"monitoring": "operator"},
    "registry-login": {"registryUser": "somebody", "registryPassword": "hunter2"},
}

CONFIG_NAMES = (DEV, *CHANGES)


def dev_config() -> dict[str, str]:
    """Return the dev stack's config, without the project's name before the keys.

    The config sets `platform`, so that no cluster is queried for it. It has one CA, even if `make rotate` has changed
    the stack's `etcdAuthorities`.
    """
    config = stack_config.load("dev", {"platform": "linux/amd64", "etcdAuthorities": "1"})
    return {key.partition(":")[2]: value for key, value in config.values.items()}


@cache
def config_run(name: str) -> ProgramRun:
    """Return the result of running the program with a config. The result is cached, so tests must not modify it."""
    return run_program({**dev_config(), **CHANGES.get(name, {})})


FIRST = {
    "fixed-settings": {
        "context": "ha-counter",
        "namespace": "ha-counter",
        "etcdTls": "true",
        "etcdStorage": "1Gi",
        "etcdStorageClass": "",
    },
    "fixed-snapshot-settings": {"snapshotStorage": "5Gi", "snapshotStorageClass": ""},
}
