"""All settings: their types and allowed values. docs/configuration.md has their meaning, Pulumi.yaml their defaults."""

import json
import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from decimal import Decimal
from difflib import get_close_matches
from functools import partial
from ipaddress import ip_network
from typing import TypedDict, cast, get_type_hints

import pulumi
import yaml
from pulumi.runtime.config import CONFIG, get_config_env

from ha_counter.config import bucket
from ha_counter.config.args import HaCounterArgs
from ha_counter.config.clients import Client, client_problems, parse_clients
from ha_counter.config.node_filter import ARCHITECTURE, parse_labels, parse_tolerations
from ha_counter.config.secret_keys import BUCKET_KEYS, SECRET_KEYS
from ha_counter.source import SOURCE

# Each additional member makes a commit slower, and nobody needs to survive the loss of four. Source:
# https://etcd.io/docs/v3.6/faq/#what-is-maximum-cluster-size
MAX_MEMBERS = 7

# The smallest size of a volume. The Raft log grows to 400 MB, whatever etcd stores: with 448Mi, a member's volume was
# full after 110,000 writes.
MIN_STORAGE = "512Mi"


class Settings(TypedDict):
    """All settings, named after the config's keys. In a component, each may be an Output (see `outputs.py`)."""

    context: str
    kubeconfig: str
    namespace: str
    create_namespace: bool
    spread: str
    node_selector: str
    tolerations: str
    priority_class_name: str
    node_networks: str
    monitoring: str
    image_delivery: str
    registry: str
    registry_user: str
    registry_password: str
    platform: str
    counter_image: str
    etcd_image: str
    controller_image: str
    backup_image: str
    nfs_image: str
    clients: dict[str, Client]
    service_type: str
    service_annotations: dict[str, str]
    node_port: int
    counter_replicas: int
    counter_cpu_request: str
    counter_cpu_limit: str
    counter_memory_request: str
    counter_memory_limit: str
    counter_log_level: str
    key_retention: int
    etcd_members: int
    etcd_tls: bool
    etcd_authorities: str
    etcd_storage: str
    etcd_storage_class: str
    etcd_cpu_request: str
    etcd_cpu_limit: str
    etcd_memory_request: str
    etcd_memory_limit: str
    controller_cpu_request: str
    controller_cpu_limit: str
    controller_memory_request: str
    controller_memory_limit: str
    controller_log_level: str
    snapshot_volume: str
    snapshot_storage: str
    snapshot_storage_class: str
    snapshot_export: str
    snapshot_claim: str
    snapshot_interval: int
    offsite_url: str
    offsite_endpoint: str
    offsite_region: str
    offsite_authority: str
    offsite_access_key_id: str
    offsite_secret_access_key: str
    offsite_former_owner: str
    offsite_read_only: bool
    backup_cpu_request: str
    backup_cpu_limit: str
    backup_memory_request: str
    backup_memory_limit: str
    backup_log_level: str
    nfs_cpu_request: str
    nfs_cpu_limit: str
    nfs_memory_request: str
    nfs_memory_limit: str


def from_config(project: str | None = None) -> Settings:
    """Read the stack's config. It must name the context, so that nothing is deployed to the wrong cluster by accident.

    Raises pulumi.RunError as `add_defaults` does.
    """
    config = pulumi.Config(project)
    # Pulumi ignores misspelled keys, and its Config can't list the keys that are set.
    keys = [key.removeprefix(f"{config.name}:") for key in {**get_config_env(), **CONFIG.get()}]
    return _parse({key: config.get(key) for key in keys if ":" not in key}, required=["context"])


def add_defaults(args: HaCounterArgs) -> Settings:
    """Return all settings, with defaults for those that are left out. Raises pulumi.RunError that lists all problems,
    each with the key, its value and what is allowed.

    Outputs stay Outputs (see `outputs.py`). Each is checked by itself, as soon as its value is known.
    """
    return _parse({config_key(name): value for name, value in args.items() if value is not None}, required=[])


def _has_output(value: object) -> bool:
    if isinstance(value, Mapping | list | tuple):
        return any(map(_has_output, value.values() if isinstance(value, Mapping) else value))
    return isinstance(value, pulumi.Output)


def needed_images(snapshot_volume: str) -> list[str]:
    """Return the images that the workloads need, by their targets in the Dockerfile."""
    backup = {"none": [], "server": ["backup", "nfs"]}.get(snapshot_volume, ["backup"])
    return ["counter", "etcd", "controller", *backup]


