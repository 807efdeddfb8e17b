"""The connection to an API server, with the certificates, credentials and proxy that kubectl would use.

The Kubernetes Python client is used only to load credentials. Its own requests ignore impersonation, and its WebSockets
drop the impersonation headers.
"""

import socket
import ssl
from contextlib import suppress
from ipaddress import ip_address
from pathlib import Path
from typing import Any
from urllib.parse import quote, unquote, urlsplit

import socks
import urllib3
import websocket
from requests.utils import get_environ_proxies
from urllib3.contrib.socks import SOCKSProxyManager
lazy from kubernetes.client import Configuration  # the import takes a second
lazy from kubernetes.config.kube_config import KubeConfigLoader

from ha_counter.errors import CommandError
from ha_counter.kube.credential_plugin import CredentialPlugin
from ha_counter.kube.kubeconfig import Context, Fields

# Timeouts, in seconds. They detect dead connections, for example after this machine has slept. The response timeout
# allows for admission webhooks, which may take ten seconds.
CONNECT_TIMEOUT = 5.0
RESPONSE_TIMEOUT = 30.0

# The response timeout for requests that the API server passes on to a pod, which are not retried. On many EKS and
# private GKE clusters, a firewall drops them. A replica itself waits three seconds for etcd.
PROXY_TIMEOUT = 4.0

# The number of connections to keep open, for the built-in engine's threads.
_POOL_SIZE = 16

# A kubeconfig user with any of these fields needs no credential plugin.
_CREDENTIAL_FIELDS = {"token", "tokenFile", "username", "client-certificate", "client-certificate-data"}


class Connection:
    """A connection that sends requests as a context's user. It is thread-safe."""

    def __init__(self, context: Context) -> None:
        """Load the credentials. Raises CommandError."""
        self.server = str(context.cluster["server"]).rstrip("/")
        if "://" not in self.server:
            self.server = f"http://{self.server}"
        self._impersonation = _impersonation(context.user)
        # kubectl sends no credentials without TLS.
        self._user = context.user if self.server.startswith("https:") else {}
        needs_plugin = "exec" in self._user and not self._user.keys() & _CREDENTIAL_FIELDS
        self._plugin = CredentialPlugin(self._user["exec"], context.cluster) if needs_plugin else None
        self._server_name = context.cluster.get("tls-server-name")
        try:
            self._proxy = urlsplit(context.cluster.get("proxy-url") or _proxy_from_environment(self.server))
            self._client_config = _load_client_config(
                context, self.server, self._plugin.credentials() if self._plugin else self._user
            )
            self._tls = _tls_context(self._client_config)
            self._pool = self._new_pool()
        except Exception as error:
            raise CommandError(f"{context} can't be used: {error}") from error

    def request(
        self, method: str, path: str, body: bytes | None, content_type: str, *, is_proxied: bool = False
    ) -> tuple[int, bytes]:
        """Return the response's status and body. `is_proxied` marks a request to a pod. Raises urllib3's HTTPError."""
        headers = urllib3.HTTPHeaderDict({"Accept": "application/json", "Content-Type": content_type})
        for name, value in self._headers():
            headers.add(name, value.encode().decode("latin-1"))  # so that it is sent as UTF-8
        timeout = urllib3.Timeout(connect=CONNECT_TIMEOUT, read=PROXY_TIMEOUT if is_proxied else RESPONSE_TIMEOUT)
        response = self._pool.request(
            method, self.server + path, body=body, headers=headers, timeout=timeout, retries=0 if is_proxied else None
        )
        return response.status, response.data

    def open_websocket(self, path: str) -> websocket.WebSocket:
        """Open a WebSocket with Kubernetes' channel protocol and no timeout. Raises WebSocketException or OSError."""
        headers = [*self._headers(), ("Sec-WebSocket-Protocol", "v4.channel.k8s.io")]
        connection = websocket.create_connection(
            f"ws{self.server.removeprefix('http')}{path}",
            timeout=CONNECT_TIMEOUT,
            header=[f"{name}: {value}" for name, value in headers],
            sslopt={"context": self._tls, "server_hostname": self._server_name},
            redirect_limit=0,
            socket=self._connect_through_socks() if self._has_socks_proxy else None,
            http_proxy_host=self._proxy.hostname,
            http_proxy_port=self._proxy.port or 80,
            http_proxy_auth=self._proxy_credentials(),
            http_no_proxy=["-" if self._proxy.hostname else "*"],  # if empty, the library reads $no_proxy
        )
        connection.settimeout(None)
        return connection

    def _headers(self) -> list[tuple[str, str]]:
        """Return the authorization and impersonation headers.

        Tokens expire, so the token file is read again each time, and the plugin renews its token when necessary.
        """
        authorizations = [self._client_config.get_api_key_with_prefix(key) for key in [*self._client_config.api_key]]
        if self._plugin and (token := self._plugin.credentials().get("token")):
            authorizations = [f"Bearer {token}"]
        if "tokenFile" in self._user:
            with suppress(OSError):
                authorizations = [f"Bearer {Path(self._user['tokenFile']).read_text(encoding='utf-8')}"]
        return [*(("Authorization", value.strip()) for value in authorizations[:1]), *self._impersonation]

    @property
    def _has_socks_proxy(self) -> bool:
        return self._proxy.scheme in ("socks5", "socks5h")

    def _connect_through_socks(self) -> socket.socket:
        """Return a connection to the API server. websocket-client would need a second SOCKS library for this."""
        server, (user, password) = urlsplit(self.server), self._proxy_credentials() or (None, None)
        has_tls = server.scheme == "https"
        connection: socket.socket = socks.create_connection(
            (server.hostname, server.port or (443 if has_tls else 80)),
            CONNECT_TIMEOUT,
            proxy_type=socks.SOCKS5,
            proxy_addr=self._proxy.hostname,
            proxy_port=self._proxy.port,
            proxy_username=user,
            proxy_password=password,
        )
        if has_tls:
            return self._tls.wrap_socket(connection, server_hostname=self._server_name or server.hostname)
        return connection

    def _proxy_credentials(self) -> tuple[str, str] | None:
        return (unquote(self._proxy.username), unquote(self._proxy.password or "")) if self._proxy.username else None

    def _new_pool(self) -> urllib3.PoolManager:
        options: dict[str, Any] = {"maxsize": _POOL_SIZE, "ssl_context": self._tls, "cert_reqs": self._tls.verify_mode}
        if self._server_name:
            options["server_hostname"] = self._server_name
        if not self._proxy.hostname:
            return urllib3.PoolManager(**options)
        credentials = self._proxy_credentials()
        if self._has_socks_proxy:
            # With socks5h, the proxy resolves the server's name, as it does for kubectl. The name may resolve only on a
            # bastion host.
            url = f"socks5h://{self._proxy.netloc.rpartition('@')[2]}"
            return SOCKSProxyManager(url, *(credentials or (None, None)), **options)
        headers = urllib3.make_headers(proxy_basic_auth=credentials and ":".join(credentials))
        return urllib3.ProxyManager(self._proxy.geturl(), proxy_headers=headers, **options)


