"""Tests with the real Pulumi CLI, kind and kubectl, from conda-forge. They need neither a cluster nor root."""

import os
import sysconfig
import venv
from pathlib import Path

import pytest

from local import conda_forge
from local.cluster import binaries
from ops import pulumi_cli, stack_config
from tests.command_fixtures import *  # noqa: F403
from tests.real_programs.pulumi_project import PROGRAM, PROJECT_FILE, Project
from tests.time_limit import skip_after


def pytest_runtest_setup():
    skip_after(share=0.5)  # leave time for the most important tests on a local cluster, which run later


def _programs_of(*packages):
    if not conda_forge.runs_here():
        pytest.skip(f"{packages[0]} is for Linux on x86-64")
    return conda_forge.install(packages, print)


# Session fixtures run before a test gets its own home directory, so the binaries are installed into the user's cache.


@pytest.fixture(scope="session")
def kind_program():
    return _programs_of("kubernetes-kind") / "kind"


@pytest.fixture(scope="session")
def kubectl_program():
    return _programs_of(*binaries.KUBERNETES) / "kubectl"


@pytest.fixture(scope="session", params=["pinned", pytest.param("installed", marks=pytest.mark.long)])
def pulumi_program(request):
    """Return the path of conda-forge's CLI, or of the one that the user has installed."""
    if request.param == "pinned":
        # This CLI is too old for our Pulumi program, and has no providers. It is sufficient for testing stacks, states,
        # passphrases and backends.
        return _programs_of("pulumi-core", "pulumi-sdk-python") / "pulumi"
    return Path(pulumi_cli.path() or pytest.skip("there is no `pulumi` on PATH; `make pulumi-cli` installs it"))


@pytest.fixture(scope="session")
def virtualenv(tmp_path_factory):
    """Return a virtual environment with the Pulumi SDK, but without provider packages, which would cause downloads."""
    folder = tmp_path_factory.mktemp("virtualenv")
    venv.create(folder, symlinks=True)
    [packages] = folder.glob("lib/*/site-packages")
    for package in Path(sysconfig.get_path("purelib")).iterdir():
        if not package.name.startswith("pulumi_") and package.suffix != ".dist-info":
            (packages / package.name).symlink_to(package)
    return folder


@pytest.fixture
def project(pulumi_program, virtualenv, home, tmp_path, monkeypatch):
    """Create a checkout with a tiny program, and put the CLI on PATH."""
    for variable in [name for name in os.environ if name.startswith("PULUMI_")]:
        monkeypatch.delenv(variable)
    # The CLI ignores HOME. Without this, `pulumi login` would overwrite the user's credentials.
    monkeypatch.setenv("PULUMI_HOME", str(home / ".pulumi"))
    monkeypatch.setenv("PULUMI_DISABLE_AUTOMATIC_PLUGIN_ACQUISITION", "true")
    monkeypatch.setenv("PATH", str(pulumi_program.parent), prepend=os.pathsep)
    folder = tmp_path / "project"
    (folder / "program").mkdir(parents=True)
    (folder / "program/__main__.py").write_text(PROGRAM)
    (folder / "Pulumi.yaml").write_text(PROJECT_FILE.format(virtualenv=virtualenv))
    for module in (pulumi_cli, stack_config):
        monkeypatch.setattr(module, "PROJECT_FOLDER", folder)
    return Project(folder, str(pulumi_program))
