"""The credential plugin that a kubeconfig names in `exec`, such as kubelogin or `aws eks get-token`.

The Kubernetes Python client can also run plugins, but hides their prompts unless standard output is a terminal.
Source: https://kubernetes.io/docs/reference/access-authn-authz/authentication/#client-go-credential-plugins
"""

import json
import os
import subprocess
import threading
from base64 import b64encode
from datetime import UTC, datetime

from ha_counter.errors import CommandError
from ha_counter.kube.kubeconfig import Fields

_CONFIG_EXTENSION = "client.authentication.k8s.io/exec"


class CredentialPlugin:
    """A credential plugin, whose credentials are cached until they expire. It is thread-safe."""

    def __init__(self, config: Fields, cluster: Fields) -> None:
        self._config = config
        self._cluster = cluster
        self._status: Fields = {}
        self._lock = threading.Lock()

    def credentials(self) -> Fields:
        """Return the token or the certificate, as the fields of a kubeconfig's user. Raises CommandError."""
        with self._lock:
            expiry = self._status.get("expirationTimestamp")
            if not self._status or (expiry and datetime.fromisoformat(expiry) <= datetime.now(UTC)):
                self._status = self._run()
            status = self._status
        pem_fields = {"client-certificate-data": "clientCertificateData", "client-key-data": "clientKeyData"}
        user = {key: b64encode(status[name].encode()).decode() for key, name in pem_fields.items() if status.get(name)}
        return user | ({"token": status["token"]} if status.get("token") else {})

    def _run(self) -> Fields:
        config = self._config
        # The plugin gets stdin only if it is a terminal. Piped input is meant for our command, as in `restore --file
        # -`.
        is_interactive = config.get("interactiveMode") != "Never" and os.isatty(0)
        spec = {"interactive": is_interactive, **(self._cluster_info() if config.get("provideClusterInfo") else {})}
        request = {"apiVersion": config.get("apiVersion"), "kind": "ExecCredential", "spec": spec}
        variables = {each["name"]: str(each["value"]) for each in config.get("env") or ()}
        try:
            output = subprocess.check_output(
                [config["command"], *map(str, config.get("args") or ())],
                stdin=None if is_interactive else subprocess.DEVNULL,
                env={**os.environ, **variables, "KUBERNETES_EXEC_INFO": json.dumps(request)},
            )
            return dict(json.loads(output)["status"])
        except (OSError, subprocess.CalledProcessError, ValueError, KeyError, TypeError) as error:
            raise CommandError(
                f"its credential plugin failed. Log in again, or install {config.get('command')}"
            ) from error

    def _cluster_info(self) -> Fields:
        info = {key: value for key, value in self._cluster.items() if key != "extensions"}
        for each in self._cluster.get("extensions", ()):
            if each["name"] == _CONFIG_EXTENSION:
                info["config"] = each["extension"]
        return {"cluster": info}
