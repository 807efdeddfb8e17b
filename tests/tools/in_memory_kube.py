"""An in-memory fake of the Kubernetes API, as far as the commands and the deployment engine (dev/ops/engine) use it."""

import copy
import itertools
import socket
import threading
from collections.abc import Iterator
from types import SimpleNamespace
from typing import Any

from ha_counter.errors import CommandError
from ha_counter.kube.cluster import Object, describe
from ha_counter.kube.kubeconfig import Context
from tools.kube.kube import Kube

WORKLOADS = ("Deployment", "StatefulSet")


def claim(name: str, *, namespace: str = "ha-counter", of: str = "etcd", size: str = "1Gi") -> Object:
    """Return the claim that Kubernetes creates for a StatefulSet pod's volume."""
    metadata = {"namespace": namespace, "name": name, "labels": {"app.kubernetes.io/name": of}}
    spec = {"storageClassName": "standard", "resources": {"requests": {"storage": size}}}
    return {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata, "spec": spec}


class InMemoryKube(Kube):
    """A client that stores objects in memory, like an API server. Workloads are ready as soon as they are created.

    `apply` adds and changes fields. Unlike real server-side apply, it keeps fields that are no longer applied.
    """

    def __init__(self) -> None:
        self.context = Context("prod", "", {}, {})
        self.applied: list[str] = []  # all objects that were applied, in this order
        self.deleted: list[str] = []
        self.refuses: dict[str, str] = {}  # an object -> why the server rejects it
        self.cuts_off_after = ""  # applying this object stores it, but then raises ConnectionError
        self.seconds_between_creations = 1
        self.controllers_write_meanwhile = False  # other managers change every object before it is applied
        self.without_controller: set[str] = set()  # the objects that are exempt from that
        self.ports: dict[tuple[str, str, int], int] = {}  # namespace, pod and port -> port of this machine
        self._objects: dict[str, Object] = {}
        self._versions = itertools.count(1)
        self._seconds = 0
        self._lock = threading.RLock()

    def kinds(self, api_version: str) -> dict[str, Object]:
        return {}

    def can_i(self, **_attributes: str) -> bool:
        return True

    def get(self, wanted: Object) -> Object | None:
        with self._lock:
            return copy.deepcopy(self._objects.get(describe(wanted)))

    def apply(self, wanted: Object, manager: str, *, dry_run: bool = False) -> Object:
        with self._lock:
            if not dry_run:
                self.applied.append(describe(wanted))
            self._check_allowed(wanted)
            before = self._objects.get(describe(wanted))
            is_written = self.controllers_write_meanwhile and describe(wanted) not in self.without_controller
            if before and is_written and not dry_run:
                self._store(before)
            live: Object = _merged(before or self._new_fields(wanted), wanted)
            if live == before or dry_run:
                return copy.deepcopy(live)
            managers = live["metadata"].setdefault("managedFields", [])
            if manager not in [entry["manager"] for entry in managers]:
                managers.append({"manager": manager, "operation": "Apply"})
            self._store(live)
            if describe(wanted) == self.cuts_off_after:
                raise ConnectionError("cut off")
            return copy.deepcopy(live)

    def patch(self, item: Object, changes: Object, manager: str) -> None:
        with self._lock:
            live = self._objects.get(describe(item))
            if live is None:
                raise CommandError(f"{describe(item)}: not found")
            self._store(_patched(live, changes))

    def forward(self, namespace: str, pod: str, port: int) -> SimpleNamespace:
        if (namespace, pod, port) not in self.ports:
            raise CommandError(f"Pod {namespace}/{pod}: port {port} can't be reached")
        connection = socket.create_connection(("127.0.0.1", self.ports[namespace, pod, port]))
        return SimpleNamespace(socket=lambda _: connection, error=lambda _: None)

    def list_all(self, namespace: str | None = None, selector: str = "") -> Iterator[Object]:
        return iter(
            [
                item
                for item in self.objects()
                if namespace in (None, item["metadata"].get("namespace")) and _selects(selector, item)
            ]
        )

    def delete(self, item: Object) -> None:
        with self._lock:
            self.deleted.append(describe(item))
            self._objects.pop(describe(item), None)

    def put(self, item: Object) -> None:
        """Store an object directly, without the checks and field managers of `apply`."""
        with self._lock:
            metadata = {**self._new_fields(item)["metadata"], **item["metadata"]}
            self._objects[describe(item)] = copy.deepcopy({**item, "metadata": metadata})

    def find(self, kind: str, name: str) -> Object:
        """Return the one object of a kind and name."""
        [item] = [item for item in self.objects() if (item["kind"], item["metadata"]["name"]) == (kind, name)]
        return item

    def objects(self) -> list[Object]:
        """Return all objects, in creation order."""
        with self._lock:
            return copy.deepcopy([*self._objects.values()])

    def names(self, kind: str) -> list[str]:
        """Return the names of all objects of a kind."""
        return [item["metadata"]["name"] for item in self.objects() if item["kind"] == kind]

    def list(self, api_version: str, kind: str, namespace: str | None = None, selector: str = "") -> list[Object]:
        items = self.list_all(namespace, selector)
        return [item for item in items if (item["apiVersion"], item["kind"]) == (api_version, kind)]

    def _check_allowed(self, wanted: Object) -> None:
        namespace = wanted["metadata"].get("namespace")
        if reason := self.refuses.get(describe(wanted)):
            raise CommandError(f"{describe(wanted)}: {reason}")
        if namespace and f"Namespace {namespace}" not in self._objects:
            raise CommandError(f'{describe(wanted)}: namespaces "{namespace}" not found')

    def _new_fields(self, wanted: Object) -> Object:
        """Return the fields that a server adds to a new object."""
        seconds = self._seconds
        self._seconds += self.seconds_between_creations
        fields: Object = {
            "metadata": {
                "creationTimestamp": f"2000-01-01T{seconds // 3600:02}:{seconds // 60 % 60:02}:{seconds % 60:02}Z"
            }
        }
        if wanted["kind"] == "Service":
            ports = wanted["spec"].get("ports", [])
            fields["spec"] = {"clusterIP": "10.0.0.10", "ports": [{"protocol": "TCP", **port} for port in ports]}
        if wanted["kind"] in WORKLOADS:
            fields["spec"] = {"replicas": 1}
        return fields

    def _store(self, live: Object) -> None:
        metadata = live["metadata"]
        metadata["resourceVersion"] = str(next(self._versions))
        if live["kind"] in WORKLOADS:
            metadata["generation"] = metadata.get("generation", 0) + 1
            replicas = live["spec"]["replicas"]
            live["status"] = {
                "observedGeneration": metadata["generation"],
                "replicas": replicas,
                "updatedReplicas": replicas,
                "readyReplicas": replicas,
            }
        self._objects[describe(live)] = live


def _selects(selector: str, item: Object) -> bool:
    labels = item["metadata"].get("labels", {})
    return all(
        labels.get(key) == value for key, _, value in (part.partition("=") for part in selector.split(",") if part)
    )


def _patched(old: Any, changes: Any) -> Any:
    """Return the value after a JSON merge patch."""
    if not isinstance(changes, dict):
        return copy.deepcopy(changes)
    old_fields = copy.deepcopy(old) if isinstance(old, dict) else {}
    merged = {**old_fields, **{key: _patched(old_fields.get(key), value) for key, value in changes.items()}}
    return {key: value for key, value in merged.items() if value is not None}


def _merged(old: Any, new: Any) -> Any:
    """Return `new` merged recursively into `old`. Lists of the same length are merged item by item."""
    if isinstance(old, dict) and isinstance(new, dict):
        return {**copy.deepcopy(old), **{key: _merged(old.get(key), value) for key, value in new.items()}}
    if isinstance(old, list) and isinstance(new, list) and len(old) == len(new):
        return [_merged(old_item, new_item) for old_item, new_item in zip(old, new, strict=True)]
    return copy.deepcopy(new)
