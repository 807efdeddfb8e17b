"""The config keys, each with its validation rule and other properties.

This module must not import Pulumi, which would delay every `make` command by a second.
"""

from dataclasses import dataclass, replace

from ha_counter.config import bucket
from ha_counter.config.clients import client_problems
from ha_counter.config.node_filter import parse_labels, parse_tolerations
from ha_counter.config.rules import (
    HOST,
    LABEL,
    REGISTRY,
    Rule,
    are_networks,
    cores,
    duration,
    matching,
    one_of,
    parse_annotations,
    parsed_by,
    size,
    whole_number,
)
from ha_counter.config.settings import MAX_MEMBERS

# The minimum volume size. A member needs its quota twice, and 192 MB for the Raft log, however little etcd stores.
MIN_STORAGE = "512Mi"


@dataclass(frozen=True)
class Key:
    """The properties of a setting.

    Attributes:
        rule: The rule for valid values.
        is_secret: Whether the value must stay out of messages and command lines.
        fixed_because: Why the value can't change while the stack is deployed, or "" if it can.
        is_structural: Whether the value decides which resources or pods exist, and so can't be an Output.
        is_inspected: Whether the preflight checks read the value. They don't wait for Outputs in other settings, such
            as image references.
        only_with: Another config key, and the value that it must have for this setting to take effect.
    """

    rule: Rule
    is_secret: bool = False
    fixed_because: str = ""
    is_structural: bool = False
    is_inspected: bool = False
    only_with: tuple[str, str] = ("", "")


_WORKLOADS = ("counter", "etcd", "controller", "backup", "nfs")

# The messages name MIN_STORAGE, but the rule accepts any size, because live stacks may have smaller volumes.
# `volume_size_problems` enforces the minimum for new stacks.
_VOLUME_SIZE = replace(size(MIN_STORAGE), accepts=size("1").accepts)
_STORAGE_CLASS = matching('the name of a StorageClass, or "" for the cluster\'s default', f"|{HOST}")

_MEMBERS_VOLUMES = "Kubernetes does not change the class of a volume"
_SNAPSHOT_VOLUME = "the snapshot volume is created only once"

