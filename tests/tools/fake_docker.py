"""A Docker engine and a registry, in memory: the part of `docker.DockerClient` that is used."""

import hashlib
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from docker.errors import APIError, ImageNotFound, NotFound
from docker.utils import parse_repository_tag

Event = dict[str, str]


class FakeImage:
    """A fake image. Its ID and digest are a hash of its build input."""

    def __init__(self, engine: FakeDocker, content: bytes) -> None:
        self.id = f"sha256:{hashlib.sha256(content).hexdigest()}"
        self.tags: list[str] = []
        self.attrs: dict[str, Any] = {"RepoDigests": []}
        self.labels = dict(re.findall(r'LABEL (\S+)="(.*)"', content.decode()))
        self._engine = engine

    def __eq__(self, other: object) -> bool:
        return isinstance(other, FakeImage) and other.id == self.id

    def tag(self, name: str) -> None:
        for image in self._engine.stored:
            image.tags = [tag for tag in image.tags if tag != name]
        self.tags.append(name)

    def reload(self) -> None:
        self.attrs["RepoDigests"] = [name for name, image in self._engine.registry.items() if image is self]


class FakeDocker:
    """A fake of the `docker.from_env()` client. Tests use its attributes to inspect calls and to inject failures."""

    def __init__(self) -> None:
        self.images = self  # this class also implements `client.images`, such as `client.images.build`
        self.stored: list[FakeImage] = []
        self.registry: dict[str, FakeImage] = {}  # repository@digest -> image
        self.built: list[dict[str, Any]] = []
        self.build_error: Exception | None = None
        self.push_events: list[Event] = [{"status": "Pushed"}]
        self.reachable = True
        # The API version of Docker 20.10. A test that sets a later version must put a fake `docker` on PATH, or the
        # real `docker` is called.
        self.api_version = "1.41"
        self.has_containerd_store = False
        self.account: dict[str, str] | None = None  # the credentials that the registry requires

    def ping(self) -> bool:
        if not self.reachable:
            raise APIError("connection refused")
        return True

    def version(self) -> dict[str, str]:
        return {"ApiVersion": self.api_version, "Os": "linux", "Arch": "amd64"}

    def info(self) -> dict[str, Any]:
        containerd, overlay2 = ["driver-type", "io.containerd.snapshotter.v1"], ["Backing Filesystem", "extfs"]
        return {"DriverStatus": [containerd if self.has_containerd_store else overlay2]}

    def build(
        self, *, path: str, dockerfile: str, target: str | None, platform: str | None, tag: str, rm: bool, forcerm: bool
    ) -> tuple[FakeImage, None]:
        assert rm
        assert forcerm
        if self.build_error:
            raise self.build_error
        if self.has_containerd_store and platform not in (None, "linux/amd64"):
            raise APIError("500", explanation="content digest sha256:...: not found")
        self.built.append({"path": path, "dockerfile": dockerfile, "target": target, "platform": platform, "tag": tag})
        tag = tag.removeprefix("docker.io/")
        self.pull(tag, Path(dockerfile).read_bytes() + str(target).encode())
        return self.get(tag), None

    def pull(self, name: str, content: bytes) -> None:
        """Store an image with this content and name."""
        image = FakeImage(self, content)
        if image not in self.stored:
            self.stored.append(image)
        self.stored[self.stored.index(image)].tag(name)

    def get(self, name: str) -> FakeImage:
        for image in self.stored:
            if name == image.id or name in (*image.tags, *image.attrs["RepoDigests"]):
                return image
        raise ImageNotFound(name)

    def list(self, name: str) -> list[FakeImage]:
        return [image for image in self.stored if name in image.tags]

    def push(self, name: str, *, stream: bool, decode: bool, auth_config: dict[str, str] | None) -> Iterator[Event]:
        assert stream
        assert decode
        if auth_config != self.account:
            raise APIError("unauthorized")
        if not any("error" in event for event in self.push_events):
            name = name.removeprefix("docker.io/")
            image = self.get(name)
            self.registry[f"{parse_repository_tag(name)[0]}@{image.id}"] = image
        return iter(self.push_events)

    def get_registry_data(self, reference: str, *, auth_config: dict[str, str] | None) -> FakeImage:
        if auth_config != self.account:
            raise APIError("unauthorized")
        if reference not in self.registry:
            raise NotFound("manifest unknown")
        return self.registry[reference]
