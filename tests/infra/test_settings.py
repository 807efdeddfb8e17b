import re
from unittest.mock import Mock

import pulumi
import pytest
import yaml

from ha_counter.config.args import HaCounterArgs
from ha_counter.config.keys import KEYS
from ha_counter.config.parsing import add_defaults
from ha_counter.config.settings import Settings, config_key
from ha_counter.errors import CommandError
from tests.docs.pages import ROOT
from tests.infra.component import REQUIRED, problems_of
from tests.infra.configs import dev_config
from tests.infra.program_run import run_program


@pytest.mark.parametrize(
    ("name", "value", "allowed"),
    [
        ("namespace", "Orders", "up to 59 of a-z, 0-9 and inner hyphens"),
        ("namespace", "a" * 60, "up to 59 of a-z, 0-9 and inner hyphens"),
        ("registry", "team/counter", "a registry's host, with a dot or a port unless it is localhost"),
        ("registry", "ghcr.io/MyName", "'ghcr.io/myname', because image names can't have capital letters"),
        ("node_port", 80, "a whole number from 30000 to 32767"),
        ("counter_replicas", 0, "a whole number of at least 1"),
        ("key_retention", "2 months", "a whole number of seconds, or whole numbers with units, like 90m, 1h30m or 1d"),
        ("key_retention", "1.5h", "a whole number"),
        ("key_retention", "1h30", "a whole number"),
        ("snapshot_interval", "500ms", "a whole number"),
        ("etcd_members", 4, "1 or 3 or 5 or 7"),
        ("etcd_authorities", "1,1", 'a whole number like "1", or two like "1,2"'),
        ("etcd_storage", "large", "a size like '512Mi' or '5Gi', and at least '512Mi'"),
        ("nfs_cpu_request", "some", "a number of cores like '500m' or '2', and at least '1m'"),
        ("counter_log_level", "verbose", "debug or info or warning or error"),
        ("node_networks", "10.0.0.0/33", 'networks like "10.0.0.0/24,10.0.1.0/24", or "" for none'),
        ("node_networks", "10.0.0.7", 'networks like "10.0.0.0/24,10.0.1.0/24", or "" for none'),
        ("node_networks", "10.0.0.0/255.255.255.0", 'networks like "10.0.0.0/24,10.0.1.0/24", or "" for none'),
        ("spread", "zone", "preferred or required or zones"),
        ("node_selector", "pool: db", 'labels like "pool=db,disk=ssd"'),
        ("tolerations", "dedicated=db:Never", 'taints like "dedicated=db:NoSchedule,spot:NoExecute"'),
        ("service_type", "Ingress", "NodePort or ClusterIP or LoadBalancer"),
        ("service_annotations", "internal=true", "a map of annotations"),
        ("service_annotations", '{"example": {"com/internal": true}}', "a map of annotations"),
        ("kubeconfig", "kubeconfig.yaml", "an absolute path"),
        ("snapshot_export", "nas", "HOST:/PATH, like nas.example.com:/snapshots"),
    ],
)
def test_invalid_value_is_rejected_with_allowed_values(name, value, allowed):
    [problem] = problems_of(**{name: value})

    key = re.sub("_(.)", lambda match: match[1].upper(), name)
    assert problem.startswith(f"{key} is {str(value)!r}: it must be {allowed}")


@pytest.mark.parametrize(
    ("name", "value", "likely"),
    [
        ("etcd_storage", "5GB", "5Gi"),
        ("etcd_storage", "5g", "5Gi"),
        ("snapshot_storage", "1,5Gi", "1.5Gi"),
        ("etcd_memory_limit", "2048m", "2048Mi"),
        ("etcd_memory_limit", "1,024 mb", "1024Mi"),
        ("etcd_cpu_limit", "0,500", "0.500"),
        ("etcd_cpu_request", "500 M", "500m"),
    ],
)
def test_ambiguous_quantity_is_rejected_with_likely_value(name, value, likely):
    [problem] = problems_of(**{name: value})

    assert problem.startswith(f"{config_key(name)} is {value!r}: ")
    assert problem.endswith(f"Did you mean {likely!r}?")
    assert add_defaults({**REQUIRED, name: likely})[name] == likely


@pytest.mark.parametrize(
    ("name", "value", "reason"),
    [
        ("etcd_storage", "0", "too small, and must be at least '512Mi'"),
        ("etcd_memory_limit", "100M", "too small, and must be at least '96Mi'"),
        ("backup_cpu_limit", "5m", "too small, and must be at least '50m'"),
        ("key_retention", "59m", "too small, and must be at least 1h"),
        ("snapshot_interval", "0", "too small, and must be at least 1s"),
        ("snapshot_interval", "1d1s", "too large, and must be at most 1d"),
    ],
)
def test_value_beyond_limit_is_called_so(name, value, reason):
    assert problems_of(**{name: value}) == [f"{config_key(name)} is {value!r}: it is {reason}"]


