"""Platform detection, and loading images into nodes. Stub scripts replace kind, k3d and minikube."""

import pulumi
import pytest
import yaml

from ha_counter.checks.platform import common_platform, detect_platform, node_selector
from ha_counter.config.node_filter import NodeFilter
from ha_counter.kube.image_loader import load_into_nodes
from tests.api_server import write_kubeconfig
from tests.app.fake_http_server import FakeHttpServer, json_answer
from tests.infra.configs import dev_config
from tests.infra.program_run import run_program

# The output of minikube 1.38 after a failure (pkg/minikube/machine/cache_images.go). It exits with 0 nevertheless.
FAILURE = """\
I1221 00:17:47.123456   77 cache_images.go:86] LoadCachedImages start: [ha-counter-etcd:1]
I1221 00:17:48.123457   77 cache_images.go:265] failed pushing to: mine-m02"""


MINIKUBE = {"extensions": [{"name": "context_info", "extension": {"provider": "minikube.sigs.k8s.io"}}]}


@pytest.fixture
def kubeconfig(tmp_path):
    """Return a function that writes a kubeconfig whose context `mine` refers to the given cluster."""

    def write(cluster, **more):
        entry = {"name": "mine", "context": {"cluster": cluster, "user": "me", **more}}
        (tmp_path / "config").write_text(yaml.safe_dump({"clusters": [], "users": [], "contexts": [entry]}))
        return str(tmp_path / "config")

    return write


@pytest.mark.parametrize(
    ("cluster", "more", "program", "arguments"),
    [
        ("kind-try", {}, "kind", "load docker-image --name try ha-counter-etcd:1"),
        ("k3d-try", {}, "k3d", "image import --cluster try ha-counter-etcd:1"),
        ("kind-of", MINIKUBE, "minikube", "image load --alsologtostderr --profile kind-of ha-counter-etcd:1"),
    ],
)
def test_kubeconfig_determines_program_that_loads_images(
    install, tmp_path, kubeconfig, cluster, more, program, arguments
):
    install(program, f'echo "$*" > {tmp_path}/log', accepts=[arguments])

    load_into_nodes(["ha-counter-etcd:1"], "mine", kubeconfig(cluster, **more))

    assert (tmp_path / "log").read_text() == f"{arguments}\n"


def test_nodes_get_only_missing_images(monkeypatch):
    loaded = []
    monkeypatch.setattr("ha_counter.resources.images.load_into_nodes", lambda images, *_: loaded.append(images))
    tags = [f"ha-counter-{image}:{'0' * 16}" for image in ("counter", "etcd", "controller", "backup", "nfs")]
    config = dev_config() | {"context": "kind-try", "imageDelivery": "load", "registry": ""}

    def load(*copied, cluster):
        run_program(config, stashed={"images-in-nodes": {"images": copied, "cluster": cluster}})
        return loaded.pop()

    assert load("ha-counter-counter:old", *tags[1:], cluster=None) == tags[:1]
    assert load(*tags, cluster="made anew") == tags


def test_docker_desktop_needs_no_loading(kubeconfig, monkeypatch):
    monkeypatch.setenv("PATH", "")

    load_into_nodes(["ha-counter-etcd:1"], "mine", kubeconfig("docker-desktop"))


def test_loading_into_unknown_cluster_is_rejected(kubeconfig):
    with pytest.raises(RuntimeError, match="not the cluster 'prod' of context 'mine': set imageDelivery to push"):
        load_into_nodes(["ha-counter-etcd:1"], "mine", kubeconfig("prod"))


def test_failed_loading_names_reason(install, kubeconfig, monkeypatch):
    with monkeypatch.context() as patch:
        patch.setenv("PATH", "")
        with pytest.raises(RuntimeError, match="needs `kind`, and that is not on PATH"):
            load_into_nodes(["image"], "mine", kubeconfig("kind-try"))
    install("kind", "echo no nodes found; exit 1", accepts=["load docker-image --name try image"])
    with pytest.raises(RuntimeError, match="failed with exit code 1: no nodes found"):
        load_into_nodes(["image"], "mine", kubeconfig("kind-try"))
    install("minikube", f"echo '{FAILURE}'", accepts=["image load --alsologtostderr --profile mine image"])
    with pytest.raises(RuntimeError, match="failed pushing to: mine-m02"):
        load_into_nodes(["image"], "mine", kubeconfig("mine", **MINIKUBE))


@pytest.fixture
def cluster(tmp_path):
    """Return a function that builds the settings for a cluster whose nodes have the given architectures."""

    def of(*architectures, taint=""):
        others = ("machineID", "systemUUID", "bootID", "kernelVersion", "osImage", "containerRuntimeVersion")
        info = dict.fromkeys((*others, "kubeletVersion", "kubeProxyVersion", "operatingSystem"), "")
        nodes = [{"spec": {}, "status": {"nodeInfo": {**info, "architecture": each}}} for each in architectures]
        if taint:
            nodes[0]["spec"] = {"taints": [{"key": taint, "effect": "NoSchedule"}]}
        server.answers["GET /api/v1"] = json_answer({"resources": [{"kind": "Node", "name": "nodes"}]})
        server.answers["GET /api/v1/nodes"] = json_answer({"items": nodes})
        return {"context": "test", "kubeconfig": str(kubeconfig), "node_selector": "", "tolerations": ""}

    with FakeHttpServer() as server:
        kubeconfig = write_kubeconfig(tmp_path, server.url)
        yield of


def test_nodes_of_several_architectures_are_rejected(cluster):
    with pytest.raises(pulumi.RunError, match="set `platform` to linux/amd64 or linux/arm64"):
        detect_platform(cluster("amd64", "arm64"))


def test_unschedulable_nodes_do_not_affect_platform(cluster):
    assert detect_platform(cluster("amd64", "arm64", "arm64", taint="kubernetes.io/arch")) == "linux/arm64"
    assert detect_platform(cluster("arm64", taint="node.kubernetes.io/not-ready")) == "linux/arm64"
    systems = {"windows": "amd64", "linux": "arm64"}
    nodes = [{"status": {"nodeInfo": {"operatingSystem": os, "architecture": systems[os]}}} for os in systems]
    assert common_platform(nodes, NodeFilter(), "test") == "linux/arm64"


def test_cluster_without_nodes_gets_amd64_images(cluster):
    assert detect_platform(cluster()) == "linux/amd64"
    assert detect_platform(cluster() | {"node_selector": "kubernetes.io/arch=arm64"}) == "linux/arm64"


def test_tolerated_nodes_affect_platform(cluster):
    settings = cluster("amd64", "arm64", taint="dedicated") | {"tolerations": "dedicated"}
    with pytest.raises(pulumi.RunError, match="have several architectures"):
        detect_platform(settings)


@pytest.mark.parametrize(
    ("platform", "selector"),
    [("linux/arm/v7", {"kubernetes.io/arch": "arm"}), ("linux/any", {}), (None, {})],
)
def test_node_selector_follows_platform(platform, selector):
    """The selector always requires Linux, because clusters may also have Windows nodes."""
    assert node_selector(platform) == {"kubernetes.io/os": "linux", **selector}


def test_unlistable_nodes_cause_warning(cluster, capsys):
    assert detect_platform(cluster() | {"context": "other"}) is None
    assert "The nodes of context 'other' can't be listed" in capsys.readouterr().err