KEYS = {
    "context": Key(
        matching("the name of one of the kubeconfig's contexts", r"\S*"),
        fixed_because="a stack stays in its cluster",
        is_inspected=True,
    ),
    # Relative paths are rejected, because the program runs in infra/, and not in the user's working directory.
    "kubeconfig": Key(
        matching(
            """an absolute path, the file's content, or "" for the one that kubectl would use""",
            r"(?s)|~?/.+|\{.*|.*\n.*",
        ),
        is_inspected=True,
    ),
    # Four characters shorter than Kubernetes allows, because the NFS server's namespace appends "-nfs" to this name.
    "namespace": Key(
        matching("up to 59 of a-z, 0-9 and inner hyphens", rf"(?=.{{1,59}}$){LABEL}"),
        fixed_because="in another namespace the count would restart",
        is_inspected=True,
    ),
    "createNamespace": Key(one_of("true", "false"), is_structural=True, is_inspected=True),
    "spread": Key(one_of("preferred", "required", "zones"), is_inspected=True),
    "nodeSelector": Key(
        parsed_by(parse_labels, 'labels like "pool=db,disk=ssd", each with one value, or "" for all nodes'),
        is_inspected=True,
    ),
    "tolerations": Key(
        parsed_by(
            parse_tolerations,
            'taints like "dedicated=db:NoSchedule,spot:NoExecute", with effect NoSchedule, PreferNoSchedule or '
            "NoExecute",
        ),
        is_inspected=True,
    ),
    "priorityClassName": Key(
        matching('the name of a PriorityClass, or "" for the cluster\'s default', f"|{HOST}"), is_inspected=True
    ),
    "nodeNetworks": Key(
        Rule('networks like "10.0.0.0/24,10.0.1.0/24", or "" for none', are_networks), is_inspected=True
    ),
    "monitoring": Key(one_of("none", "annotations", "operator"), is_structural=True),
    "imageDelivery": Key(one_of("push", "load", "existing"), is_structural=True, is_inspected=True),
    "registry": Key(
        matching(
            "a registry's host, with a dot or a port unless it is localhost, and a path if it has one, like "
            "localhost:5000 or docker.io/NAME",
            f"|{REGISTRY}",
        )
    ),
    "registryUser": Key(matching("the name of an account", r"[^\s:]*")),
    "registryPassword": Key(Rule("the account's password", lambda _: True), is_secret=True),
    "platform": Key(
        matching('an operating system and an architecture like "linux/arm64", or ""', r"|linux/[a-z0-9]+(/v\d+)?"),
        is_inspected=True,
    ),
    **{
        f"{workload}Image": Key(
            matching("an image's reference like docker.io/NAME/counter:1.0", r"|[a-z0-9]\S*"),
            only_with=("imageDelivery", "existing"),
        )
        for workload in _WORKLOADS
    },
    # `client_problems` describes invalid values itself, without quoting tokens.
    "clients": Key(Rule("a map of clients", lambda text: not any(client_problems(text)))),
    "serviceType": Key(one_of("NodePort", "ClusterIP", "LoadBalancer")),
    "serviceAnnotations": Key(
        parsed_by(
            parse_annotations, 'a map of annotations with a single value each, like {"example.com/internal": "true"}'
        )
    ),
    "nodePort": Key(whole_number(30000, 32767)),
    "counterReplicas": Key(whole_number(1), is_structural=True),
    "keyRetention": Key(duration("1h")),
    "requireIdempotencyKey": Key(one_of("true", "false")),
    "hold": Key(one_of("auto", "strict", "never")),
    # An even number of members survives no more losses than one member fewer would.
    "etcdMembers": Key(one_of(*map(str, range(1, MAX_MEMBERS + 1, 2))), is_structural=True, is_inspected=True),
    "etcdTls": Key(
        one_of("true", "false"),
        fixed_because="the members' URLs depend on it; to enable TLS, see docs/security.md#moving-a-stack-to-tls",
        is_structural=True,
    ),
    "etcdAuthorities": Key(
        matching(
            'a whole number like "1", or two like "1,2"', r"(?P<signs>[1-9]\d{0,8})(,(?!(?P=signs)$)[1-9]\d{0,8})?"
        ),
        is_structural=True,
    ),
    "etcdStorage": Key(_VOLUME_SIZE),
    "etcdStorageClass": Key(_STORAGE_CLASS, fixed_because=_MEMBERS_VOLUMES, is_inspected=True),
    "snapshotVolume": Key(one_of("server", "export", "claim", "none"), is_structural=True, is_inspected=True),
    "snapshotStorage": Key(_VOLUME_SIZE),
    "snapshotStorageClass": Key(_STORAGE_CLASS, fixed_because=_SNAPSHOT_VOLUME, is_inspected=True),
    "snapshotExport": Key(
        matching("HOST:/PATH, like nas.example.com:/snapshots", rf"|({HOST}|\[[0-9a-f:.]+\]):/(?!/)[^\s:]*"),
        only_with=("snapshotVolume", "export"),
    ),
    "snapshotClaim": Key(
        matching('the name of a PersistentVolumeClaim in the namespace, or ""', f"|{HOST}"),
        is_inspected=True,
        only_with=("snapshotVolume", "claim"),
    ),
    "snapshotInterval": Key(duration("1s", "1d")),
    "offsiteUrl": Key(
        matching(
            "s3://BUCKET or s3://BUCKET/PREFIX, like s3://numbers/prod, if any `offsite` setting is set. The server's "
            "address belongs in offsiteEndpoint",
            r"|s3://[A-Za-z0-9][\w.-]*(/(?!\.\.?(/|$))[\w.=-]+)*",
        )
    ),
    "offsiteEndpoint": Key(
        parsed_by(
            bucket.parse_endpoint,
            "the URL at which pods reach the bucket's server, without a path or credentials, like "
            'https://s3.example.com or http://10.0.0.7:3900, or "" for Amazon S3',
        )
    ),
    "offsiteRegion": Key(matching('a region like "eu-central-1", or "" for us-east-1', r"[\w-]*")),
    "offsiteAuthority": Key(
        parsed_by(
            bucket.check_authority,
            'the certificate of the server\'s CA as PEM, without a private key, or "". To set it from a file, '
            "run `pulumi config set offsiteAuthority < FILE`, or pass the file's content to HaCounter",
        )
    ),
    "offsiteEncryption": Key(
        matching(
            "AES256, aws:kms, a KMS key's ARN like arn:aws:kms:REGION:ACCOUNT:key/ID, or \"\" for the bucket's default",
            r"|AES256|aws:kms|arn:aws[a-z-]*:kms:[a-z0-9-]+:[0-9]{12}:key/[\w-]+",
        )
    ),
    "offsiteAccessKeyId": Key(
        matching(
            "the ID of an access key for the bucket. On EKS, offsiteServiceAccount can replace the key", r"[!-~]*"
        ),
        is_secret=True,
    ),
    "offsiteSecretAccessKey": Key(matching("the secret of that access key, without spaces", r"[!-~]*"), is_secret=True),
    "offsiteServiceAccount": Key(
        matching('the name of a ServiceAccount in the namespace, or "" with an access key', f"|{HOST}"),
        is_inspected=True,
    ),
    "offsiteFormerOwner": Key(
        matching('PROJECT/STACK, like "ha-counter/prod", or ""', r"|[\w.-]+/[\w.-]+"),
        only_with=("offsiteReadOnly", "false"),
    ),
    "offsiteReadOnly": Key(one_of("true", "false")),
    # The minimums come from the controller, whose startup is the most expensive. It needs 1.1 s of CPU time within
    # 60 s, and more than 64Mi of memory.
    **{f"{workload}CpuRequest": Key(cores("1m")) for workload in _WORKLOADS},
    **{f"{workload}CpuLimit": Key(cores("50m")) for workload in _WORKLOADS},
    **{f"{workload}MemoryRequest": Key(size("1Mi")) for workload in _WORKLOADS},
    **{f"{workload}MemoryLimit": Key(size("96Mi")) for workload in _WORKLOADS},
    **{
        f"{workload}LogLevel": Key(one_of("debug", "info", "warning", "error"))
        for workload in ("counter", "controller", "backup")
    },
}

SECRET_KEYS = {name for name, key in KEYS.items() if key.is_secret}


def clean(key: str, text: str) -> str:
    """Return a value in its standard spelling: "5Gi" for "5 GiB", and "ClusterIP" for "clusterip"."""
    text = bucket.clean(key, text) if key.startswith("offsite") else text
    return KEYS[key].rule.clean(text) if key in KEYS else text
