"""The user's kubeconfig, and a client for the clusters in it. Importing this module takes a second.

The parameter `kubeconfig` is a path, a file's content, or "" for the file that kubectl would use.
"""

import json
import os
import ssl
from http import HTTPStatus
from typing import Any, Literal
from urllib.parse import urlencode
from urllib.request import getproxies

import yaml
from kubernetes.client import ApiClient, Configuration
from kubernetes.client.exceptions import ApiException
from kubernetes.config import kube_config
from urllib3.exceptions import HTTPError

from ha_counter.objects import ClusterError, Object

CONNECT_TIMEOUT = 5.0  # seconds
ANSWER_TIMEOUT = 30.0  # webhooks may take ten of them


def is_content(kubeconfig: str) -> bool:
    """Return whether this is a file's content, and not its path."""
    return "\n" in kubeconfig or kubeconfig.startswith("{")


def current_context(kubeconfig: str) -> str:
    """Return the name of a file's current context. Raises various exceptions if it has none."""
    _, current = kube_config.list_kube_config_contexts(_path(kubeconfig))
    return str(current["name"])


def kubeconfig_entries(kubeconfig: str, kind: Literal["context", "user"]) -> dict[str, Any]:
    """Return the kubeconfig's contexts or users, by their names. Without such a file, there are none."""
    if is_content(kubeconfig):
        return {each["name"]: each[kind] for each in _parse(kubeconfig).get(f"{kind}s") or ()}
    merged = kube_config.KubeConfigMerger(_path(kubeconfig)).config
    return {each.value["name"]: each.value[kind] for each in merged.value[f"{kind}s"]} if merged else {}


class KubeconfigClient(ApiClient):
    """A client of Kubernetes whose requests time out, because its connection may be dead, as after this machine was
    asleep.
    """

    def __init__(self, kubeconfig: str, context: str | None) -> None:
        """`context` is None for the current one. Raises various exceptions if the kubeconfig can't be used."""
        configuration = Configuration()
        if is_content(kubeconfig):
            kube_config.load_kube_config_from_dict(_parse(kubeconfig), context, configuration)
        else:
            kube_config.load_kube_config(_path(kubeconfig), context, configuration)
        # Proxies are used as kubectl uses them. One from the environment is not used for this machine, where clusters
        # of kind and minikube are. One that the kubeconfig names is for every host.
        is_for_every_host = configuration.proxy not in getproxies().values()
        configuration.no_proxy = "-" if is_for_every_host else f"{configuration.no_proxy or ''},localhost,127.0.0.1"
        super().__init__(configuration)
        if configuration.verify_ssl:
            # app/controller/kubernetes_api.py explains this.
            ssl_context = ssl.create_default_context(cafile=configuration.ssl_ca_cert)
            ssl_context.verify_flags &= ~ssl.VERIFY_X509_STRICT
            self.rest_client.pool_manager.connection_pool_kw["ssl_context"] = ssl_context

    def call_api(self, *args: Any, **options: Any) -> Any:  # noqa: ANN401 - what ApiClient takes and returns
        return super().call_api(*args, **{**options, "_request_timeout": (CONNECT_TIMEOUT, ANSWER_TIMEOUT)})


class ClusterReader:
    """The program's read access to a cluster. Its methods raise ClusterError.

    Pulumi's provider can't do this: it lists nothing, and it fails if an object is missing.
    """

    def __init__(self, kubeconfig: str, context: str) -> None:
        """`context` is "" for the current one."""
        try:
            self._client = KubeconfigClient(kubeconfig, context or None)
        except Exception as error:
            raise ClusterError(str(error)) from error

    def get(self, wanted: Object) -> Object | None:
        metadata = wanted["metadata"]
        collection = _collection(wanted["apiVersion"], wanted["kind"], metadata.get("namespace"))
        return self._read(f"{collection}/{metadata['name']}")

    def list(self, api_version: str, kind: str, namespace: str | None = None, selector: str = "") -> list[Object]:
        query = f"?{urlencode({'labelSelector': selector})}" if selector else ""
        listed = self._read(_collection(api_version, kind, namespace) + query)
        return [*listed["items"]] if listed else []

    def get_from_service(self, namespace: str, service: str, port: int, path: str) -> Object | None:
        """Return a Service's JSON answer to a GET request, which the API server passes on, or None if there is none."""
        return self._read(f"{_collection('v1', 'Service', namespace)}/{service}:{port}/proxy{path}")

    def _read(self, path: str) -> Object | None:
        try:
            request = self._client.param_serialize("GET", path, auth_settings=["BearerToken"])
            response = self._client.call_api(*request)
            content = response.read()
        except (ApiException, HTTPError) as error:
            raise ClusterError(str(getattr(error, "reason", error))) from error
        if response.status == HTTPStatus.NOT_FOUND:
            return None
        if response.status != HTTPStatus.OK:
            raise ClusterError(f"{path.partition('?')[0]}: {response.status} {response.reason}")
        return dict(json.loads(content))


def _collection(api_version: str, kind: str, namespace: str | None) -> str:
    """Return the path of the objects of a kind."""
    group = f"/apis/{api_version}" if "/" in api_version else f"/api/{api_version}"
    plural = kind.lower() + ("es" if kind.endswith("s") else "s")
    return f"{group}/namespaces/{namespace}/{plural}" if namespace else f"{group}/{plural}"


def _parse(content: str) -> dict[str, Any]:
    """Read a kubeconfig's content. Raises ValueError, which quotes none of it."""
    try:
        return dict(yaml.safe_load(content))
    except (yaml.YAMLError, TypeError, ValueError):
        raise ValueError("the kubeconfig's content is not a map in YAML or JSON") from None


def _path(kubeconfig: str) -> str:
    return kubeconfig or os.environ.get("KUBECONFIG") or "~/.kube/config"