def _parse(given: Mapping[str, object], required: Sequence[str]) -> Settings:
    schema = yaml.safe_load((SOURCE / "Pulumi.yaml").read_text(encoding="utf-8"))["config"]
    texts = {key: entry["default"] for key, entry in schema.items()}
    texts |= {key: _setting_text(key, value) for key, value in given.items() if not _has_output(value)}
    outputs = {key: value for key, value in given.items() if _has_output(value)}
    invalid = {key: _problems(key, texts.get(key, "")) for key in texts | outputs}
    valid = {key: text for key, text in texts.items() if not invalid[key] and key not in outputs}
    required = [*required, *_required_keys(valid), *_required_bucket_keys(texts, outputs)]
    if problems := [
        *(f"{key} is an Output: {_MUST_BE_PLAIN}" for key in outputs if key in _STRUCTURAL),
        *(problem for problems_of_key in invalid.values() for problem in problems_of_key),
        *_missing(valid, required),
        *_ignored(valid),
        *_bucket_without_backup(valid, required),
        *_rehearsal_on_export(valid),
        *_nfs_without_namespace(valid),
        *_too_large(valid),
        *_unschedulable(valid),
    ]:
        raise _settings_error(problems)
    settings: dict[str, object] = {}
    for name, type_ in get_type_hints(Settings).items():
        key, parse = config_key(name), _PARSERS.get(type_, str)
        if key in outputs:
            parse_output = partial(_parse_output, key, parse, required, valid)
            settings[name] = pulumi.Output.from_input(outputs[key]).apply(parse_output)
        else:
            settings[name] = parse(texts[key])
    return cast(Settings, settings)


def _parse_output(
    key: str, parse: Callable[[str], object], required: Sequence[str], plain_texts: Mapping[str, str], value: object
) -> object:
    """Return the setting that an Output's value stands for. Raises pulumi.RunError, which quotes no secret."""
    text = _setting_text(key, value)
    if problems := [*_problems(key, text), *_missing({key: text}, required)]:
        if key != "clients":  # their problems never quote a token
            problems = [f"{key} is an Output with an invalid value: it must be {_rule(key).allowed}"]
        raise _settings_error(problems)
    if problems := [*_rehearsal_on_export({**plain_texts, key: text})]:
        raise _settings_error(problems)
    return parse(text)


def _setting_text(key: str, value: object) -> str:
    return bucket.clean(key, as_text(value)) if key.startswith("offsite") else as_text(value)


def as_text(value: object) -> str:
    """Return a value as the config would have it. Programs in other languages pass 3 as 3.0."""
    if isinstance(value, bool):
        return str(value).lower()
    if isinstance(value, Mapping):
        return json.dumps(dict(value))
    return str(int(value) if isinstance(value, float) and value.is_integer() else value)


def volume_size_problems(texts: Mapping[str, str]) -> Iterator[str]:
    """Yield a problem for each volume below the minimum size. Stacks of earlier releases may have such volumes, and
    can't change them.
    """
    for key, text in texts.items():
        if key.endswith("Storage") and parse_quantity(text) < parse_quantity(MIN_STORAGE):
            yield f"{key} is {text!r}: it must be {_rule(key).allowed}"


def _settings_error(problems: Sequence[str]) -> pulumi.RunError:
    return pulumi.RunError("\n  ".join(["These settings can't be used:", *problems]))


def config_key(name: str) -> str:
    """Return a setting's key in the config: `etcdMembers` for `etcd_members`."""
    return re.sub("_(.)", lambda match: match[1].upper(), name)


def _problems(key: str, text: str) -> list[str]:
    """Return a sentence for each reason why a setting is invalid, whatever the other settings are."""
    if key not in _KEYS:
        nearest = " and ".join(get_close_matches(key, _KEYS, n=2, cutoff=0))
        return [f"{key} is not a setting; the nearest are {nearest}, and Pulumi.yaml lists all"]
    if key == "clients":
        return [*client_problems(text)]
    rule = _rule(key)
    # People also write keys into a bucket's URL, before an @ or after a ?, and mix up the files of an authority.
    may_be_secret = key in SECRET_KEYS or (key.startswith("offsite") and re.search("[@?]|-----BEGIN", text))
    return (
        []
        if rule.accepts(text)
        else [f"{key} is {'invalid' if may_be_secret else repr(text)}: it must be {rule.allowed}"]
    )


def _missing(texts: Mapping[str, str], required: Iterable[str]) -> Iterator[str]:
    missing = (key for key in dict.fromkeys(required) if texts.get(key) == "")
    return (f"{key} is not set: it must be {_rule(key).allowed}" for key in missing)


