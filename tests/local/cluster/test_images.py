import os
import subprocess
import sys
import tarfile
from pathlib import Path

import pytest

from ha_counter.errors import CommandError
from local import conda_forge
from local.cluster import images
from local.cluster.images import BaseImage, base_images, dockerfile_image, in_registry
from tools.folders import cache_root


@pytest.mark.parametrize(
    ("name", "path"),
    [
        ("python:3.13-slim", "library/python:3.13-slim"),
        ("grafana/grafana:12", "grafana/grafana:12"),
        ("docker.io/library/python:3.13", "library/python:3.13"),
        ("registry.k8s.io/pause:3.10", "pause:3.10"),
        ("localhost:5001/team/web:dev", "team/web:dev"),
    ],
)
def test_mirror_keeps_path_of_image(name, path):
    assert in_registry("localhost:5002", name) == f"localhost:5002/{path}"


def test_all_base_images_are_built_locally(monkeypatch):
    """Every base image in the real Dockerfile must be built locally, because an offline cluster can't pull it."""
    monkeypatch.setattr(images, "build_python_root", lambda: Path("python.tar"))
    text = images.DOCKERFILE.read_text()
    arguments = [line.split()[1].partition("=")[0] for line in text.splitlines() if line.startswith("ARG ")]
    built = {image.name for image in base_images()}

    assert {dockerfile_image(argument) for argument in arguments if argument.endswith("_IMAGE")} <= built


def test_local_python_has_the_minor_version_of_the_official_image():
    minor_version = conda_forge.pins()["python"].version.rpartition(".")[0]

    assert dockerfile_image("PYTHON_IMAGE").startswith(f"python:{minor_version}-")


def test_image_is_pushed_once_for_same_files(cluster, engine, tmp_path):
    (tmp_path / "program").touch()
    image = BaseImage("program:1", ("COPY program /",), [tmp_path / "program"])
    reference = f"{cluster.registry}/library/program"

    engine.push_events = [{"error": "no space"}]
    with pytest.raises(CommandError, match=f"image {reference}:1: the push failed: no space"):
        images.provide(cluster, [image], lambda _: None)
    assert engine.stored[0].tags == [f"{reference}:1"], "an image with its public name must be in the registry"

    engine.push_events = []
    for _ in range(2):
        images.provide(cluster, [image], lambda _: None)
    assert engine.stored[0].tags == [f"{reference}:1", "program:1"]
    assert list(engine.registry) == [f"{reference}@{engine.stored[0].id}"]
    assert len(engine.built) == 2


@pytest.fixture
def debootstrap(install):
    """Replace `unshare`, which runs debootstrap, with a script that creates a minimal Debian folder tree.

    Python is already in the cache, so nothing is downloaded.
    """
    programs = conda_forge.programs_folder(["python"])
    programs.mkdir(parents=True)
    (programs / "python").touch()
    install(
        "unshare",
        """
        for root; do :; done
        mkdir -p "$root/usr/local/bin" "$root/etc/ssl/certs" "$root/var/cache/apt/archives" "$root/var/lib/apt/lists"
        eval "$THEN"
        """,
        accepts=[r"--mount debootstrap --variant=minbase --include=\S+ [a-z]+ /\S+"],
    )


@pytest.mark.usefixtures("debootstrap")
def test_python_root_is_built_once(monkeypatch):
    root = images.build_python_root()
    monkeypatch.setenv("THEN", "exit 1")
    assert images.build_python_root() == root

    with tarfile.open(root) as tar:
        assert "./usr/local/bin/python" in tar.getnames()
    assert list(cache_root().glob("*.tar*")) == [root]


@pytest.mark.usefixtures("debootstrap")
def test_killed_build_of_python_root_is_retried():
    code = "from local.cluster import images; images.build_python_root()"
    process = subprocess.run([sys.executable, "-c", code], env={**os.environ, "THEN": "kill -9 $PPID"})
    assert process.returncode == -9
    assert not list(cache_root().glob("*.tar"))

    root = images.build_python_root()

    assert list(cache_root().glob("*.tar*")) == [root]
