"""`make up` for a stack whose context is a kind cluster. The tests use the real kind with a fake Docker CLI."""

import json
import os
import socket
import sys
from pathlib import Path

import pytest
import yaml

from ha_counter.errors import CommandError
from ha_counter.kube.kubeconfig import contexts_of
from ops import kind
from tests.app.fake_http_server import Answer, FakeHttpServer, json_answer
from tests.app.identities import Identities
from tests.ports import unused_port

NODES = ["try-control-plane", "try-worker", "try-worker2", "try-worker3"]

KINDS = json_answer({"kind": "APIResourceList", "resources": [{"name": "pods", "kind": "Pod", "namespaced": True}]})


@pytest.fixture(autouse=True)
def docker(kind_program, install, tmp_path, monkeypatch):
    """Put kind and the fake Docker CLI on PATH, and return the fake's folder. kind.yaml gets an unused host port."""
    folder = tmp_path / "docker"
    (folder / "containers").mkdir(parents=True)
    (folder / "refused").touch()
    monkeypatch.setenv("FAKE_DOCKER", str(folder))
    stand_in = install("docker", f'exec "{sys.executable}" -IS "{Path(__file__).with_name("fake_docker_cli.py")}" "$@"')
    stand_in.with_name("kind").symlink_to(kind_program)
    monkeypatch.delenv("KIND_EXPERIMENTAL_PROVIDER", raising=False)
    config = tmp_path / "kind.yaml"
    config.write_text(kind.CONFIG.read_text().replace("hostPort: 30180", f"hostPort: {unused_port()}"))
    monkeypatch.setattr(kind, "CONFIG", config)
    monkeypatch.chdir(folder)
    yield folder
    assert (folder / "refused").read_text() == ""


@pytest.fixture(autouse=True)
def api_server(docker, tmp_path):
    """Run a fake API server, which the kubeconfig that kind exports points to."""
    identities = Identities(tmp_path / "identities")
    admin = identities.make("root")
    entries = {
        "cluster": {"server": "https://try-control-plane:6443", "certificate-authority": str(admin.authorities)},
        "user": {"client-certificate": str(admin.certificate), "client-key": str(admin.key)},
        "context": {"cluster": "admin", "user": "admin"},
    }
    kubeconfig = {f"{key}s": [{"name": "admin", key: entry}] for key, entry in entries.items()}
    (docker / "admin.conf").write_text(yaml.safe_dump(kubeconfig))
    with FakeHttpServer({"GET /api/v1": KINDS}, identity=identities.make("kubernetes")) as server:
        (docker / "api_port").write_text(str(server.port))
        yield server


def states(docker):
    return {file.name: json.loads(file.read_text())["state"] for file in (docker / "containers").iterdir()}


def add_stopped_cluster(docker):
    for name in NODES:
        role = name.removeprefix("try-").rstrip("23")
        (docker / "containers" / name).write_text(json.dumps({"cluster": "try", "role": role, "state": "exited"}))


def test_existing_cluster_is_not_created_again(docker):
    kind.up("kind-try", "")
    kind.up("kind-try", "")  # kind refuses to create a cluster that exists

    assert states(docker) == dict.fromkeys(NODES, "running")


def test_stopped_cluster_is_started(docker):
    add_stopped_cluster(docker)

    kind.up("kind-try", "")

    assert states(docker) == dict.fromkeys(NODES, "running")


@pytest.mark.parametrize("has_cluster", [False, True])
def test_kubeconfig_in_home_gets_the_context(docker, home, monkeypatch, has_cluster):
    monkeypatch.setattr(kind, "wait_for", lambda _, connect: connect())
    if has_cluster:
        add_stopped_cluster(docker)

    kind.up("kind-try", "~/clusters")

    assert [*contexts_of(str(home / "clusters"))] == ["kind-try"]
    assert not Path("~").exists()
    assert not (home / ".kube").exists(), "the user's current context must stay"


def test_api_server_without_permissions_is_awaited(docker, api_server):
    """An API server denies requests in the first seconds after it starts, until it has loaded the permissions."""
    add_stopped_cluster(docker)
    api_server.answers["GET /api/v1"] = [Answer(b"{}", 403), KINDS]

    kind.up("kind-try", "")

    assert api_server.requests.count("GET /api/v1") == 2


def test_port_taken_by_another_program_is_reported(docker):
    with socket.create_server(("127.0.0.1", 0)) as server:
        port = server.getsockname()[1]
        kind.CONFIG.write_text(f"hostPort: {port}")
        with pytest.raises(
            CommandError, match=f"port {port} is taken, and the kind cluster needs it: stop the program"
        ):
            kind.up("kind-try", "")
        assert states(docker) == {}

        add_stopped_cluster(docker)
        kind.up("kind-try", "")


def test_interrupted_creation_deletes_the_cluster(docker):
    (docker / "interrupt").touch()

    with pytest.raises(SystemExit):
        kind.up("kind-try", "")

    assert states(docker) == {}
    assert int((docker / "session_of_rm").read_text()) != os.getsid(0), "another Ctrl-C must not reach the deletion"