def _required_keys(texts: Mapping[str, str]) -> Iterator[str]:
    match texts.get("imageDelivery"):
        case "push":
            yield "registry"
        case "load":
            yield "context"
        case "existing":
            yield from (f"{image}Image" for image in needed_images(texts.get("snapshotVolume", "none")))
    if texts.get("snapshotVolume") == "export":
        yield "snapshotExport"
    if texts.get("registryUser") or texts.get("registryPassword"):
        yield from ("registry", "registryUser", "registryPassword")


def _required_bucket_keys(texts: Mapping[str, str], outputs: Iterable[str]) -> Sequence[str]:
    """Return the keys that a bucket needs, if any of its settings is given.

    Without access keys, backup's S3 client would ask the node's metadata service for the node's own.
    """
    given = [*outputs, *(key for key, text in texts.items() if text not in ("", "false") and key in _KEYS)]
    return ("offsiteUrl", *BUCKET_KEYS) if any(key.startswith("offsite") for key in given) else ()


def _bucket_without_backup(texts: Mapping[str, str], required: Sequence[str]) -> Iterator[str]:
    if "offsiteUrl" in required and texts.get("snapshotVolume") == "none":
        yield "snapshotVolume is 'none': it must be server or export or claim, since the bucket gets copies from it"


def _rehearsal_on_export(texts: Mapping[str, str]) -> Iterator[str]:
    """Yield a problem if a rehearsal may share production's volume, where its snapshots would pass for newer data."""
    if (texts.get("offsiteReadOnly"), texts.get("snapshotVolume")) == ("true", "export"):
        yield (
            "snapshotVolume is 'export': it must be claim or server, since offsiteReadOnly is 'true', and a rehearsal "
            "must not write to production's volume. Set it to claim, and remove snapshotExport"
        )


def _nfs_without_namespace(texts: Mapping[str, str]) -> Iterator[str]:
    if texts.get("createNamespace") == "false" and (volume := texts.get("snapshotVolume")) in ("server", "export"):
        yield (
            f"snapshotVolume is {volume!r}: it must be claim or none, since createNamespace is 'false', and NFS needs "
            "a PersistentVolume, which is cluster-scoped"
        )


def _ignored(texts: Mapping[str, str]) -> Iterator[str]:
    """Yield a problem for each value that would be ignored because of another setting."""
    for key, text in texts.items():
        other, choice = _ONLY_WITH.get(key, ("", ""))
        if text and texts.get(other, choice) != choice:
            yield f"{key} is {text!r}: it must be empty, since {other} is {texts[other]!r}"


def _too_large(texts: Mapping[str, str]) -> Iterator[str]:
    """Yield a problem for each request above its limit, which Kubernetes would reject."""
    for key, text in texts.items():
        limit = key.removesuffix("Request") + "Limit"
        if key.endswith("Request") and limit in texts and parse_quantity(text) > parse_quantity(texts[limit]):
            yield f"{key} is {text!r}: it must be at most {limit}, which is {texts[limit]!r}"


def _unschedulable(texts: Mapping[str, str]) -> Iterator[str]:
    """Yield a problem for each pair of settings that no node of any cluster can satisfy."""
    if (texts.get("spread"), texts.get("etcdMembers")) == ("zones", "1"):
        yield "spread is 'zones': it must be preferred or required, since a single member's zone always has the quorum"
    selected = parse_labels(texts.get("nodeSelector", "")).get(ARCHITECTURE)
    if selected and texts.get("platform") and texts["platform"].split("/")[1] not in (selected, "any"):
        yield f"platform is {texts['platform']!r}: it must be 'linux/{selected}', since nodeSelector selects such nodes"


_KEYS = {*map(config_key, Settings.__annotations__)}

# The settings that can't be Outputs.
_STRUCTURAL = (
    "createNamespace",
    "monitoring",
    "imageDelivery",
    "snapshotVolume",
    "etcdTls",
    "etcdAuthorities",
    "etcdMembers",
    "counterReplicas",
)
_MUST_BE_PLAIN = "it decides which resources or pods exist, so it must be a plain value, as `config.require` returns it"

_ONLY_WITH = {
    **{f"{image}Image": ("imageDelivery", "existing") for image in ("counter", "etcd", "controller", "backup", "nfs")},
    "snapshotExport": ("snapshotVolume", "export"),
    "snapshotClaim": ("snapshotVolume", "claim"),
    "offsiteFormerOwner": ("offsiteReadOnly", "false"),
}


@dataclass(frozen=True)
class _Rule:
    """The allowed values of a setting: in words that end the sentence "it must be ...", and as a test."""

    allowed: str
    accepts: Callable[[str], object]


def _text(allowed: str, pattern: str) -> _Rule:
    return _Rule(allowed, re.compile(pattern, re.ASCII).fullmatch)


