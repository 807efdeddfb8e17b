"""The wrapper around the Pulumi CLI: stack files, states, and cleanup after killed runs."""

import json
import os
import shutil
import socket
import subprocess
from unittest.mock import Mock

import pytest
import yaml

from ha_counter.errors import CommandError
from ops import pulumi_cli
from tests.command_fixtures import is_locked
from tests.docs.pages import ROOT
from tests.real_programs.pulumi_project import files_below, resource
from tests.tools.in_memory_kube import InMemoryKube

TRACKED = b"""# What makes the dev stack special.
config:
    ha-counter:spread:   required
    ha-counter:registry: of-the-stack
    ha-counter:registryPassword: 089
"""


@pytest.fixture
def cli(project):
    project.stack_file("dev").write_bytes(TRACKED)
    return project.cli()


@pytest.fixture
def backend(home):
    """Return the context's folder, with our own backend and our copies of stack files."""
    return home / ".local/state/ha-counter/pulumi/test"


def test_cli_runs_unattended_without_changing_checkout(cli, project, backend, capfd):
    checkout = files_below(project.folder)

    cli.preview()
    assert "fixed-settings" in capfd.readouterr().out
    with pytest.raises(CommandError, match="does not have output property 'config'"):
        cli.output("config")

    cli.up()
    assert cli.output("config") == "required of-the-stack 089", "without quotes, Pulumi reads 089 as a number"
    stacks = project.type("stack", "ls", "--json", PULUMI_BACKEND_URL=backend.as_uri())
    assert [(each["name"], each["current"]) for each in json.loads(stacks)] == [("dev", False)]

    cli.down()
    with pytest.raises(CommandError, match="does not have output property 'config'"):
        cli.output("config")
    assert files_below(project.folder) == checkout


def test_stack_file_copy_is_updated_and_keeps_salt(cli, project, backend):
    def read_copy():
        return yaml.safe_load((backend / "Pulumi.dev.yaml").read_text())

    project.cli(registry="localhost:5001").up()
    assert cli.output("config") == "required localhost:5001 089"
    salt = read_copy()["encryptionsalt"]
    # Only Pulumi Cloud supports `environment`, so the CLI can't run with this stack file.
    project.stack_file("dev").write_bytes(TRACKED + b"environment: [org/prod]\n")
    cli._prepare()
    project.stack_file("dev").write_bytes(TRACKED.replace(b"required", b"preferred"))

    cli.up()

    assert cli.output("config") == "preferred of-the-stack 089"
    assert (read_copy()["encryptionsalt"], "environment" in read_copy()) == (salt, False)


def test_cli_failure_is_reported_without_changing_stack_file(cli, project, tmp_path, monkeypatch):
    with monkeypatch.context() as patch:
        patch.setenv("PULUMI_BACKEND_URL", (tmp_path / "missing").as_uri())
        with pytest.raises(CommandError, match=r"(?s)failed with exit code.*unable to open"):
            cli.up()

    with pytest.raises(CommandError, match="`make status` shows why pods are not ready"):
        project.cli(fails="yes").up()
    assert project.stack_file("dev").read_bytes() == TRACKED


def test_missing_images_are_rebuilt(cli, project, engine, monkeypatch):
    def image(kind, output, reference):
        return resource(f"docker:index/{kind}", reference, outputs={output: reference})

    engine.pull("counter:1", b"counter")
    [existing_image] = engine.stored
    engine.registry[f"localhost:5000/etcd@{existing_image.id}"] = existing_image
    missing = [
        image("image:Image", "repoDigest", "sha256:0"),
        image("tag:Tag", "targetImage", "counter:0"),
        image("image:Image", "repoDigest", "localhost:5000/etcd@sha256:0"),
    ]
    project.import_state(
        cli,
        image("image:Image", "repoDigest", existing_image.id),
        image("tag:Tag", "targetImage", "counter:1"),
        image("image:Image", "repoDigest", f"localhost:5000/etcd@{existing_image.id}"),
        *missing,
    )
    engine.reachable = False
    with pytest.raises(CommandError, match="the Docker engine at the default socket does not answer"):
        cli.preview()
    engine.reachable = True
    spy = Mock(wraps=pulumi_cli.run_interactive)
    monkeypatch.setattr(pulumi_cli, "run_interactive", spy)

    cli.up()

    command = spy.call_args.args[0]
    assert [word for word in command if word.startswith("--re")] == [
        "--refresh",
        *(f"--replace={each['urn']}" for each in missing),
    ]


