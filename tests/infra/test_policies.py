"""The program follows the policies with every config, and each policy can fail."""

import runpy
import sys
from copy import deepcopy
from unittest.mock import MagicMock, patch

import pytest

from tests.infra.configs import CONFIG_NAMES, config_run
from tests.infra.program_run import ROOT

# pulumi_policy is mocked, because it is incompatible with the newer protobuf that the app needs.
with patch.dict(sys.modules, pulumi_policy=MagicMock()):
    PACK = runpy.run_path(str(ROOT / "infra" / "policy_pack"))
POLICIES, workloads = PACK["POLICIES"], PACK["workloads"]


def violations(resources):
    return {
        (name, workload.name)
        for workload in workloads(resources)
        for name, find in POLICIES.items()
        if list(find(workload))
    }


def resources(name):
    return [(each.type, each.name, each.inputs) for each in config_run(name).resources]


@pytest.mark.parametrize("name", CONFIG_NAMES)
def test_program_follows_all_policies(name):
    assert len(list(workloads(resources(name)))) >= 3
    assert violations(resources(name)) == set()


def test_every_policy_can_fail():
    bad = deepcopy(resources("dev"))
    [spec] = [
        inputs["spec"] for type_, name, inputs in bad if (type_, name) == ("kubernetes:apps/v1:StatefulSet", "etcd")
    ]
    spec["template"]["metadata"]["labels"] = {"other": "labels"}
    spec["template"]["spec"] = {"containers": [{"name": "etcd", "image": "etcd:3"}]}

    assert violations(bad) == {(name, "etcd") for name in POLICIES}