def _one_of(*choices: str) -> _Rule:
    return _Rule(" or ".join(choices), lambda text: text in choices)


def _number(minimum: int, maximum: int = 10**9) -> _Rule:
    range_text = f"from {minimum} to {maximum}" if maximum < 10**9 else f"of at least {minimum}"
    return _Rule(
        f"a whole number {range_text}",
        lambda text: re.fullmatch("[0-9]{1,9}", text) and minimum <= int(text) <= maximum,
    )


def _parsed_by(parse: Callable[[str], object], allowed: str) -> _Rule:
    def accepts(text: str) -> bool:
        try:
            parse(text)
        except ValueError:
            return False
        return True

    return _Rule(allowed, accepts)


def _quantity(unit: str, minimum: str) -> _Rule:
    def accepts(text: str) -> bool:
        try:
            return parse_quantity(text) >= parse_quantity(minimum)
        except ValueError:
            return False

    return _Rule(f"a number of {unit} like {minimum!r}, or more", accepts)


_UNITS = {
    "": Decimal(1),
    "m": Decimal(1) / 1000,
    **{unit: Decimal(1000) ** power for power, unit in enumerate("kMGTPE", start=1)},
    **{f"{unit}i": Decimal(1024) ** power for power, unit in enumerate("KMGTPE", start=1)},
}


def parse_quantity(quantity: str) -> Decimal:
    """Read a Kubernetes quantity: "500m" is 0.5, "1Ki" is 1024. Raises ValueError if it is invalid."""
    match = re.fullmatch(r"([0-9]+(?:\.[0-9]+)?)([A-Za-z]*)", quantity)
    if match is None or match[2] not in _UNITS:
        raise ValueError(f"{quantity!r} is not a quantity")
    return Decimal(match[1]) * _UNITS[match[2]]


def _parse_annotations(text: str) -> dict[str, str]:
    """Read annotations from JSON, where Pulumi has made `true` and `60` a boolean and a number. Raises ValueError."""
    annotations = json.loads(text or "{}")
    if not isinstance(annotations, dict) or not all(
        re.fullmatch(rf"({_HOST}/)?[A-Za-z0-9]([\w.-]{{0,61}}[A-Za-z0-9])?", key, re.ASCII)
        and isinstance(value, str | int | float)
        for key, value in annotations.items()
    ):
        raise ValueError(f"{text!r} is not a map of annotations")
    return {key: as_text(value) for key, value in annotations.items()}


_PARSERS: Mapping[type, Callable[[str], object]] = {
    int: int,
    bool: lambda text: text == "true",
    dict[str, str]: _parse_annotations,
    dict[str, Client]: parse_clients,
}


def _are_networks(text: str) -> bool:
    try:
        # Python also takes a mere address, or a mask like 255.255.255.0; Kubernetes doesn't.
        return all(ip_network(each) and each.partition("/")[2].isdigit() for each in text.split(",")) if text else True
    except ValueError:
        return False


_LABEL = "[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?"
_HOST = rf"{_LABEL}(\.{_LABEL})*"
# A first part without a dot or a port might be a user of Docker Hub: pulumi-docker refuses it, unless it is localhost.
_REGISTRY = rf"(localhost|{_LABEL}(\.{_LABEL})+|{_LABEL}(?=:))(:[0-9]+)?(/[a-z0-9._-]+)*"

_NO_IDENTITIES = "Workload identities are not supported"

# The rules for all settings whose keys end like this.
_RULES_BY_ENDING = {
    # The controller needs most to start: 1.1 s of processor time within 60 s, and more than 64Mi.
    "CpuRequest": _quantity("cores", "1m"),
    "CpuLimit": _quantity("cores", "50m"),
    "MemoryRequest": _quantity("bytes", "1Mi"),
    "MemoryLimit": _quantity("bytes", "96Mi"),
    # Live stacks may have less than MIN_STORAGE. New ones get a separate check.
    "Storage": replace(_quantity("bytes", "1"), allowed=_quantity("bytes", MIN_STORAGE).allowed),
    "StorageClass": _text('the name of a StorageClass, or "" for the cluster\'s default', f"|{_HOST}"),
    "LogLevel": _one_of("debug", "info", "warning", "error"),
    "Image": _text("an image's reference like docker.io/NAME/counter:1.0", r"|[a-z0-9]\S*"),
}

