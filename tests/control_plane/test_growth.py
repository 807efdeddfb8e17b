"""The growth of volumes, with Kubernetes' own API server and StatefulSet controller."""

import json
import re
from unittest.mock import patch

import pytest

from cli import replace_member
from ha_counter.checks import growth_advice, volumes
from ha_counter.checks.rollouts import is_rolled_out
from ha_counter.errors import CommandError
from ha_counter.kube.cluster import Cluster
from ha_counter.kube.objects import named, stateful_set
from ha_counter.kube.resizing import resize
from ha_counter.resources import volume_growth
from ops.engine.listing import list_resources
from ops.render import as_stream
from tests.control_plane.test_quota import ROWS as QUOTAS
from tests.docs.pages import ROOT, script, steps
from tests.ops.engine.small_programs import run_isolated
from tools.waiting import wait_for

GIB = 1024**3

# The quota and the capacity, with volumes of 1Gi and of 4Gi. With 4Gi, the members' memory limits the capacity.
SMALL, LARGE = (GIB // 4, GIB * 3 // 20), (GIB, GIB // 5)


@pytest.fixture
def expansion(new_stack):
    """Let the StorageClass expand volumes."""
    change = ("patch", "storageclass/disks", "--patch")
    new_stack.kubectl(*change, '{"allowVolumeExpansion": true}')
    yield
    new_stack.kubectl(*change, '{"allowVolumeExpansion": false}')


@pytest.fixture
def rounding(new_stack):
    """Let the storage driver round all volumes up to 10Gi."""
    new_stack.kubelets.disks.min_size = "10Gi"


def sizes(stack, workload="etcd"):
    """Return the GiB that a workload's volumes hold, by the UIDs of their claims."""
    claims = volumes.read(stack.kube, stack.namespace, workload).claims
    return {claim["metadata"]["uid"]: volumes.actual_bytes(claim) / GIB for claim in claims}


def limits(stack):
    """Return the members' quota, and the capacity."""
    return tuple(
        int(stack.kubectl("get", workload, f'--output=jsonpath={{..env[?(@.name=="{name}")].value}}'))
        for workload, name in (("statefulset/etcd", "QUOTA"), ("deployment/counter-deployment", "DATABASE_ROOM"))
    )


def steps_left(stack):
    return [*growth_advice.unfinished_growth(stack.kube, stack.namespace, stack.target().deployment.flags_for)]


def uids(stack, *workloads):
    return {pod.uid for workload in workloads for pod in stack.pods(workload)}


def first_claim(stack):
    return stack.kube.get(named("PersistentVolumeClaim", stack.namespace, "data-etcd-0"))


def report_expansion(stack, state, **fields):
    """Report the state of the members' expansion, as the sidecar external-resizer does."""
    for claim in volumes.read(stack.kube, stack.namespace, "etcd").claims:
        requests = claim["spec"]["resources"]["requests"]
        status = json.dumps(
            {"status": {"allocatedResources": requests, "allocatedResourceStatuses": {"storage": state}, **fields}}
        )
        stack.kubectl("patch", "pvc", claim["metadata"]["name"], "--subresource=status", "--patch", status)


def state_of(stack):
    """Return all that a growth changes, and the pods."""
    path = "{.items[*].metadata.uid} {.items[*].spec.resources.requests}"
    return stack.kubectl("get", "statefulsets,pvc,pods", f"--output=jsonpath={path}")


def set_quota(stack, **changes):
    """Give the namespace the manual's quota. The changes' names have underscores for dots and hyphens."""
    hard = {name: changes.get(re.sub("[.-]", "_", name), limit) for name, limit, _ in QUOTAS}
    stack.kube.apply(named("ResourceQuota", stack.namespace, "team") | {"spec": {"hard": hard}}, "tests")
    wait_for(
        "the quota applies",
        lambda: (
            (quota := stack.kube.get(named("ResourceQuota", stack.namespace, "team")))["status"].get("hard")
            == quota["spec"]["hard"]
        ),
    )


def test_volumes_grow_in_place(expansion, stack, members, warnings, capsys):
    claims, snapshot_claims, server = sizes(stack), sizes(stack, "nfs"), uids(stack, "nfs")

    stack.up(etcdStorage="4Gi", snapshotStorage="9Gi")

    assert (sizes(stack), sizes(stack, "nfs")) == (dict.fromkeys(claims, 4), dict.fromkeys(snapshot_claims, 9))
    assert (limits(stack), uids(stack, "nfs"), members.quorums_lost, warnings) == (LARGE, server, [], [])
    assert "volume-sizes: changed" in capsys.readouterr().out
    stack.preview()
    assert "volume-sizes" not in capsys.readouterr().out
    with pytest.raises(CommandError, match="etcdStorage is '2Gi': it must be '4Gi' or more"):
        stack.up(etcdStorage="2Gi", counterReplicas="1")
    assert len(stack.pods("counter")) == 3


def test_account_with_one_namespace_grows_volumes(expansion, new_stack, team):
    for zone in "abc":
        new_stack.nodes.add(zone)
    new_stack.up(**team, createNamespace="false", snapshotVolume="claim")

    new_stack.apply(etcdStorage="4Gi", snapshotStorage="9Gi")

    assert [*sizes(new_stack).values(), *sizes(new_stack, "etcd-backup").values()] == [4, 4, 4, 9]
    assert (limits(new_stack), steps_left(new_stack)) == (LARGE, [])


@pytest.mark.long
def test_printed_commands_finish_growth_without_expansion(stack, members, warnings, monkeypatch):
    monkeypatch.setattr("cli.deployed.cluster_record.controller_status", lambda *_: members.controller.status)
    pods = uids(stack, "etcd", "nfs")

    stack.apply(etcdStorage="4Gi", snapshotStorage="9Gi")

    for_members, for_snapshots = warnings
    assert (limits(stack), [*sizes(stack).values()]) == (SMALL, [1, 1, 1])
    assert uids(stack, "etcd", "nfs") == pods
    for member in re.findall(r"ha-counter replace-member (\d)", for_members):
        assert f"replace-member {member}" in steps_left(stack)[0]
        replace_member.replace(stack.target().deployment, int(member), yes=True)
    stack.shell(for_snapshots.split("`")[1])
    wait_for("a new snapshot volume", lambda: [*sizes(stack, "nfs").values()] == [9])
    assert steps_left(stack) == ["The members' volumes have grown to 4Gi. Run `pulumi up` to raise the capacity"]
    stack.up()
    assert (limits(stack), [*sizes(stack).values()], steps_left(stack)) == (LARGE, [4, 4, 4], [])
    assert members.quorums_lost == []


def test_member_is_replaced_during_nospace_alarm(stack, members, monkeypatch):
    monkeypatch.setattr("cli.deployed.cluster_record.controller_status", lambda *_: members.controller.status)
    monkeypatch.setattr("controller.maintenance.Maintenance.run", lambda *_: None)
    stack.up(etcdStorage="4Gi")
    members.no_space = frozenset({100})
    wait_for("the alarm", lambda: "NOSPACE" in members.controller.status["says"])

    replace_member.replace(stack.target().deployment, 1, yes=True)

    assert ([*sizes(stack).values()], members.quorums_lost) == ([1, 4, 1], [])


def test_capacity_waits_for_slow_storage_driver(expansion, stack, monkeypatch):
    monkeypatch.setattr(volume_growth, "TIMEOUT", 5)
    stack.kubelets.disks.is_resizing = False

    stack.apply(etcdStorage="4Gi")
    assert limits(stack) == SMALL
    assert re.search("has not begun to expand .* no resizer.* `ha-counter replace-member 0 ", steps_left(stack)[0])
    report_expansion(stack, "ControllerResizeInProgress")
    assert "still expanding data-etcd-0, data-etcd-1, data-etcd-2" in steps_left(stack)[0]

    stack.kubelets.disks.is_resizing = True
    wait_for("larger volumes", lambda: [*sizes(stack).values()] == [4, 4, 4])
    stack.apply()
    assert (limits(stack), steps_left(stack)) == (LARGE, [])


def test_growth_begins_only_if_quotas_allow_all_of_it(expansion, stack, members):
    set_quota(stack)
    before = state_of(stack)
    for changes, problem in [
        ({}, "requests.storage is 4Gi, but must be at least 13Gi"),
        ({"requests_storage": "10Gi"}, "requests.storage is 10Gi, but must be at least 13Gi"),  # enough for any claim
        ({"requests_storage": "13Gi"}, "(?s)limits.ephemeral-storage .* 18688Mi.*requests.ephemeral-storage .* 4800Mi"),
    ]:
        set_quota(stack, **changes)
        with pytest.raises(CommandError, match=problem):
            stack.up(etcdStorage="4Gi")
    stack.up(etcdStorage="1Gi")
    assert (state_of(stack), steps_left(stack)) == (before, [])

    set_quota(stack, requests_storage="13Gi", requests_ephemeral_storage="4800Mi", limits_ephemeral_storage="18688Mi")
    stack.up(etcdStorage="4Gi")
    assert (limits(stack), steps_left(stack), len(stack.pods("etcd-backup"))) == (LARGE, [], 1)


def test_quota_must_allow_replacing_rounded_volumes(rounding, stack):
    set_quota(stack, requests_ephemeral_storage="100e9", limits_ephemeral_storage="100e9")
    with pytest.raises(CommandError, match=r"requests\.storage is 4Gi, but must be at least 25Gi"):
        stack.apply(etcdStorage="8Gi")
    stack.apply(etcdStorage="1Gi")
    assert (limits(stack), steps_left(stack)) == (SMALL, [])


def test_etcd_quota_never_drops_on_rounded_volumes(rounding, stack):
    stack.apply(etcdStorage="4Gi")
    with pytest.raises(CommandError, match="etcdStorage is '1Gi': it must be '4Gi' or more"):
        stack.apply(etcdStorage="1Gi")
    assert limits(stack) == LARGE


def test_template_of_refused_growth_is_repaired(stack, members, monkeypatch):
    """Release 1.5.0 left such a template behind if a quota refused the larger claims."""
    monkeypatch.setattr("cli.deployed.cluster_record.controller_status", lambda *_: members.controller.status)
    set_quota(stack)
    resize(stack.kube, stack.kube.get(stateful_set(stack.namespace)), "4Gi")
    wait_for("adopted pods", lambda: is_rolled_out(stack.kube.get(stateful_set(stack.namespace))))
    pods = uids(stack, "etcd")

    with pytest.raises(CommandError, match=r"etcd-0 was not replaced: .* exceeded quota"):
        replace_member.replace(stack.target().deployment, 0, yes=True)
    stack.up()

    assert volumes.read(stack.kube, stack.namespace, "etcd").wanted_size == "1Gi"
    assert (steps_left(stack), uids(stack, "etcd")) == ([], pods)


def test_size_that_the_driver_refuses_is_corrected(expansion, stack, monkeypatch):
    stack.kubelets.disks.is_resizing = False
    with patch.object(volume_growth, "TIMEOUT", 0):
        stack.apply(etcdStorage="4Ti")
    report_expansion(stack, "ControllerResizeInfeasible")
    assert re.search("fails to expand .* to 4Ti, .* lower etcdStorage", steps_left(stack)[0])
    with pytest.raises(CommandError, match="etcdStorage is '1Gi': it must be more than '1Gi'"):
        stack.apply(etcdStorage="1Gi")

    def resize_and_start_driver(*arguments):
        resize(*arguments)
        stack.kubelets.disks.is_resizing = arguments[1]["kind"] == "StatefulSet"  # after all claims

    monkeypatch.setattr(volume_growth, "resize", resize_and_start_driver)
    stack.apply(etcdStorage="4Gi")
    assert (limits(stack), [*sizes(stack).values()], steps_left(stack)) == (LARGE, [4, 4, 4], [])


def test_replacement_is_offered_if_attached_volumes_cannot_grow(expansion, stack, monkeypatch):
    monkeypatch.setattr(volume_growth, "TIMEOUT", 0)
    stack.kubelets.disks.is_resizing = False
    stack.apply(etcdStorage="4Gi")
    error = {"type": "ControllerResizeError", "status": "True", "message": "the volume is attached"}
    report_expansion(stack, "ControllerResizeInProgress", conditions=[error])

    assert re.findall(r"ha-counter replace-member (\d)", steps_left(stack)[0]) == ["0", "1", "2"]


def test_volumes_grow_once_expansion_is_allowed(stack, request):
    revisions = stack.kubectl("get", "controllerrevisions", "--output=name")
    stack.apply(etcdStorage="4Gi", snapshotStorage="9Gi")
    assert stack.kubectl("get", "controllerrevisions", "--output=name") == revisions, "no member has to restart yet"

    request.getfixturevalue("expansion")
    wait_for("the API server knows", lambda: resize(stack.kube, first_claim(stack), "4Gi", dry_run=True) is None)
    stack.apply()

    assert [*sizes(stack).values(), *sizes(stack, "nfs").values()] == [4, 4, 4, 9]
    assert (limits(stack), steps_left(stack)) == (LARGE, [])


@pytest.mark.long
def test_claim_without_volume_is_replaced_after_correction(stack):
    stack.apply(etcdStorage="4Ti")
    with patch.object(stack.kubelets.disks, "serve"):  # the driver can't provide such a volume
        stack.kubectl("delete", "pvc/data-etcd-0", "pod/etcd-0")
        wait_for("a new claim", lambda: len(sizes(stack)) == 3)
        stack.apply(etcdStorage="4Gi")
        assert re.match("data-etcd-0 has no volume.* `ha-counter replace-member 0 [^&]*`", steps_left(stack)[0])


@pytest.mark.long
def test_mistyped_size_is_corrected_before_volumes_grow(stack):
    stack.apply(etcdStorage="400Gi")
    stack.apply(etcdStorage="1Gi")
    assert (limits(stack), steps_left(stack)) == (SMALL, [])


@pytest.mark.long
def test_preview_changes_nothing(expansion, stack):
    before = stack.kubectl("get", "statefulset/etcd", "--output=jsonpath={.metadata.uid}"), sizes(stack)
    stack.preview(etcdStorage="4Gi")
    assert (stack.kubectl("get", "statefulset/etcd", "--output=jsonpath={.metadata.uid}"), sizes(stack)) == before


@pytest.mark.parametrize("changes", [4, *(pytest.param(number, marks=pytest.mark.long) for number in (1, 2, 3, 5))])
def test_next_up_finishes_interrupted_growth(expansion, stack, changes):
    """The growth expands three claims, deletes the StatefulSet, creates it, and restores its field managers."""
    pods, request, done = uids(stack, "etcd"), Cluster.request, []

    def interrupted(cluster, method, path, *arguments):
        is_change = method != "GET" and "dryRun" not in f"{path}{arguments}"
        if is_change and re.search("statefulsets|persistentvolumeclaims", path):
            if len(done) == changes:
                raise CommandError("the connection is lost")
            done.append(path)
        return request(cluster, method, path, *arguments)

    with patch.object(Cluster, "request", interrupted), pytest.raises(CommandError, match="the connection is lost"):
        stack.up(etcdStorage="4Gi")
    assert bool([*growth_advice.missing_stateful_sets(stack.kube, stack.namespace)]) == (changes == 4)

    stack.apply()
    assert (limits(stack), [*sizes(stack).values()], uids(stack, "etcd")) == (LARGE, [4, 4, 4], pods)


def test_growth_fits_quota_of_one_stateful_set(expansion, stack):
    stack.kubectl("create", "quota", "one", "--hard=count/statefulsets.apps=1")
    wait_for("the quota applies", lambda: stack.kubectl("get", "quota/one", "--output=jsonpath={.status.used}"))
    stack.apply(etcdStorage="4Gi")
    assert (limits(stack), steps_left(stack)) == (LARGE, [])


@pytest.mark.long
def test_stateful_set_stays_if_new_one_is_denied(stack):
    stack.kubectl("create", "quota", "none", "--hard=count/statefulsets.apps=0")
    wait_for("the quota applies", lambda: stack.kubectl("get", "quota/none", "--output=jsonpath={.status.used}"))
    with pytest.raises(CommandError, match="exceeded quota"):
        stack.up(etcdStorage="4Gi")
    assert volumes.read(stack.kube, stack.namespace, "etcd").wanted_size == "1Gi"


@pytest.mark.long
def test_documented_steps_grow_volumes_of_manifests(expansion, new_stack, tmp_path):
    def render(**settings):
        config = new_stack.target(etcdTls="false", snapshotVolume="none", **settings).config
        return as_stream(run_isolated(lambda: list_resources(config)))

    def apply(manifests):
        (tmp_path / "all.yaml").write_text(manifests)
        new_stack.kubectl("apply", "--server-side", f"--filename={tmp_path / 'all.yaml'}")

    def run_step(number):
        commands = script(steps(ROOT / "docs/operations.md", "With manifests")[number])
        new_stack.shell(commands.replace("kubectl", f"kubectl --namespace {new_stack.namespace}"))

    for zone in "abc":
        new_stack.nodes.add(zone)
    apply(render())
    wait_for("ready members", lambda: [pod.is_ready for pod in new_stack.pods("etcd")] == [True] * 3)
    pods = uids(new_stack, "etcd")

    run_step(2)
    apply(render().replace("  storage: 1Gi", "  storage: 4Gi"))
    run_step(3)
    wait_for("larger volumes", lambda: "have grown" in steps_left(new_stack)[0])
    assert limits(new_stack) == SMALL
    apply(render(etcdStorage="4Gi"))

    assert (limits(new_stack), steps_left(new_stack), uids(new_stack, "etcd")) == (LARGE, [], pods)
