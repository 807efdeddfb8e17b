"""A second stack, deployed as on a user's own cluster: with CONTEXT, and with a registry that requires credentials."""

import json
import shutil
import subprocess
from contextlib import ExitStack

import pytest
import requests

from tests.e2e.commands import copy_of_checkout, run
from tests.ports import unused_port
from tools.waiting import wait_for

pytestmark = pytest.mark.long

USER, PASSWORD = "somebody", "open-Sesame-4711"

# The output of `htpasswd -nbB USER PASSWORD`. Registries accept no other hash.
ACCOUNTS = "somebody:$2y$05$abcdefghijklmnopqrstuuMYZ0TM20.9jUadlvr8Mc.5em5oRSzfa\n"


@pytest.fixture
def registry(system, tmp_path):
    """Run a registry beside the cluster. Yields its host and port.

    This machine pushes to localhost, which needs no TLS, while the nodes pull from this machine's gateway address. So
    two registry servers share one storage folder.
    """
    (tmp_path / "accounts").write_text(ACCOUNTS)
    port = unused_port()
    with ExitStack() as stack:
        for host in ("127.0.0.1", system.layout.gateway):
            config = {
                "version": "0.1",
                "storage": {"filesystem": {"rootdirectory": str(tmp_path / "images")}},
                "http": {"addr": f"{host}:{port}", "secret": "of both"},
                "auth": {"htpasswd": {"realm": "images", "path": str(tmp_path / "accounts")}},
            }
            file = tmp_path / f"{host}.yaml"
            file.write_text(json.dumps(config))
            server = stack.enter_context(subprocess.Popen(["docker-registry", "serve", str(file)]))
            stack.callback(server.terminate)
        url = f"http://{system.layout.gateway}:{port}"
        for node in system.layout.nodes:
            mirror = node.folder / f"containerd/certs.d/localhost:{port}/hosts.toml"
            mirror.parent.mkdir()
            stack.callback(shutil.rmtree, mirror.parent)
            mirror.write_text(f'server = "{url}"\n[host."{url}"]\n  capabilities = ["pull", "resolve"]\n')
        wait_for("a registry that asks for a login", lambda: requires_login(url))
        yield f"localhost:{port}"


def requires_login(address):
    try:
        return requests.get(f"{address}/v2/", timeout=10).status_code == 401
    except requests.ConnectionError:
        return False


def test_second_stack_does_not_affect_first(system, registry, tmp_path):
    checkout, second = copy_of_checkout(tmp_path), system.in_namespace("second", 30181)
    config = {
        "registry": f"{registry}/team",
        "registryUser": USER,
        "registryPassword": PASSWORD,
        "namespace": second.namespace,
        "nodePort": str(second.port),
        "counterReplicas": "1",
        "counterCpuRequest": "100m",
        "etcdMembers": "1",
    }
    stack = {"config": {f"ha-counter:{key}": value for key, value in config.items()}}
    (checkout / "Pulumi.second.yaml").write_text(json.dumps(stack))
    count = system.fetch_total()

    def make(target, *arguments):
        command = ["make", target, f"CONTEXT={system.layout.name}", "STACK=second", *arguments]
        return run(command, checkout, **system.layout.environment)

    try:
        assert PASSWORD not in make("up")
        second.get("/increment").raise_for_status()
        make("down")
        assert not second.pods("etcd")
        make("up")
        assert second.fetch_total() == 1
        images = "jsonpath={.items[*].spec.containers[*].image}"
        assert all(
            image.startswith(f"{registry}/team/") for image in second.kubectl("get", "pods", "-o", images).split()
        )
    finally:
        make("destroy", "YES=1")
    assert "namespace/second" not in system.kubectl("get", "namespaces", "-o", "name").split()
    assert system.fetch_total() == count
