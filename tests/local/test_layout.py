import shutil
from itertools import pairwise
from pathlib import Path
from unittest.mock import Mock

import pytest

from ha_counter.errors import CommandError
from local import layout
from local.layout import MAX_CLUSTERS, Layout, existing_layout, find_layout, find_or_create, locked, release
from tools.folders import cache_root, user_state_root

ALL_CLUSTERS = [Layout(f"cluster-{index}", index, layout.MAX_SIZE) for index in range(MAX_CLUSTERS)]


def test_cluster_gets_lowest_free_index():
    one, two, _ = [find_or_create(name) for name in ("one", "two", "three")]
    assert find_or_create("two") == find_layout("two") == two
    assert two.index == 1

    release(one)

    assert find_layout("one") is None
    assert find_or_create("four").index == 0


def test_number_of_clusters_is_limited():
    for index in range(MAX_CLUSTERS):
        find_or_create(f"cluster-{index}")

    with pytest.raises(CommandError, match="cluster 'more': there are 16 clusters already"):
        find_or_create("more")


@pytest.mark.parametrize("name", ["", "-a", "a-", "A", "a.b", "a/b", "..", "a" * 41])
def test_invalid_cluster_name_is_rejected(name):
    with pytest.raises(CommandError, match="up to 40 lower-case letters, digits and inner dashes"):
        find_or_create(name)


def test_locking_path_as_name_removes_nothing(tmp_path):
    other = tmp_path / "mine.removed"
    other.mkdir()

    with pytest.raises(CommandError, match="up to 40 lower-case letters"), locked(str(tmp_path / "mine")):
        pass
    assert other.exists()


def test_cluster_keeps_its_number_of_nodes():
    assert len(find_or_create("one", 5).nodes) == 5
    assert find_or_create("one").size == 5

    with pytest.raises(CommandError, match="cluster 'one' has 5 nodes, not 3; destroy it first"):
        find_or_create("one", 3)


def test_root_owned_cluster_rejects_other_users(monkeypatch):
    find_or_create("test").pki.mkdir()
    assert existing_layout("test") == find_layout("test")
    monkeypatch.setattr("os.access", lambda *_: False)

    with pytest.raises(CommandError, match="local cluster 'test' requires root; use sudo"):
        existing_layout("test")


def test_next_command_finishes_killed_removal(monkeypatch):
    one = find_or_create("one")
    one.pki.mkdir()

    with monkeypatch.context() as patch:
        patch.setattr(shutil, "rmtree", Mock(side_effect=KeyboardInterrupt))
        with pytest.raises(KeyboardInterrupt):
            release(one)
    assert find_layout("one") is None

    with locked("one"):
        assert not layout.STATE_ROOT.exists()


def test_clusters_share_no_interfaces_or_networks():
    machines = [machine for cluster in ALL_CLUSTERS for machine in (cluster.control_plane, *cluster.nodes)]
    interfaces = [*(cluster.bridge for cluster in ALL_CLUSTERS), *(machine.veth for machine in machines)]
    addresses = [*(cluster.gateway for cluster in ALL_CLUSTERS), *(machine.address for machine in machines)]
    networks = [machine.pod_network for machine in machines] + [cluster.service_network for cluster in ALL_CLUSTERS]

    for things in (interfaces, addresses, [machine.netns for machine in machines]):
        assert len(set(things)) == len(things)
    assert max(map(len, interfaces)) < 16  # Linux' IFNAMSIZ
    ordered = sorted(networks)
    assert not any(one.overlaps(other) for one, other in pairwise(ordered))
    for cluster in ALL_CLUSTERS:
        assert cluster.node_network.subnet_of(cluster.control_plane.pod_network)
        assert not any(address in cluster.build_network for address in addresses)


def test_user_folders_follow_xdg_variables(home, monkeypatch):
    assert (cache_root(), user_state_root()) == (home / ".cache/ha-counter", home / ".local/state/ha-counter")

    monkeypatch.setenv("XDG_CACHE_HOME", "/cache")
    monkeypatch.setenv("XDG_STATE_HOME", "/state")

    assert (cache_root(), user_state_root()) == (Path("/cache/ha-counter"), Path("/state/ha-counter"))
