"""Helpers for testing Kubernetes clients: a kubeconfig, and a fake API server with certificates like Amazon EKS's."""

import ssl
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import yaml

from tests.app.fake_http_server import FakeHttpServer
from tests.app.identities import Flaw, Identities


def write_kubeconfig(folder: Path, address: str, **cluster_fields: str) -> Path:
    """Write a kubeconfig whose only context is `test`. `cluster_fields` are added to its cluster entry."""
    config = {
        "clusters": [{"name": "test", "cluster": {"server": address, **cluster_fields}}],
        "users": [{"name": "test", "user": {}}],
        "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
    }
    file = folder / "kubeconfig"
    file.write_text(yaml.safe_dump(config))
    return file


@contextmanager
def eks_server(folder: Path) -> Iterator[tuple[FakeHttpServer, Path]]:
    """Run a server whose CA has no key identifier, and turn on Python's strict X.509 checks, which reject such CAs.

    Yields the server and the path of its CA file.
    """
    identity = Identities(folder).make("kubernetes", Flaw.WITHOUT_KEY_IDENTIFIERS)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(identity.certificate, identity.key)
    of_server: Any = SimpleNamespace(server_context=context)
    with FakeHttpServer(identity=of_server) as server:
        yield server, identity.authorities
