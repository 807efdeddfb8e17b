import json
from base64 import b64decode
from dataclasses import MISSING, fields
from unittest.mock import Mock

import grpc
import pulumi
import pytest
from pulumi.runtime.rpc import unwrap_rpc_secret

import backup.settings
import controller.settings
import counter.settings
import member.settings
from ha_counter.kube.objects import variables_of
from tests.infra.configs import CHANGES, config_run, dev_config
from tests.infra.program_run import readable_inputs, run_program

KEY = "tls:index/privateKey:PrivateKey"
SECRET = "kubernetes:core/v1:Secret"


def test_preview_declares_same_resources(run):
    preview = run_program(dev_config(), preview=True)

    assert {resource.urn for resource in preview.resources} == {resource.urn for resource in run.resources}


@pytest.mark.parametrize(
    ("workload", "settings"),
    [
        ("counter-deployment", counter.settings.Settings),
        ("etcd-controller", controller.settings.Settings),
        ("etcd-backup", backup.settings.Settings),
        ("etcd", member.settings.MemberSettings),
    ],
)
def test_pods_have_all_required_variables(run, workload, settings):
    [resource] = [each for each in run.resources if each.name == workload and each.type.startswith("kubernetes:apps/")]
    variables = {variable["name"] for variable in resource.inputs["spec"]["template"]["spec"]["containers"][0]["env"]}

    known = {setting.metadata["variable"][0]: setting for setting in fields(settings)}
    assert {name for name, setting in known.items() if setting.default is MISSING} <= variables
    assert {name for name in variables if not name.startswith(("GO", "ETCDCTL_"))} <= known.keys()


@pytest.mark.parametrize(
    ("hold", "holds_after_loss", "first_record"), [("auto", True, "uid"), ("strict", True, ""), ("never", False, "uid")]
)
def test_setting_hold_reaches_the_pods(hold, holds_after_loss, first_record):
    run = run_program(dev_config() | CHANGES["offsite"] | {"hold": hold}, stashed={"count-deployed": "uid"})
    replicas, backup_service, controller_pod = (
        variables_of(run.find("kubernetes:apps/v1:Deployment", name).inputs["spec"]["template"])
        for name in ("counter-deployment", "etcd-backup", "etcd-controller")
    )

    assert {each.get("HOLD_AFTER_LOSS", "true") for each in (replicas, backup_service)} == {
        json.dumps(holds_after_loss)
    }
    assert controller_pod.get("FIRST_RECORD_UID", "") == first_record


def test_replicas_know_that_they_rehearse():
    run = run_program(dev_config() | CHANGES["offsite"] | {"offsiteReadOnly": "true"})

    replicas = run.find("kubernetes:apps/v1:Deployment", "counter-deployment").inputs["spec"]["template"]
    assert variables_of(replicas)["OFFSITE_READ_ONLY"] == "true"


def test_keys_and_passwords_are_always_secret():
    run = config_run("registry-login")
    keys = [key.inputs[form] for key in run.of_type(KEY) for form in ("privateKeyPem", "privateKeyPemPkcs8")]
    contents = [text for secret in run.of_type(SECRET) for text in unwrap_rpc_secret(secret.inputs["data"]).values()]

    in_the_open = str([readable_inputs(resource) for resource in run.resources]) + str(run.outputs)
    assert [text for text in ("hunter2", *keys, *contents) if text in in_the_open] == []
    assert len(keys) > 0 < len(contents)


def test_pull_secrets_have_credentials_from_config():
    secrets = [unwrap_rpc_secret(secret.inputs["data"]) for secret in config_run("registry-login").of_type(SECRET)]
    logins = [json.loads(b64decode(data[".dockerconfigjson"])) for data in secrets if ".dockerconfigjson" in data]

    assert len(logins) == 2, "the NFS server has a namespace of its own"
    for login in logins:
        [(registry, account)] = login["auths"].items()
        assert (registry, b64decode(account["auth"])) == ("localhost:5001", b"somebody:hunter2")


