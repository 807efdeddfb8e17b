"""A user's own unit tests of a program with HaCounter, which replace Pulumi's engine with mocks."""

import json
import sys
import threading
from socketserver import TCPServer

import pytest

from tools.commands import run

UNIT_TESTS = """
import asyncio, sys
import pulumi
from ha_counter import HaCounter

class InputsOnly(pulumi.runtime.Mocks):
    def new_resource(self, args):
        names.add(args.name)
        return args.name, args.inputs

    def call(self, args):
        return {}

class WithUids(InputsOnly):
    def new_resource(self, args):
        name, inputs = super().new_resource(args)
        return name, {**inputs, "output": inputs.get("input"), "metadata": {"uid": "1", **inputs.get("metadata", {})}}

ARGS = {"kubeconfig": sys.argv[1], "context": "prod", "namespace": "orders"}
for mocks, args in [
    (InputsOnly, {"registry": "example.com/shop"}),
    (InputsOnly, {"image_delivery": "load", "snapshot_volume": "claim"}),
    (WithUids, {"registry": "example.com/shop"}),
]:
    names = set()
    asyncio.set_event_loop(asyncio.new_event_loop())  # set_mocks needs a loop, but creates none
    pulumi.runtime.set_mocks(mocks(), preview=False)
    pulumi.runtime.test(lambda: HaCounter("counter", ARGS | args).url.apply(print))()
    assert {"etcd", "etcd-backup", "counter-deployment"} <= names
"""


@pytest.mark.slow
def test_unit_tests_pass_without_querying_the_cluster():
    clients = []
    with TCPServer(("127.0.0.1", 0), lambda _socket, address, _server: clients.append(address)) as api_server:
        threading.Thread(target=api_server.serve_forever).start()
        kubeconfig = {
            "contexts": [{"name": "prod", "context": {"cluster": "prod"}}],
            "clusters": [{"name": "prod", "cluster": {"server": f"http://127.0.0.1:{api_server.server_address[1]}"}}],
        }
        try:
            # The tests need a process of their own, because `set_mocks` can't be undone.
            urls = run([sys.executable, "-c", UNIT_TESTS, json.dumps(kubeconfig)])
        finally:
            api_server.shutdown()

    assert urls.split() == ["http://svc-counter.orders.svc:8080"] * 3
    assert clients == []
