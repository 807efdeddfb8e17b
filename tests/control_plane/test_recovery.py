"""The runbook steps that depend on which objects remain in a real API server."""

import re

import pytest

from ha_counter.checks.ownership import STACK_LABEL
from ha_counter.errors import CommandError
from tests.control_plane.control_plane import CONTEXT
from tests.docs.pages import ROOT, RUNBOOK, script, steps
from tools.waiting import wait_for

KEPT = ("configmap/etcd-cluster", "pvc/data-etcd-0", "pvc/data-etcd-1", "pvc/data-etcd-2")


def install_prometheus_kinds(stack):
    for kind in ("PodMonitor", "PrometheusRule"):
        plural, schema = f"{kind.lower()}s", {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
        spec = {
            "group": "monitoring.coreos.com",
            "scope": "Namespaced",
            "names": {"kind": kind, "plural": plural},
            "versions": [{"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": schema}}],
        }
        name = f"{plural}.monitoring.coreos.com"
        definition = {"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "spec": spec}
        stack.kube.apply({**definition, "metadata": {"name": name}}, "tests")
        stack.kubectl("wait", "--for=condition=Established", f"crd/{name}")


def forget_resources(stack):
    """Simulate `pulumi state delete`. The built-in engine then refuses the existing objects, as Pulumi would."""
    for item in stack.kube.list_all(selector=f"{STACK_LABEL}=dev"):
        stack.kube.patch(item, {"metadata": {"labels": {STACK_LABEL: None}}}, "tests")
    stack.target().config.state_file.unlink()
    stack.target().config.certificates_file.unlink()


def test_fail_back_replaces_forgotten_objects(new_stack):
    new_stack.nodes.add("a")
    install_prometheus_kinds(new_stack)
    new_stack.up(monitoring="operator")
    kept = new_stack.kubectl("get", *KEPT, "--output=jsonpath={..uid}")
    forget_resources(new_stack)
    assert "(#remove-a-deployment-without-pulumi) in `OLD`" in steps(RUNBOOK, "Fail back")[1]
    removal = steps(RUNBOOK, "Remove a deployment without Pulumi").values()
    with pytest.raises(CommandError, match="exists and this engine did not create it"):
        new_stack.up()

    new_stack.shell(script(*removal, CONTEXT=CONTEXT, NAMESPACE=new_stack.namespace))
    new_stack.up()

    assert new_stack.kubectl("get", *KEPT, "--output=jsonpath={..uid}") == kept


@pytest.mark.parametrize("snapshot_volume", ["server", "claim"])
def test_selector_for_velero_matches_none_of_our_objects(new_stack, snapshot_volume):
    [selector] = re.findall(r"--selector '(.* notin .*)'", (ROOT / "docs/durability.md").read_text())
    new_stack.nodes.add("a")
    new_stack.up(snapshotVolume=snapshot_volume)
    new_stack.kubectl("create", "configmap", "of-the-team")

    kinds = "all,configmaps,persistentvolumeclaims,secrets"
    restored = new_stack.kubectl("get", kinds, "--output=name", f"--selector={selector}").split()

    assert restored == ["configmap/of-the-team"]


def lose_snapshot_claim(stack):
    """Delete the backup service and its claim, as the loss of the namespace does. Return the released volume."""
    claims = "pvc", "--selector=app.kubernetes.io/name=snapshots"
    volume = "pv/" + stack.kubectl("get", *claims, "--output=jsonpath={..volumeName}")
    stack.kubectl("delete", "deployment/etcd-backup")
    stack.kubectl("delete", *claims)
    stack.kubectl("wait", volume, "--for=jsonpath={.status.phase}=Released")
    return volume


@pytest.mark.parametrize(
    "settings", [{"snapshotVolume": "export", "snapshotExport": "nas:/counter"}, {}], ids=["export", "server"]
)
def test_new_claim_binds_the_released_volume(new_stack, settings):
    new_stack.nodes.add("a")
    new_stack.up(**settings)
    volume = lose_snapshot_claim(new_stack)
    uid = new_stack.kubectl("get", volume, "--output=jsonpath={.metadata.uid}")

    new_stack.up()

    # Pulumi does not replace a volume that is in its state, so the same object has to be bound again.
    assert new_stack.kubectl("get", volume, "--output=jsonpath={.metadata.uid} {.status.phase}") == f"{uid} Bound"


def test_documented_command_frees_the_released_volume(stack):
    volume = lose_snapshot_claim(stack)

    stack.shell(script(steps(RUNBOOK, "The namespace is gone")[3], CONTEXT=CONTEXT, VOLUME=volume.removeprefix("pv/")))

    stack.kubectl("wait", volume, "--for=jsonpath={.status.phase}=Available")


def test_up_needs_the_documented_service_account(new_stack):
    for zone in "abc":
        new_stack.nodes.add(zone)
    with pytest.raises(CommandError, match=r"offsiteServiceAccount is 'bucket', but namespace .* has no such"):
        new_stack.apply(offsiteUrl="s3://numbers/prod", offsiteServiceAccount="bucket")

    texts = steps(ROOT / "docs/durability.md", "Without an access key").values()
    new_stack.shell(script(*texts, CONTEXT=CONTEXT, NAMESPACE=new_stack.namespace, ACCOUNT="bucket"))
    new_stack.apply()

    wait_for("the backup service's pod", lambda: new_stack.pods("etcd-backup"))
