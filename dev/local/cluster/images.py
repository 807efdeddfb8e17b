"""Base images, built here from the compiled programs, Debian and conda-forge's Python instead of being pulled.

In the cluster's registry and Docker engine they have their public names, so that manifests and the Dockerfile need no
changes.
"""

import re
import shutil
import tempfile
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path

import docker
import docker.auth

from local import conda_forge
from local.cluster import binaries
from local.cluster.node import PAUSE_IMAGE
from local.docker_images import build, docker_client
from local.layout import Layout
from tools import etcd_programs, files
from tools.commands import run
from tools.folders import cache_root

DOCKERFILE = Path(__file__).parents[3] / "Dockerfile"
# What Python needs besides a minimal Debian. As in the official image, it uses Debian's libraries.
PYTHON_DEPENDENCIES = ("ca-certificates", "libexpat1", "libffi8", "libmpdec4", "libsqlite3-0")
MADE_FROM = "ha-counter.made-from"


@dataclass(frozen=True)
class BaseImage:
    """An image to build: its public name, its Dockerfile instructions, and the files that they add."""

    name: str
    instructions: tuple[str, ...]
    files: Sequence[Path]

    @property
    def made_from(self) -> str:
        """A fingerprint of the files. It uses their folder names, which change whenever the source does."""
        return " ".join(f"{file.parent.name}/{file.name}" for file in self.files)


def dockerfile_image(argument: str) -> str:
    """Return the default of one of the Dockerfile's image arguments, such as ETCD_IMAGE."""
    [default] = re.findall(rf"(?m)^ARG {argument}=(\S+)$", DOCKERFILE.read_text(encoding="utf-8"))
    return str(default)


def build_python_root() -> Path:
    """Return the tar file of the Python base image's file system. Builds it if it does not exist.

    Only one process at a time may build it. Raises CommandError if Python's download or debootstrap fails.
    """
    python = conda_forge.install(["python"], lambda _: None).parent
    # The Debian release, at the end of the official image's tag.
    release = dockerfile_image("PYTHON_IMAGE").rpartition("-")[2]
    target = cache_root() / f"{release}-{python.name}.tar"
    if target.exists():
        return target
    include = f"--include={','.join(PYTHON_DEPENDENCIES)}"
    with files.staging_folder(target) as folder:
        root, tar = folder / "root", folder / "root.tar"
        # debootstrap gets its own mount namespace, so that its mounts disappear with it, even if it is killed.
        run(["unshare", "--mount", "debootstrap", "--variant=minbase", include, release, root])
        _resemble_official_python(root, python)
        run(["tar", "--create", f"--file={tar}", f"--directory={root}", "--exclude=./proc/*", "--exclude=./sys/*", "."])
        tar.rename(target)
    return target


def _resemble_official_python(root: Path, python: Path) -> None:
    """Make a root file system behave like the official Python image.

    Python is in /usr/local, without compiled bytecode. The image also gets this machine's CA certificates and pip
    settings, because the containers that build images use the same network as this machine.
    """
    bytecode = shutil.ignore_patterns("__pycache__")
    shutil.copytree(python, root / "usr/local", symlinks=True, ignore=bytecode, dirs_exist_ok=True)
    for file in ("etc/ssl/certs/ca-certificates.crt", "etc/pip.conf"):
        if Path("/", file).exists():
            shutil.copyfile(Path("/", file), root / file)
    for cache in ("var/cache/apt/archives", "var/lib/apt/lists"):
        shutil.rmtree(root / cache)
        (root / cache / "partial").mkdir(parents=True)


def pause_image() -> BaseImage:
    """Return the image that the nodes would otherwise pull for every pod."""
    instructions = "COPY pause /pause", "USER 65535:65535", 'ENTRYPOINT ["/pause"]'
    return BaseImage(PAUSE_IMAGE, instructions, [binaries.helper("pause")])


def base_images() -> list[BaseImage]:
    """Return the images that the Dockerfile would otherwise pull."""
    python = build_python_root()
    return [
        BaseImage(
            dockerfile_image("ETCD_IMAGE"),
            (f"COPY {' '.join(etcd_programs.PROGRAMS)} /usr/local/bin/", 'ENTRYPOINT ["/usr/local/bin/etcd"]'),
            [binaries.etcd(name) for name in etcd_programs.PROGRAMS],
        ),
        BaseImage(
            dockerfile_image("PYTHON_IMAGE"),
            (f"ADD {python.name} /", "RUN python -B -m ensurepip --default-pip", 'CMD ["python3"]'),
            [python],
        ),
    ]


def fill_build_cache() -> None:
    """Build the Dockerfile's stages, so that a deployment finds their layers in the engine's cache."""
    build("ha-counter/build-cache:latest", {"context": DOCKERFILE.parent, "dockerfile": DOCKERFILE})


def provide(layout: Layout, images: list[BaseImage], progress: Callable[[str], None]) -> None:
    """Build and push the images that the cluster's engine and registry don't have.

    Raises CommandError that names the image.
    """
    for image in images:
        if _made_from(image.name) != image.made_from:
            progress(f"building {image.name}")
            _build_and_push(layout, image)


def _made_from(name: str) -> str | None:
    try:
        return str(docker_client().images.get(name).labels.get(MADE_FROM))
    except docker.errors.ImageNotFound:
        return None


def _build_and_push(layout: Layout, image: BaseImage) -> None:
    """Build and push an image.

    The image is tagged with its public name last, so that the tag also proves that the push succeeded.
    """
    with tempfile.TemporaryDirectory() as context:
        for file in image.files:
            shutil.copy(file, context)
        dockerfile = Path(context, "Dockerfile")
        dockerfile.write_text(
            "\n".join(["FROM scratch", *image.instructions, f'LABEL {MADE_FROM}="{image.made_from}"']), encoding="utf-8"
        )
        built = build(in_registry(layout.registry, image.name), {"context": context, "dockerfile": dockerfile})
    built.push(None)
    built.image.tag(image.name)


def in_registry(registry: str, name: str) -> str:
    """Return an image's reference in a registry that mirrors all other registries.

    Only the host changes, except that Docker Hub's official images also get the prefix `library/`.
    """
    host, path = docker.auth.resolve_repository_name(name)
    return f"{registry}/{path if '/' in path or host != 'docker.io' else f'library/{path}'}"
