"""Tests of where the Kubernetes scheduler places a new deployment's members, in clusters shared with other tenants.

The initial placement matters because a member's volume can't move, so the member stays where it was first scheduled.
"""

import random
from collections import Counter
from functools import cache

import pytest
from kubernetes import client

from ha_counter.config.node_filter import ZONE
from ops import stack_config
from ops.engine.listing import list_resources
from tests.control_plane.nodes import MEBIBYTES, MILLICORES
from tests.ops.engine.small_programs import run_isolated
from tools.waiting import wait_for

DEPLOYMENTS = 40
NAMESPACE = "default"

# These tests describe a cluster by listing each node's zone, so "aab" means two nodes in zone a and one in zone b.
NO_ZONES = ["", "", ""]


@pytest.fixture
def deploy(api, nodes):
    """Return a generator function that creates nodes, and repeatedly schedules a set of members on them.

    For each round, it yields the list of the members' nodes, with "" for a member that stays pending.
    """
    core, dice = client.CoreV1Api(api), random.Random(1)
    wait_for("the default account", lambda: core.list_namespaced_service_account(NAMESPACE).items)

    def schedule(pods):
        """Create pods, and return their nodes once the scheduler has decided on all of them."""
        names = [core.create_namespaced_pod(NAMESPACE, pod).metadata.name for pod in pods]

        def decided():
            live = [pod for pod in core.list_namespaced_pod(NAMESPACE).items if pod.metadata.name in names]
            return all(pod.status.conditions for pod in live) and [pod.spec.node_name or "" for pod in live]

        return wait_for("the scheduler's decisions", decided)

    def deployments(zones, member, size=3, count=DEPLOYMENTS):
        names = [nodes.add(zone) for zone in zones]
        for _ in range(count):
            core.delete_collection_namespaced_pod(NAMESPACE, grace_period_seconds=0)
            assert all(schedule([other_tenant(name, share=dice.uniform(0.01, 0.5)) for name in names]))
            yield schedule([member] * size)

    yield deployments
    core.delete_collection_namespaced_pod(NAMESPACE, grace_period_seconds=0)


def other_tenant(node, share):
    """Return a pod that takes a share of a node."""
    requests = {"cpu": f"{int(MILLICORES * share)}m", "memory": f"{int(MEBIBYTES * share)}Mi"}
    container = {"name": "other", "image": "other", "resources": {"requests": requests}}
    spec = {"nodeSelector": {"kubernetes.io/hostname": node}, "containers": [container]}
    return {"metadata": {"generateName": "other-"}, "spec": spec}


@cache
def member_pod(**settings):
    """Return a member's pod as the Pulumi program defines it, reduced to the fields that the scheduler uses."""
    objects = run_isolated(lambda: list_resources(stack_config.load("dev", settings))).objects
    [stateful_set] = [each for each in objects if (each["kind"], each["metadata"]["name"]) == ("StatefulSet", "etcd")]
    template = stateful_set["spec"]["template"]
    spec = {key: template["spec"][key] for key in ("topologySpreadConstraints", "affinity", "nodeSelector")}
    [container] = template["spec"]["containers"]
    spec["containers"] = [{key: container[key] for key in ("name", "image", "resources")}]
    return {"metadata": {"generateName": "etcd-", "labels": template["metadata"]["labels"]}, "spec": spec}


def changed(pod, **spec):
    return {**pod, "spec": {**pod["spec"], **spec}}


def per_zone(nodes, member_nodes):
    """Return the number of members per zone, in descending order. Zones without members are omitted."""
    return tuple(count for _, count in Counter(nodes.zones[node] for node in member_nodes if node).most_common())


@pytest.mark.parametrize(
    ("zones", "size", "expected"),
    [
        ("aabbcc", 3, (1, 1, 1)),
        ("aaaabbbbcccc", 3, (1, 1, 1)),
        (NO_ZONES, 3, (3,)),
        ("aaaaabc", 3, (1, 1, 1)),
        ("aabbcc", 5, (2, 2, 1)),
        ("aaabbc", 5, (2, 2, 1)),
        ("aabb", 3, (2, 1)),
    ],
)
def test_members_spread_over_zones_and_nodes(deploy, nodes, zones, size, expected):
    placements = [*deploy(zones, member_pod(), size)]

    assert {per_zone(nodes, each) for each in placements} == {expected}
    assert {len(set(each)) for each in placements} == {size}


@pytest.mark.parametrize("zones", ["aabbcc", "aaaabbbbcccc"])
def test_spread_over_nodes_alone_crowds_a_zone(deploy, nodes, zones):
    assert any(per_zone(nodes, each) != (1, 1, 1) for each in deploy(zones, changed(member_pod(), affinity=None)))


def test_second_constraint_crowds_nodes_without_zones(deploy):
    """This result is why the program spreads over zones with an anti-affinity, and not with a second constraint."""
    [by_node] = member_pod()["spec"]["topologySpreadConstraints"]
    member = changed(member_pod(), affinity=None, topologySpreadConstraints=[by_node, {**by_node, "topologyKey": ZONE}])

    assert any(len(set(each)) < 3 for each in deploy(NO_ZONES, member))


@pytest.mark.parametrize(
    ("spread", "zones", "size", "expected"),
    [
        ("zones", "aabbcc", 3, (1, 1, 1)),
        ("zones", "aaaabc", 5, (2, 2, 1)),
        ("zones", "abc", 7, (3, 2, 2)),
        # In the next three cases, the members that don't fit stay pending.
        ("zones", "aabb", 3, (1, 1)),
        ("zones", "aaabbb", 5, (2, 2)),
        ("zones", NO_ZONES, 3, ()),
        ("required", "aabbcc", 3, (1, 1, 1)),
        ("required", "aaa", 3, (3,)),
        ("required", NO_ZONES, 3, (3,)),
        ("required", "ab", 3, (1, 1)),
    ],
)
def test_members_stay_pending_only_beyond_the_limit(deploy, nodes, spread, zones, size, expected):
    member = member_pod(spread=spread, etcdMembers=str(size))

    assert {per_zone(nodes, each) for each in deploy(zones, member, size, count=5)} == {expected}