def test_stack_with_object_is_found(project, home, backend):
    def service(stack, uid):
        return resource("kubernetes:core/v1:Service", uid, stack, outputs={"metadata": {"uid": uid}})

    first, second, new = (project.cli(stack) for stack in ("a", "b", "c"))
    assert new.stack_with("of-a") is None
    assert not backend.exists()

    project.import_state(first, service("a", "of-a"), service("a", "of-both"))
    project.import_state(second, service("b", "of-both"), resource("test:index:Odd", "x", "b", outputs={"metadata": 1}))
    before = files_below(home / ".local")

    assert (new.stack_with("of-a"), new.stack_with("of-nobody")) == ("a", None)
    assert files_below(home / ".local") == before
    (backend / "Pulumi.b.yaml").unlink()
    assert second.stack_with("of-both") == "b"


# After a killed run.


@pytest.mark.parametrize("command", ["up", "down"])
def test_object_of_interrupted_creation_is_deleted(cli, project, monkeypatch, command):
    kube = InMemoryKube()
    monkeypatch.setattr(pulumi_cli, "Kube", lambda *_: kube)

    def make_pending(name, manager="pulumi-kubernetes-1234", **options):
        metadata = {"namespace": "counters", "name": name}
        item = {"apiVersion": "v1", "kind": "Service", "metadata": metadata}
        kube.put({**item, "spec": {}, "metadata": {**metadata, "managedFields": [{"manager": manager}]}})
        return resource("kubernetes:core/v1:Service", name, inputs=item, **options)

    known = make_pending("known")
    pending = (
        make_pending("half"),
        make_pending("kept", retainOnDelete=True),
        make_pending("theirs", "kubectl"),
        known,
    )
    project.import_state(cli, known, creating=pending, context="other")
    getattr(cli, command)()
    assert kube.deleted == [], "the stack was deployed to another cluster"

    project.import_state(cli, known, creating=pending)
    getattr(cli, command)()

    assert kube.deleted == ["Service counters/half"]
    assert not cli._read_state().get("pending_operations")


@pytest.mark.parametrize("command", ["up", "down"])
def test_command_locks_its_stack(cli, monkeypatch, command):
    """Without the lock, objects that another run is still creating would look like leftovers of a killed run."""
    lock = cli.config.state_file.with_suffix(".lock")
    original_run, locked = subprocess.run, []

    def run(*arguments, **more):
        locked.append(lock.exists() and is_locked(lock))
        return original_run(*arguments, **more)

    monkeypatch.setattr(subprocess, "run", run)

    getattr(cli, command)()

    assert locked
    assert all(locked)


def test_lock_of_ended_process_is_removed(cli, backend):
    lock = backend / ".pulumi/locks/organization/ha-counter/dev/3c2c9f8a.json"
    cli.down()

    def is_removed(pid, hostname):
        lock.parent.mkdir(parents=True, exist_ok=True)
        lock.write_text(json.dumps({"pid": pid, "username": "root", "hostname": hostname}))
        try:
            cli.down()
        except CommandError:  # the CLI refuses to change a stack that is locked
            assert lock.exists()
            return False
        return True

    this_host = socket.gethostname()
    with subprocess.Popen(["true"]) as process:
        os.waitid(os.P_PID, process.pid, os.WEXITED | os.WNOWAIT)
        assert is_removed(process.pid, this_host), "its parent has not noticed its end yet"
    assert is_removed(process.pid, this_host)
    assert not is_removed(process.pid, "elsewhere")
    assert not is_removed(os.getpid(), this_host)


# After `make destroy`.


@pytest.mark.parametrize("compression", ["GZIP", "ZSTD"])
def test_compressed_state_is_deleted_with_its_backups(cli, backend, monkeypatch, compression):
    """The pinned CLI does not know ZSTD yet, and writes plain files then."""
    cli.delete_state()  # the stack was never deployed
    monkeypatch.setenv(f"PULUMI_DIY_BACKEND_{compression}", "true")
    monkeypatch.setenv("PULUMI_RETAIN_CHECKPOINTS", "true")
    cli.up()

    cli.delete_state()

    assert [file.name for file in files_below(backend) if not file.name.startswith("meta.yaml")] == []


def test_user_backend_forgets_only_stack_of_this_context(cli, project, tmp_path, monkeypatch):
    (tmp_path / "mine").mkdir()
    monkeypatch.setenv("PULUMI_BACKEND_URL", (tmp_path / "mine").as_uri())

    for context, stacks in (("other", ["dev"]), ("test", [])):
        project.import_state(cli, context=context)
        cli.delete_state()
        assert [each["name"] for each in json.loads(project.type("stack", "ls", "--json"))] == stacks
    assert project.stack_file("dev").read_bytes() == TRACKED


def test_missing_package_names_the_command(project, capfd):
    """The project's virtual environment lacks the providers' packages."""
    shutil.copytree(ROOT / "infra", project.folder / "program", dirs_exist_ok=True)

    with pytest.raises(CommandError):
        project.cli().up()

    output = "".join(capfd.readouterr())
    assert "(No module named 'pulumi_kubernetes'). Run `pulumi install`" in output
    assert "Traceback" not in output
