"""A fake deployment: its record and objects are in memory, and its pods are servers on this machine."""

import base64
import json
import threading
from dataclasses import replace

from waitress import create_server

from backup.api import create_app
from controller.record import DONE, Record, RequestProgress, encode_record, parse_record
from ha_counter.errors import CommandError
from ha_counter.kube.objects import members_config, named, namespace_object, stateful_set
from ha_counter.resources.shared import labels
from tests.tools.in_memory_kube import InMemoryKube

NAMESPACE = "ha-counter"
RECORD = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"namespace": NAMESPACE, "name": "etcd-cluster"}}


def _ours(item):
    return {**item, "metadata": {**item["metadata"], "generation": 1, "labels": labels("etcd", "database")}}


def _encode(text):
    return base64.b64encode(text.encode()).decode()


class FakeDeployment(InMemoryKube):
    """A deployment with healthy members, whose controller completes each manual request at once.

    `manual_requests` records the requests, without their IDs. `totals` holds etcd's totals by name. Set it to a string
    to make etcdctl fail with that message.
    """

    def __init__(self, size=3):
        super().__init__()
        self.manual_requests = []
        self.totals = {}
        self.apply(namespace_object(NAMESPACE), "tests")
        self.put(
            {**_ours(members_config(NAMESPACE)), "data": {"endpoints": "https://etcd0:2379", "members": str(size)}}
        )
        status = {"observedGeneration": 1, **dict.fromkeys(("replicas", "updatedReplicas", "readyReplicas"), size)}
        members = {"spec": {"replicas": size, "template": {"spec": {"containers": []}}}, "status": status}
        members["spec"]["volumeClaimTemplates"] = [{"spec": {"resources": {"requests": {"storage": "1Gi"}}}}]
        self.put({**_ours(stateful_set(NAMESPACE)), **members})
        self.record = Record(1, 7, frozenset(range(size)), size=size)

    @property
    def record(self):
        return parse_record(self.get(RECORD)["data"])

    @record.setter
    def record(self, record):
        self.put({**_ours(RECORD), "data": encode_record(record, "controller 17")})

    def patch(self, item, changes, manager):
        super().patch(item, changes, manager)
        record = self.record
        self.manual_requests.append(replace(record.request, id=""))
        self.record = replace(
            record, epoch=record.epoch + 1, progress=RequestProgress(record.request.id, DONE, record.epoch)
        )

    def execute(self, namespace, pod, container, command):
        """Emulate the etcdctl command that lists all totals."""
        if isinstance(self.totals, str):
            raise CommandError(self.totals)
        *words, start, _end = command
        options = dict(word.split("=") for word in words[3:])
        assert (container, words[:3]) == ("etcd", ["etcdctl", "--write-out=json", "get"])
        assert options.keys() <= {"--limit", "--command-timeout", "--rev"}
        listed = [(name, total) for name, total in sorted(self.totals.items()) if f"n/{name}" >= start]
        page = listed[: int(options["--limit"])]
        pairs = [{"key": _encode(f"n/{name}"), "value": _encode(str(total))} for name, total in page]
        answer = {"header": {"revision": 9}, "kvs": pairs, "count": len(listed), "more": page != listed}
        return json.dumps({field: value for field, value in answer.items() if value})  # etcdctl omits empty fields

    def add_workload(self, name, **variables):
        """Add a Deployment whose pod template has these environment variables."""
        container = {"env": [{"name": variable, "value": value} for variable, value in variables.items()]}
        self.put({**named("Deployment", NAMESPACE, name), "spec": {"template": {"spec": {"containers": [container]}}}})

    def add_pod(self, workload, local_port, *, number=1, state="running", env=None):
        """Add a pod whose container has this state. The command's connections to the pod go to `local_port`."""
        name = f"{workload}-{number}"
        metadata = {"namespace": NAMESPACE, "name": name, "labels": labels(workload, "any")}
        containers = [{"name": "sidecar", "state": {"running": {}}}, {"name": workload, "state": {state: {}}}]
        status = {"conditions": [{"type": "Ready", "status": "True"}], "containerStatuses": containers}
        variables = [{"name": name, "value": value} for name, value in (env or {}).items()]
        spec = {"containers": [{"name": workload, "env": variables}]}
        self.put({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec, "status": status})
        self.ports |= {(NAMESPACE, name, port): local_port for port in (8080, 8083)}


def serve_backup(backup):
    """Serve the real backup HTTP API on top of a fake backup service, until the test ends. Returns the port."""
    server = create_server(create_app(backup), host="127.0.0.1", port=0)
    threading.Thread(target=server.run, daemon=True).start()
    return server.effective_port


HEALTHY = {
    "count": 13164,
    "epoch": 1,
    "troubles": [],
    "rates": [[10.0, 80.0], [5.0, 26.4]],
    "replicas": [
        {"pod": "counter-deployment-855ccd599-7tjv2", "node": "node2", "share": 0.6},
        {"pod": "counter-deployment-855ccd599-gpsxz", "node": "node1", "share": 0.4},
    ],
    "members": [
        {"name": "etcd-0", "votes": True, "leads": True, "revision": 9},
        {"name": "etcd-1", "votes": True, "leads": False, "revision": 9},
    ],
    "backup": {"snapshot_age": 4.2, "log_lag": 0.91, "offsite": None},
    "release": "1.0.0",
}
