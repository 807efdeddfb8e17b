"""The warnings with which `pulumi up` says why the members are not ready."""

import asyncio
from unittest.mock import AsyncMock, Mock

import pulumi

from ha_counter import controller_messages
from tests.api_server import write_kubeconfig
from tests.app.fake_http_server import Answer, FakeHttpServer, json_answer

STATUS = "GET /api/v1/namespaces/orders/services/etcd-controller:8082/proxy/status"


def test_each_urgent_message_is_shown_once(tmp_path, monkeypatch):
    warnings = []
    monkeypatch.setattr(controller_messages, "_INTERVAL", 0.001)
    monkeypatch.setattr(pulumi.log, "warn", warnings.append)
    monkeypatch.setattr(pulumi.runtime, "is_dry_run", lambda: False)
    urgent = json_answer({"says": "the bucket may have a count", "urgent": True})
    answers = [Answer(status=503), urgent, urgent, json_answer({"says": "all is well", "urgent": False})]

    async def deploy():
        while len(server.requests) < 4:
            await asyncio.sleep(0.001)

    with FakeHttpServer({STATUS: answers}) as server:
        address = str(write_kubeconfig(tmp_path, server.url)), "test"
        monkeypatch.setattr(controller_messages, "cluster_address", AsyncMock(return_value=address))
        asyncio.run(controller_messages.warn_until_deployed(Mock(urn=Mock(future=deploy)), {}, "orders"))

    assert warnings == ["The members are not ready yet. The controller says: the bucket may have a count"]
