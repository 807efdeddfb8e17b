"""Rules that involve several settings. `texts` holds the values that are valid individually, by config key."""

from collections.abc import Iterable, Iterator, Mapping, Sequence

from ha_counter.config.keys import KEYS
from ha_counter.config.node_filter import ARCHITECTURE, parse_labels
from ha_counter.config.quantities import parse_quantity
from ha_counter.config.settings import needed_images


def conflicts(texts: Mapping[str, str], required: Sequence[str]) -> Iterator[str]:
    """Yield a problem for each combination of values that can't be used."""
    yield from _ignored(texts)
    yield from _bucket_without_backup(texts, required)
    yield from rehearsal_on_export(texts)
    yield from _nfs_without_namespace(texts)
    yield from _too_large(texts)
    yield from _unschedulable(texts)


def required_keys(texts: Mapping[str, str]) -> Iterator[str]:
    """Yield the keys that must be set because of other settings."""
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


def required_bucket_keys(texts: Mapping[str, str], outputs: Iterable[str]) -> Sequence[str]:
    """Return the keys that a bucket needs, if any of its settings is given.

    It needs either both parts of an access key, or a ServiceAccount.
    """
    given = {*outputs, *(key for key, text in texts.items() if text not in ("", "false") and key in KEYS)}
    if not any(key.startswith("offsite") for key in given):
        return ()
    access_key = ("offsiteAccessKeyId", "offsiteSecretAccessKey")
    if "offsiteServiceAccount" in given and given.isdisjoint(access_key):
        return "offsiteUrl", "offsiteServiceAccount"
    return "offsiteUrl", *access_key


def _bucket_without_backup(texts: Mapping[str, str], required: Sequence[str]) -> Iterator[str]:
    if "offsiteUrl" in required and texts.get("snapshotVolume") == "none":
        yield "snapshotVolume is 'none': it must be server or export or claim, since uploads to the bucket need it"


def rehearsal_on_export(texts: Mapping[str, str]) -> Iterator[str]:
    """Yield a problem if a rehearsal might share production's volume.

    Production would mistake the rehearsal's snapshots for newer data.
    """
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
        other, choice = KEYS[key].only_with
        if text and texts.get(other, choice) != choice:
            yield f"{key} is {text!r}: it must be empty, since {other} is {texts[other]!r}"


def _too_large(texts: Mapping[str, str]) -> Iterator[str]:
    """Yield a problem for each resource request that exceeds its limit, which Kubernetes would reject."""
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