_RULES = {
    "context": _text("the name of one of the kubeconfig's contexts", r"\S*"),
    # The program runs in infra/, so a relative path would mean another file than it seems to.
    "kubeconfig": _text(
        """an absolute path, the file's content, or "" for the one that kubectl would take""", r"(?s)|~?/.+|\{.*|.*\n.*"
    ),
    # Four characters shorter than Kubernetes allows: the NFS server's namespace is called the same plus "-nfs".
    "namespace": _text("up to 59 of a-z, 0-9 and inner hyphens", rf"(?=.{{1,59}}$){_LABEL}"),
    "createNamespace": _one_of("true", "false"),
    "spread": _one_of("preferred", "required", "zones"),
    "nodeSelector": _parsed_by(
        parse_labels, 'labels like "pool=db,disk=ssd", each with one value, or "" for all nodes'
    ),
    "tolerations": _parsed_by(
        parse_tolerations,
        'taints like "dedicated=db:NoSchedule,spot:NoExecute", with effect NoSchedule, PreferNoSchedule or NoExecute',
    ),
    "priorityClassName": _text('the name of a PriorityClass, or "" for the cluster\'s default', f"|{_HOST}"),
    "nodeNetworks": _Rule('networks like "10.0.0.0/24,10.0.1.0/24", or "" for all', _are_networks),
    "monitoring": _one_of("none", "annotations", "operator"),
    "imageDelivery": _one_of("push", "load", "existing"),
    "registry": _text(
        "a registry's host, with a dot or a port unless it is localhost, and a path if it has one, like localhost:5000 "
        "or docker.io/NAME",
        f"|{_REGISTRY}",
    ),
    "registryUser": _text("the name of an account", r"[^\s:]*"),
    "registryPassword": _Rule("the account's password", lambda _: True),
    "platform": _text('an operating system and an architecture like "linux/arm64", or ""', r"|linux/[a-z0-9]+(/v\d+)?"),
    "serviceType": _one_of("NodePort", "ClusterIP", "LoadBalancer"),
    "serviceAnnotations": _parsed_by(
        _parse_annotations, 'a map of annotations with a single value each, like {"example.com/internal": "true"}'
    ),
    "nodePort": _number(30000, 32767),
    "counterReplicas": _number(1),
    "keyRetention": _number(3600),
    # An even number of members survives no more losses than one member fewer would.
    "etcdMembers": _one_of(*map(str, range(1, MAX_MEMBERS + 1, 2))),
    "etcdTls": _one_of("true", "false"),
    "etcdAuthorities": _text(
        'a whole number like "1", or two like "1,2"', r"(?P<signs>[1-9]\d{0,8})(,(?!(?P=signs)$)[1-9]\d{0,8})?"
    ),
    "snapshotVolume": _one_of("server", "export", "claim", "none"),
    "snapshotExport": _text(
        "HOST:/PATH, like nas.example.com:/snapshots", rf"|({_HOST}|\[[0-9a-f:.]+\]):/(?!/)[^\s:]*"
    ),
    "snapshotClaim": _text('the name of a PersistentVolumeClaim in the namespace, or ""', f"|{_HOST}"),
    "snapshotInterval": _number(1, 86400),
    "offsiteUrl": _text(
        "s3://BUCKET or s3://BUCKET/PREFIX, like s3://numbers/prod, if any `offsite` setting is set. The server's "
        "address belongs in offsiteEndpoint",
        r"|s3://[A-Za-z0-9][\w.-]*(/(?!\.\.?(/|$))[\w.=-]+)*",
    ),
    "offsiteEndpoint": _parsed_by(
        bucket.parse_endpoint,
        "the URL at which pods reach the bucket's server, without a path or keys, like https://s3.example.com or "
        'http://10.0.0.7:3900, or "" for Amazon S3',
    ),
    "offsiteRegion": _text('a region like "eu-central-1", or "" for us-east-1', r"[\w-]*"),
    "offsiteAuthority": _parsed_by(
        bucket.check_authority,
        'the certificate of the server\'s authority as PEM, without a private key, or "". To set it from a file, type '
        "`pulumi config set offsiteAuthority < FILE`",
    ),
    "offsiteAccessKeyId": _text(f"the ID of an access key for the bucket. {_NO_IDENTITIES}", r"[!-~]*"),
    "offsiteSecretAccessKey": _text(f"the secret of that access key, without spaces. {_NO_IDENTITIES}", r"[!-~]*"),
    "offsiteFormerOwner": _text('PROJECT/STACK, like "ha-counter/prod", or ""', r"|[\w.-]+/[\w.-]+"),
    "offsiteReadOnly": _one_of("true", "false"),
}


def _rule(key: str) -> _Rule:
    return _RULES.get(key) or next(rule for ending, rule in _RULES_BY_ENDING.items() if key.endswith(ending))
