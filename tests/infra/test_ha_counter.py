"""The HaCounter component for other Pulumi programs, and the Python package that provides it."""

import json
import re
import tomllib

import pytest
from pulumi.provider.experimental.analyzer import Analyzer

from ha_counter import HaCounter
from ha_counter.errors import CommandError
from tests.infra.component import ARGS, run_with
from tests.infra.configs import dev_config
from tests.infra.program_run import DEPLOYMENT, ROOT, readable_inputs, run_program
from tests.ops.clusters import cluster, node


def test_component_creates_same_resources_as_program(run, tmp_path):
    program = f"""import os, ha_counter, pulumi
os.chdir({str(ROOT / "infra")!r})
mine = ha_counter.HaCounter("mine", {ARGS})
pulumi.export("nodeport", mine.node_port)
pulumi.export("namespace", mine.namespace)
"""
    (tmp_path / "__main__.py").write_text(program)
    mine = run_program({}, program=tmp_path)

    made = {(resource.type, resource.name): resource.inputs for resource in run.resources}
    component = ("ha-counter:index:HaCounter", "mine")
    assert {(resource.type, resource.name): resource.inputs for resource in mine.resources} == {**made, component: {}}
    assert [each.name for each in mine.resources if "pulumi:pulumi:Stack::" in each.options.parent] == ["mine"]
    assert mine.outputs == {name: run.outputs[name] for name in ("nodeport", "namespace")}


@pytest.mark.parametrize("output", ["url", "node_port"])
def test_user_of_an_output_waits_for_the_replicas(tmp_path, output):
    run = run_with(f'pulumi.CustomResource("a:b:Job", "job", {{"to": HaCounter("mine", ARGS).{output}}})', tmp_path)

    job = run.find("a:b:Job", "job")
    assert job.inputs["to"]
    assert run.find(DEPLOYMENT, "counter-deployment").urn in job.options.dependencies


def test_provider_without_context_is_refused(tmp_path):
    counter = 'HaCounter("mine", ARGS, pulumi.ResourceOptions(providers=[pulumi_kubernetes.Provider("prod")]))'

    run_with(counter, tmp_path)
    with pytest.raises(CommandError, match="Pass `kubeconfig` or `context`"):
        run_with(f'del ARGS["context"]\n{counter}', tmp_path)


def test_second_counter_is_refused(tmp_path):
    with pytest.raises(CommandError, match="One deployment serves many counters"):
        run_with('HaCounter("a", ARGS)\nHaCounter("b", {**ARGS, "namespace": "b"})', tmp_path)


def test_outputs_create_same_resources_as_plain_values(tmp_path):
    plain = {**ARGS, "node_port": 30190, "counter_memory_limit": "2Gi", "node_selector": "pool=db"}
    outputs = f"{{key: pulumi.Output.from_input(value) for key, value in {plain}.items()}}"

    made = [
        {each.urn: each.inputs for each in run_with(f'HaCounter("mine", {args})', tmp_path).resources}
        for args in (plain, outputs)
    ]

    assert made[0] == made[1]


@pytest.mark.parametrize(
    "settings",
    [
        '"registry_user": "me", "registry_password": secret("sesame")',
        '"image_delivery": "existing", "registry": "", "snapshot_volume": "none", "etcd_image": "a/b", '
        '"controller_image": "a/c", "counter_image": secret("a/sesame")',
        f'"clients": {{"shop": {{"tokens": [secret("sha256:{"ab" * 32}")], "count": ["*"]}}}}',
        """"kubeconfig": secret('{"contexts": [], "users": [{"name": "sesame", "user": {}}]}')""",
    ],
)
def test_secrets_stay_secret(tmp_path, settings):
    run = run_with(f'secret = pulumi.Output.secret\nHaCounter("mine", {{**ARGS, {settings}}})', tmp_path)

    secret = "ab" * 32 if "clients" in settings else "sesame"
    assert secret in json.dumps([each.inputs for each in run.resources])
    assert secret not in json.dumps([readable_inputs(each) for each in run.resources])


def test_invalid_output_is_refused_once_it_is_known(tmp_path):
    with pytest.raises(CommandError, match="nodePort is an Output with an invalid value: it must be a whole"):
        run_with('HaCounter("mine", {**ARGS, "node_port": pulumi.Output.from_input(80)})', tmp_path)


def test_checks_wait_for_the_kubeconfig_of_a_new_cluster(tmp_path, monkeypatch):
    """An image stands in for the new cluster, because its digest, like a new kubeconfig, is unknown in a preview."""
    monkeypatch.setattr("ha_counter.checks.inspection.Cluster", lambda *_: cluster(node("node1")))
    content = json.dumps({"contexts": [{"name": "ha-counter", "context": {}}]})
    code = f"""import pulumi_docker
created = pulumi_docker.Image("cluster", image_name="a:b", skip_push=True)
kubeconfig = created.repo_digest.apply(lambda digest: {content!r})
HaCounter("mine", {{**ARGS, "kubeconfig": kubeconfig, "etcd_storage_class": "standrad"}})"""

    assert run_with(code, tmp_path, preview=True).of_type("kubernetes:apps/v1:StatefulSet")
    with pytest.raises(CommandError, match="there is no StorageClass 'standrad'"):
        run_with(code, tmp_path)


def test_component_schema_has_all_settings():
    [component] = Analyzer("ha-counter").analyze([HaCounter])["component_definitions"].values()

    assert component.inputs.keys() == dev_config().keys()
    assert [name for name, setting in component.inputs.items() if not setting.optional] == ["namespace"]
    assert all(setting.plain for setting in component.inputs.values())
    assert component.outputs.keys() == {"nodePort", "url", "namespace"}


def test_component_schema_has_type_of_clients():
    analysis = Analyzer("ha-counter").analyze([HaCounter])
    [component] = analysis["component_definitions"].values()

    assert component.inputs["clients"].additional_properties.ref.endswith(":ClientArgs")
    fields = analysis["type_definitions"]["ClientArgs"].properties
    assert {name: field.optional for name, field in fields.items()} == {"tokens": False, "count": True, "read": True}


def test_package_requires_what_the_product_needs():
    project = tomllib.loads((ROOT / "pyproject.toml").read_text())
    groups = project["dependency-groups"]

    assert {re.sub(">=[^,]*,?", "", each) for each in project["project"]["dependencies"]} == {
        *groups["infra"],
        *groups["app"],
        *groups["cli"],
    }
