"""Building and pushing images with Docker. Unchanged layers come from Docker's cache."""

import os
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import docker
from docker.models.images import Image
from docker.utils import parse_repository_tag, version_lt

from ha_counter.errors import CommandError
from tools.commands import run

# The API version of Docker 23, which made buildx the default. Earlier engines have no containerd image store, so we use
# the classic builder with them, as their own `docker build` does.
_MIN_BUILDX_API = "1.42"


@dataclass(frozen=True)
class BuiltImage:
    """An image in this machine's Docker engine.

    `name` is REGISTRY/REPOSITORY:TAG. `has_changed` is true unless the name already referred to this image.
    """

    name: str
    image: Image
    has_changed: bool

    @property
    def digest(self) -> str | None:
        """The image's REGISTRY/REPOSITORY@DIGEST, or None if it was never pushed there."""
        repository = parse_repository_tag(_name_in_docker(self.name))[0]
        return next((str(each) for each in self.image.attrs["RepoDigests"] if each.startswith(f"{repository}@")), None)

    def push(self, credentials: dict[str, str] | None) -> str:
        """Push the layers that the registry lacks, and return the image's digest. Raises CommandError.

        If `credentials` is None, Docker uses the credentials from `docker login`.
        """
        try:
            for event in docker_client().images.push(self.name, stream=True, decode=True, auth_config=credentials):
                if "error" in event:
                    raise CommandError(f"image {self.name}: the push failed: {event['error']}")
        except docker.errors.APIError as error:
            raise CommandError(f"image {self.name}: the push failed: {error.explanation or error}") from error
        self.image.reload()
        if self.digest is None:
            raise CommandError(f"image {self.name}: pushed, but the registry reported no digest for it")
        return self.digest


def build(name: str, build_args: dict[str, Any]) -> BuiltImage:
    """Build an image from the Pulumi program's `docker.DockerBuildArgs`.

    Raises CommandError with the build's last lines, or as `require_builder` does.
    """
    client = docker_client()
    previous_images = client.images.list(_name_in_docker(name))
    context, dockerfile = (str(Path(build_args[key]).resolve()) for key in ("context", "dockerfile"))
    target, platform = build_args.get("target"), build_args.get("platform")
    if builder := _buildx_builder(client):
        _build_with_buildx(builder, context, {"tag": name, "file": dockerfile, "target": target, "platform": platform})
        image = client.images.get(_name_in_docker(name))
        return BuiltImage(name, image, image not in previous_images)
    require_builder(platform)
    try:
        image, _ = client.images.build(
            path=context, dockerfile=dockerfile, target=target, platform=platform, tag=name, rm=True, forcerm=True
        )
    except docker.errors.BuildError as error:
        lines = [str(event.get("stream") or event.get("error") or "").rstrip() for event in error.build_log]
        tail = "\n".join([line for line in lines if line][-12:])
        raise CommandError(f"image {name}: the build failed:\n{tail}") from error
    except docker.errors.APIError as error:
        raise CommandError(f"image {name}: the build failed: {error.explanation or error}") from error
    return BuiltImage(name, image, image not in previous_images)


def require_builder(platform: str | None) -> None:
    """Raise CommandError if a build for this platform needs buildx, and buildx is missing.

    With the containerd image store, the classic builder builds only for the engine's own platform (moby/moby#47823).
    """
    client = docker_client()
    own_platform = "{Os}/{Arch}".format_map(client.version())
    if platform is None or platform.split("/")[:2] == own_platform.split("/"):
        return
    has_containerd_store = ["driver-type", "io.containerd.snapshotter.v1"] in (client.info()["DriverStatus"] or [])
    if has_containerd_store and not _buildx_builder(client):
        raise CommandError(
            f"Docker can't build images for {platform} without buildx, because its engine is for {own_platform} and "
            "uses the containerd image store. Install the `docker` command with buildx, so that `docker buildx "
            "version` works. The package is docker-buildx in Debian, Ubuntu and Homebrew, and docker-buildx-plugin in "
            "Docker's own repositories"
        )


def _buildx_builder(client: docker.DockerClient) -> str | None:
    """Return buildx' name for the builder inside the engine, or None if the classic builder must be used.

    The builder that the user selected may run in a container or on another machine, without the engine's images.
    """
    if version_lt(client.version()["ApiVersion"], _MIN_BUILDX_API):
        return None
    try:
        run(["docker", "buildx", "version"])
        return run(["docker", "context", "show"]).strip()
    except CommandError, FileNotFoundError:
        return None


def _build_with_buildx(builder: str, context: str, options: dict[str, str | None]) -> None:
    """Build an image into the engine. Options without a value are left out. Raises CommandError."""
    # A provenance attestation contains the build time, so every build would get a new digest and cause a rollout of all
    # pods.
    command = ["docker", "buildx", "build", f"--builder={builder}", "--provenance=false", "--load", "--progress=plain"]
    try:
        run([*command, *(f"--{key}={value}" for key, value in options.items() if value), context])
    except CommandError as error:
        raise CommandError(f"image {options['tag']}: the build failed: {error}") from error


def _name_in_docker(name: str) -> str:
    """Return the image's name as Docker lists it: without the `docker.io/` prefix."""
    return name.removeprefix("docker.io/")


def docker_client() -> docker.DockerClient:
    """Return a client of the Docker engine that DOCKER_HOST names. Raises CommandError if it does not answer."""
    try:
        client = docker.from_env(timeout=600)
        client.ping()
    except docker.errors.DockerException as error:
        address = os.environ.get("DOCKER_HOST", "the default socket")
        raise CommandError(
            f"the Docker engine at {address} does not answer (set DOCKER_HOST to use another): {error}"
        ) from error
    return client