def _load_client_config(context: Context, server: str, user: Fields) -> Any:  # noqa: ANN401 - the client has no types
    """Return the Python client's configuration, with the user's token and the files of all certificates."""
    user = {key: value for key, value in user.items() if key != "exec"}
    only_context = {
        "contexts": [{"name": "only", "context": {"cluster": "only", "user": "only"}}],
        "clusters": [{"name": "only", "cluster": context.cluster | {"server": server}}],
        "users": [{"name": "only", "user": user}],
    }
    config = Configuration()
    KubeConfigLoader(only_context, "only", config_persister=context.save_user).load_and_set(config)
    return config


def _tls_context(config: Any) -> ssl.SSLContext:  # noqa: ANN401
    tls = ssl.create_default_context(cafile=config.ssl_ca_cert)
    tls.verify_flags &= ~ssl.VERIFY_X509_STRICT  # app/controller/kubernetes_api.py explains why
    if not config.verify_ssl:
        tls.check_hostname, tls.verify_mode = False, ssl.CERT_NONE
        urllib3.disable_warnings(urllib3.exceptions.InsecureRequestWarning)
    if config.cert_file:
        tls.load_cert_chain(config.cert_file, config.key_file)
    return tls


def _impersonation(user: Fields) -> list[tuple[str, str]]:
    """Return the impersonation headers for a kubeconfig user."""
    values = {
        "User": [user["as"]] if "as" in user else [],
        "Uid": [user["as-uid"]] if "as-uid" in user else [],
        "Group": user.get("as-groups", []),
        **{f"Extra-{quote(key, safe='')}": extras for key, extras in user.get("as-user-extra", {}).items()},
    }
    return [(f"Impersonate-{name}", str(value)) for name, listed in values.items() for value in listed]


def _proxy_from_environment(server: str) -> str:
    """Return the proxy's URL, or "". Loopback addresses, which kind and minikube clusters use, bypass the proxy."""
    url = urlsplit(server)
    with suppress(ValueError):  # the host is a name, and not an IP address
        if url.hostname == "localhost" or ip_address(url.hostname or "").is_loopback:
            return ""
    proxy = get_environ_proxies(server).get(url.scheme, "")
    return f"http://{proxy}" if proxy and "://" not in proxy else proxy
