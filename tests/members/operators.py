"""A user of `ha-counter`, with real members and a real replica."""

from contextlib import contextmanager
from types import SimpleNamespace
from unittest.mock import patch
from urllib.parse import urlsplit

import requests
from click.testing import CliRunner

from chaos.clients import incrementing
from cli.__main__ import main
from tests.cli.deployed.fake_deployment import FakeDeployment
from tests.members.cluster import TIMEOUT
from tests.members.replica_process import replica_process
from tests.ports import unused_port


class Operator:
    """A user of the command. Only Kubernetes is fake: it leads to the cluster's etcdctl, and to the replica's port."""

    def __init__(self, cluster, url, port):
        self.url, self.port, self.kube = url, port, FakeDeployment()
        self.kube.execute = lambda _namespace, _pod, _container, words: cluster.etcdctl(*words[1:])
        self.kube.add_pod("etcd", local_port=0)
        self.kube.add_pod("counter", port)

    def run(self, *words, stdin=""):
        result = CliRunner().invoke(main, words, input=stdin, catch_exceptions=False)
        return result.exit_code, result.output

    def raise_all(self, highest):
        return self.run("raise", "--file=-", "--yes", stdin="".join(f'"{name}",{highest[name]}\n' for name in highest))

    def request(self, method, path, **options):
        """Send a request to the replica's client port, and return the response."""
        return requests.request(method, self.url + path, timeout=TIMEOUT, **options)

    def increment(self, name):
        return self.request("POST", f"/increment/{name}".rstrip("/")).json()["value"]

    def totals(self):
        counters = self.request("GET", "/counters").json()["counters"]
        return {each["name"]: each["value"] for each in counters}


@contextmanager
def operator_of_new_replica(cluster, **variables):
    """Run a replica with additional environment variables, and yield its operator."""
    port = unused_port()
    with replica_process(cluster, LOOPBACK_PORT=str(port), **variables) as url:
        operator = Operator(cluster, url, port)
        with patch("cli.deployment.Kube", lambda *_: operator.kube):
            yield operator


def clients_of(url):
    """Return a context manager with four clients that increment at this URL. Two of them retry with their keys."""
    address = urlsplit(url)
    system = SimpleNamespace(addresses=[address.hostname], port=address.port, headers={}, pause=0.005, timeout=TIMEOUT)
    return incrementing(system, 4, keyed=2)