def test_egress_rules_have_port_numbers(run):
    """Cilium drops a rule with a named port if any other pod in the cluster uses that name for a different number."""
    policies = [each.inputs["spec"] for each in run.of_type("kubernetes:networking.k8s.io/v1:NetworkPolicy")]
    rules = [rule for spec in policies for rule in spec.get("egress", [])]

    ports = [port["port"] for rule in rules for port in rule.get("ports", [])]
    assert ports != []
    assert [port for port in ports if isinstance(port, str)] == []


def test_pod_on_lost_node_delays_no_update(run):
    """With `Recreate`, the new pod would wait forever for the pod on the lost node to terminate."""
    deployments = run.of_type("kubernetes:apps/v1:Deployment")

    assert {each.inputs["spec"]["strategy"]["type"] for each in deployments} == {"RollingUpdate"}


def test_pulumi_awaits_no_service(run):
    """Pulumi waits only ten minutes for a Service's pods, and building the images may take longer."""
    for service in run.of_type("kubernetes:core/v1:Service"):
        assert service.inputs["metadata"]["annotations"]["pulumi.com/skipAwait"] == "true", service.name


@pytest.mark.parametrize("name", ["etcd-backup", "etcd-controller", "nfs-service"])
def test_service_that_others_need_follows_its_pods(run, name):
    pods = {
        each.inputs["spec"]["selector"]["matchLabels"]["app.kubernetes.io/name"]: each.urn
        for each in run.resources
        if each.type.startswith("kubernetes:apps/")
    }
    service = run.find("kubernetes:core/v1:Service", name)

    assert pods[service.inputs["spec"]["selector"]["app.kubernetes.io/name"]] in service.options.dependencies


def test_operator_objects_wait_for_members():
    resources = config_run("monitoring-operator").resources
    [members] = [each.urn for each in resources if each.name == "etcd" and each.type.endswith(":StatefulSet")]
    objects = [each for each in resources if "monitoring.coreos.com" in each.type]

    assert [members in each.options.dependencies for each in objects] == [True, True]


def test_members_do_not_depend_on_backup(run):
    resources = {each.urn: each for each in run.resources}
    needed = [run.find("kubernetes:apps/v1:StatefulSet", "etcd")]
    for resource in needed:  # the loop appends to the list, to follow transitive dependencies
        needed += [resources[urn] for urn in resource.options.dependencies if resources[urn] not in needed]
    assert {each.name for each in needed if each.type.startswith("kubernetes:apps/")} == {"etcd", "etcd-controller"}


class UnknownCallError(grpc.RpcError):
    """The error from a gRPC server that does not implement a method."""

    def code(self):
        return grpc.StatusCode.UNIMPLEMENTED


def test_old_cli_is_rejected(monkeypatch):
    """CLIs before 3.217 don't implement the version check RPC."""
    registered, cli = [], Mock(RequirePulumiVersion=Mock(side_effect=UnknownCallError))
    monkeypatch.setattr(pulumi.runtime.settings, "get_engine", lambda: cli)

    with pytest.raises(Exception, match="Please upgrade the Pulumi CLI"):
        run_program(dev_config(), registrations=registered)

    assert registered == []


def test_pulumi_waits_for_every_new_revision(run):
    """The condition's exact text is pinned here, because only the real provider parses it, and only on apply."""
    condition = (
        "(@.observedGeneration == $.metadata.generation && @.updatedReplicas == $.spec.replicas) && "
        "(@.replicas == $.spec.replicas && @.readyReplicas == $.spec.replicas)"
    )
    workloads = [each for each in run.resources if each.type.startswith("kubernetes:apps/")]
    assert {each.name: each.inputs["metadata"]["annotations"]["pulumi.com/waitFor"] for each in workloads} == {
        **dict.fromkeys(
            ["counter-deployment", "etcd-backup", "etcd-controller", "nfs"], f"jsonpath={{[?{condition}]}}"
        ),
        "etcd": f"jsonpath={{[?{condition} || $.spec.replicas == 0]}}",
    }