def test_each_key_has_rule_default_and_types():
    declared = {
        "config/keys.py": set(KEYS),
        "Pulumi.yaml": set(yaml.safe_load((ROOT / "Pulumi.yaml").read_text())["config"]),
        "Settings": set(map(config_key, Settings.__annotations__)),
        "HaCounterArgs": set(map(config_key, HaCounterArgs.__annotations__)),
    }
    all_keys = set().union(*declared.values())

    assert [f"{place} lacks {key}" for place, keys in declared.items() for key in all_keys - keys] == []


def test_values_from_other_languages_are_converted():
    settings = add_defaults(
        {"namespace": "a", "registry": "a.b", "node_port": 30190.0, "etcd_tls": False, "registry_user": None}
    )

    assert (settings["node_port"], settings["etcd_tls"], settings["registry_user"]) == (30190, False, "")


@pytest.mark.parametrize(
    ("typed", "seconds"),
    [("3600", 3600), ("3600s", 3600), ("90m", 5400), ("4h", 14400), (" 4 H", 14400), ("2d", 172800), ("1 day", 86400)],
)
def test_key_retention_is_converted_to_seconds(typed, seconds):
    assert add_defaults({"namespace": "a", "registry": "a.b", "key_retention": typed})["key_retention"] == seconds


def test_output_is_rejected_where_it_would_decide_which_resources_exist():
    [problem] = problems_of(etcd_tls=Mock(spec=pulumi.Output))

    assert problem.startswith("etcdTls is an Output: it decides which resources or pods exist")


@pytest.mark.parametrize(
    ("changes", "problems"),
    [
        ({"registry": ""}, ["registry is not set"]),
        ({"registry": "", "registry_user": "me", "registry_password": "open"}, ["registry is not set"]),
        ({"registry_user": "me"}, ["registryPassword is not set"]),
        ({"registry_password": "open"}, ["registryUser is not set"]),
        ({"image_delivery": "load"}, ["context is not set"]),
        (
            {"image_delivery": "existing", "snapshot_volume": "none", "counter_image": "a/b"},
            ["etcdImage is not set", "controllerImage is not set"],
        ),
        ({"counter_image": "a/b"}, ["counterImage is 'a/b': it must be empty, since imageDelivery is 'push'"]),
        ({"spread": "zones", "etcd_members": 1}, ["spread is 'zones': it must be preferred or required"]),
        (
            {"node_selector": "kubernetes.io/arch=arm64", "platform": "linux/amd64"},
            ["platform is 'linux/amd64': it must be 'linux/arm64'"],
        ),
        ({"snapshot_volume": "export"}, ["snapshotExport is not set"]),
        ({"create_namespace": False}, ["snapshotVolume is 'server': it must be claim or none, since createNamespace"]),
        (
            {"create_namespace": False, "snapshot_volume": "export", "snapshot_export": "nas:/a"},
            ["snapshotVolume is 'export': it must be claim or none, since createNamespace"],
        ),
        ({"snapshot_claim": "mine"}, ["snapshotClaim is 'mine': it must be empty, since snapshotVolume is 'server'"]),
        (
            {"etcd_cpu_request": "1500m", "nfs_memory_limit": "96Mi", "backup_memory_limit": "96Mi"},
            [
                "etcdCpuRequest is '1500m': it must be at most etcdCpuLimit, which is '1'",
                "backupMemoryRequest is '128Mi': it must be at most backupMemoryLimit, which is '96Mi'",
            ],
        ),
    ],
)
def test_conflicting_settings_are_rejected(changes, problems):
    reported = problems_of(**changes)

    assert len(reported) == len(problems)
    assert all(line.startswith(problem) for line, problem in zip(reported, problems, strict=True))


def test_missing_registry_names_the_alternative():
    [problem] = problems_of(registry="")

    assert problem.endswith("set imageDelivery to load instead")


@pytest.mark.parametrize(
    ("changes", "keys"),
    [
        ({"node_port": 80, "registry": ""}, ["nodePort", "registry"]),
        # Whether the image is used is unknown, because imageDelivery is invalid.
        ({"image_delivery": "build", "counter_image": "a/b"}, ["imageDelivery"]),
    ],
)
def test_invalid_value_neither_hides_nor_adds_problems(changes, keys):
    assert sorted(problem.split()[0] for problem in problems_of(**changes)) == keys


def test_all_problems_are_reported_before_deployment():
    registered = []

    with pytest.raises(CommandError) as error:
        run_program({**dev_config(), "nodePort": "80", "nodeport": "30180"}, registrations=registered)

    assert [line.strip() for line in str(error.value).splitlines()[1:]] == [
        "nodePort is '80': it must be a whole number from 30000 to 32767",
        "nodeport is not a setting; the nearest are nodePort and nodeSelector, and Pulumi.yaml lists all",
    ]
    assert registered == []


def test_missing_context_is_rejected():
    with pytest.raises(CommandError, match="context is not set"):
        run_program({**dev_config(), "context": ""})
