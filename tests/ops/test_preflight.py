from dataclasses import replace
from unittest.mock import Mock

import pytest
from docker.errors import APIError

from ha_counter.errors import CommandError
from ops import stack_config
from ops.engine.listing import list_resources
from ops.preflight import check_builder, check_config, check_registry
from ops.stack_config import ENCRYPTED, ENVIRONMENT
from tests.ops.clusters import cluster, dev, node, target_in


def test_secret_hash_is_left_to_the_cli(tmp_path, monkeypatch):
    (tmp_path / "Pulumi.yaml").write_text((stack_config.PROJECT_FOLDER / "Pulumi.yaml").read_text())
    (tmp_path / "Pulumi.dev.yaml").write_text("config: {ha-counter:clients: {shop: {tokens: [{secure: v1:abc}]}}}")
    monkeypatch.setattr(stack_config, "PROJECT_FOLDER", tmp_path)

    config = dev(context="mine")

    assert config["clients"] == ENCRYPTED
    check_config(config)


def test_pulumi_environment_is_left_to_the_cli():
    config = replace(dev(), values={ENVIRONMENT: ENCRYPTED})

    check_config(config)
    with pytest.raises(
        CommandError, match=r"Pulumi\.dev\.yaml has an `environment`, which only the Pulumi CLI can read"
    ):
        list_resources(config)


# The errors that Docker Engine 20.10 and 28 return for an unreachable registry.
REFUSED = 'Get "http://localhost:5001/v2/": dial tcp 127.0.0.1:5001: connect: connection refused'
TIMED_OUT = 'Get "https://10.0.0.1/v2/": context deadline exceeded (Client.Timeout exceeded while awaiting headers)'


@pytest.mark.parametrize("message", [REFUSED, TIMED_OUT])
def test_unreachable_registry_is_rejected(engine, monkeypatch, message):
    monkeypatch.setattr(engine, "get_registry_data", Mock(side_effect=APIError(message)))

    with pytest.raises(
        CommandError, match=r"'localhost:5001' is unreachable, .* `registry` in Pulumi\.dev.*STACK=kind"
    ):
        check_registry(dev())
    check_registry(dev(imageDelivery="load"))
    check_registry(dev(imageDelivery="existing"))


@pytest.mark.parametrize(
    "message", ["unauthorized: authentication required", "manifest unknown", "no basic auth credentials"]
)
def test_registry_that_answers_is_accepted(engine, monkeypatch, message):
    monkeypatch.setattr(engine, "get_registry_data", Mock(side_effect=APIError(message)))

    check_registry(dev())


def test_nodes_that_need_missing_buildx_are_rejected(engine, monkeypatch):
    engine.api_version, engine.has_containerd_store = "1.52", True
    monkeypatch.setenv("PATH", "/nowhere")
    arm = node("node1")
    arm["status"]["nodeInfo"]["architecture"] = "arm64"

    for kube, config in [(cluster(arm), dev()), (cluster(), dev(platform="linux/arm64"))]:
        with pytest.raises(CommandError, match="can't build images for linux/arm64 without buildx"):
            check_builder(target_in(kube, config))
    check_builder(target_in(cluster(arm), dev(platform="linux/amd64")))
    check_builder(target_in(cluster(arm), dev(imageDelivery="existing")))
