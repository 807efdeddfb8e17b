"""Settings as people type them give the same manifests as their standard spellings."""

import random

import pytest

from ha_counter.config.keys import KEYS
from ha_counter.config.parsing import add_defaults
from ha_counter.config.settings import Settings, config_key
from ops import stack_config
from ops.engine.listing import list_resources
from ops.render import as_stream
from tests.infra.component import REQUIRED, run_with

CHOICES = {
    "serviceType": ["NodePort", "ClusterIP", "LoadBalancer"],
    "spread": ["preferred", "required", "zones"],
    "monitoring": ["none", "annotations", "operator"],
    "snapshotVolume": ["server", "claim", "none"],
    "imageDelivery": ["push"],
    "createNamespace": ["true"],
    "etcdTls": ["true", "false"],
    "requireIdempotencyKey": ["true", "false"],
    "offsiteReadOnly": ["false"],
    **{key: ["debug", "warning"] for key in KEYS if key.endswith("LogLevel")},
}


def any_case(rng, text):
    return "".join(rng.choice([letter.lower(), letter.upper()]) for letter in text)


def spellings(rng, key):
    """Return a random value for a key in its standard spelling and in another, or None if it has only one."""
    space = rng.choice(["", " "])
    if key in CHOICES:
        choice = rng.choice(CHOICES[key])
        return choice, any_case(rng, choice)
    if key.endswith(("Storage", "MemoryLimit", "MemoryRequest")):
        number, unit = ("128", "Mi") if "Request" in key else rng.choice([("2", "Gi"), ("1.5", "Gi"), ("768", "Mi")])
        return number + unit, number + space + any_case(rng, unit + rng.choice(["", "B"]))
    if key.endswith(("CpuLimit", "CpuRequest")):
        number = rng.randint(50, 500) + 500 * ("Limit" in key)
        return f"{number}m", f"{number}{space}m"
    if key in ("keyRetention", "snapshotInterval"):
        hours, minutes = rng.randint(1, 23), rng.randint(0, 59)
        typed = rng.choice([f"{hours}{space}h{space}{minutes}{space}m", f"{60 * hours + minutes}{space}minutes"])
        return str(3600 * hours + 60 * minutes), any_case(rng, typed)
    number = {"nodePort": "30190", "counterReplicas": "2", "etcdMembers": "5"}.get(key)
    return number and (number, number)


def configs(seed):
    """Return a random config in its standard spelling, and as somebody might type it."""
    rng = random.Random(seed)
    pairs = {key: pair for key in KEYS if (pair := spellings(rng, key))}
    typed = {key: rng.choice(["{}", " {} ", '"{}"', "'{}'\n"]).format(text) for key, (_, text) in pairs.items()}
    return {key: text for key, (text, _) in pairs.items()}, typed


def as_arguments(config):
    return {name: config[config_key(name)] for name in Settings.__annotations__ if config_key(name) in config}


@pytest.mark.parametrize("seed", range(3))
def test_spellings_give_the_same_manifests(seed):
    standard, typed = (stack_config.load("dev", config) for config in configs(seed))

    assert as_stream(list_resources(typed)) == as_stream(list_resources(standard))
    assert typed.has_tls == standard.has_tls, "`make` reads the config as the program does"
    assert typed["snapshotVolume"] == standard["snapshotVolume"]


def test_spellings_give_the_component_the_same_settings():
    for seed in range(50):
        standard, typed = (add_defaults(REQUIRED | as_arguments(config)) for config in configs(seed))
        assert typed == standard, seed


def test_outputs_may_have_other_spellings(tmp_path):
    typed = {"etcd_storage": "2 GiB", "service_type": "clusterip"}
    outputs = ", ".join(f"{name!r}: pulumi.Output.from_input({text!r})" for name, text in typed.items())
    run = run_with(f"HaCounter('counter', ARGS | {{{outputs}}})", tmp_path)

    [claim] = run.find("kubernetes:apps/v1:StatefulSet", "etcd").inputs["spec"]["volumeClaimTemplates"]
    assert claim["spec"]["resources"]["requests"] == {"storage": "2Gi"}
    assert run.find("kubernetes:core/v1:Service", "svc-counter").inputs["spec"]["type"] == "ClusterIP"


@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("etcd_storage", "5G"),
        ("etcd_memory_limit", "2000000000000m"),
        ("etcd_cpu_limit", "2M"),
        ("nfs_cpu_limit", "1.5"),
    ],
)
def test_valid_quantity_stays_as_typed(name, text):
    assert add_defaults(REQUIRED | {name: text})[name] == text
