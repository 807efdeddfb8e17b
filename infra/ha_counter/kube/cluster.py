"""The Kubernetes client for the Pulumi program and for all commands.

The program needs its own client, because Pulumi's provider can't list objects, and fails if an object is missing.
"""

import json
from collections.abc import Sequence
from http import HTTPStatus
from pathlib import Path
from typing import Any
from urllib.parse import quote, urlencode

from urllib3.exceptions import HTTPError

from ha_counter.errors import CommandError
from ha_counter.kube.connection import Connection
from ha_counter.kube.kubeconfig import find_context

Object = dict[str, Any]


class RefusedError(CommandError):
    """An error response from the API server, with its HTTP status."""

    def __init__(self, message: str, status: int) -> None:
        super().__init__(message)
        self.status = status


def describe(item: Object) -> str:
    """Return the kind and the full name of an object, for messages."""
    metadata = item["metadata"]
    namespace = metadata.get("namespace")
    return f"{item['kind']} {namespace}/{metadata['name']}" if namespace else f"{item['kind']} {metadata['name']}"


def is_ready(item: Object) -> bool:
    """Whether a node or a pod has the condition Ready."""
    conditions = item.get("status", {}).get("conditions", [])
    return any(condition["type"] == "Ready" and condition["status"] == "True" for condition in conditions)


def refusal_reason(status: int, body: bytes) -> str:
    """Return the message of a Kubernetes `Status`, or the beginning of the body if the response is something else."""
    try:
        return str(json.loads(body)["message"])
    except ValueError, KeyError, TypeError:
        return body[:200].decode(errors="replace").strip() or f"status {status}"


class Cluster:
    """A client for a cluster's objects of any kind. All methods raise CommandError.

    Attributes:
        context: The kubeconfig context in use.
    """

    def __init__(self, context: str, kubeconfig: str | Path) -> None:
        """An empty `context` means the current context. See `kubeconfig.py` for the forms of `kubeconfig`."""
        self.context = find_context(str(kubeconfig), context)
        self._connection = Connection(self.context)
        self._kinds: dict[str, dict[str, Object]] = {}

    def get(self, wanted: Object) -> Object | None:
        """Return the live object of the same kind and name, or None."""
        return self.find(self.path_of(wanted), describe(wanted))

    def list(self, api_version: str, kind: str, namespace: str | None = None, selector: str = "") -> list[Object]:
        """Return the objects of one kind."""
        query = f"?{urlencode({'labelSelector': selector})}" if selector else ""
        path = self._collection(api_version, kind, namespace) + query
        items = self.request("GET", path, f"{kind}: can't be listed")["items"]
        return [{"apiVersion": api_version, "kind": kind, **item} for item in items or ()]

    def list_if_permitted(self, api_version: str, kind: str, namespace: str | None = None) -> Sequence[Object] | None:
        """Return the objects of one kind, or None if the account lacks permission to list them."""
        try:
            return self.list(api_version, kind, namespace)
        except RefusedError as error:
            if error.status == HTTPStatus.FORBIDDEN:
                return None
            raise

    def can_i(self, **attributes: str) -> bool:
        """Return whether the account may make a request with these attributes, as `kubectl auth can-i` does."""
        path = "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews"
        review = self.request("POST", path, "Permission check", {"spec": {"resourceAttributes": attributes}})
        return bool(review["status"]["allowed"])

    def patch(self, item: Object, changes: Object, manager: str, *, dry_run: bool = False) -> None:
        """Change some fields of the live object. None removes a field (a JSON merge patch, RFC 7386)."""
        path = f"{self.path_of(item)}?{urlencode({'fieldManager': manager})}{'&dryRun=All' if dry_run else ''}"
        self.request("PATCH", path, describe(item), changes, "application/merge-patch+json")

    def path_of(self, item: Object) -> str:
        metadata = item["metadata"]
        collection = self._collection(item["apiVersion"], item["kind"], metadata.get("namespace"))
        return f"{collection}/{quote(metadata['name'], safe=':')}"

    def find(self, path: str, subject: str) -> Object | None:
        """Return the response to a GET request, or None if the status is 404."""
        try:
            return self.request("GET", path, subject)
        except RefusedError as error:
            if error.status == HTTPStatus.NOT_FOUND:
                return None
            raise

    def get_from_service(self, namespace: str, service: str, port: int, path: str) -> Object:
        """Return a pod's JSON response, through the API server's proxy. This fails within a few seconds."""
        proxied_path = f"/api/v1/namespaces/{namespace}/services/{service}:{port}/proxy{path}"
        return self.request("GET", proxied_path, f"{service}:{port}", is_proxied=True)

    def request(
        self,
        method: str,
        path: str,
        subject: str,
        body: Object | None = None,
        content_type: str = "application/json",
        *,
        is_proxied: bool = False,
    ) -> Object:
        """Send a request, and return the parsed response. Error messages begin with `subject`."""
        try:
            content = None if body is None else json.dumps(body).encode()
            status, response = self._connection.request(method, path, content, content_type, is_proxied=is_proxied)
            if status < HTTPStatus.MULTIPLE_CHOICES:
                return dict(json.loads(response))
        except (HTTPError, ValueError) as error:
            server, reason = self._connection.server, getattr(error, "reason", error)
            raise CommandError(f"{subject}: the API server {server} does not answer: {reason}") from error
        if status == HTTPStatus.UNAUTHORIZED:
            raise RefusedError(f"{self.context}: the cluster rejected the credentials; log in again", status)
        raise RefusedError(f"{subject}: {refusal_reason(status, response)}", status)

    def kinds(self, api_version: str) -> dict[str, Object]:
        """Return the discovery entries of an API group, by kind. Other groups may be broken, and are not queried."""
        if api_version not in self._kinds:
            listed = self.find(_group_path(api_version), str(self.context)) or {"resources": []}
            self._kinds[api_version] = {each["kind"]: each for each in listed["resources"] if "/" not in each["name"]}
        return self._kinds[api_version]

    def _collection(self, api_version: str, kind: str, namespace: str | None) -> str:
        resource = self.kinds(api_version).get(kind)
        if resource is None:
            raise CommandError(f"{self.context}: the cluster has no kind {api_version} {kind}")
        scope = f"/namespaces/{quote(namespace, safe='')}" if namespace and resource["namespaced"] else ""
        return f"{_group_path(api_version)}{scope}/{resource['name']}"


def _group_path(api_version: str) -> str:
    return f"/apis/{api_version}" if "/" in api_version else f"/api/{api_version}"
