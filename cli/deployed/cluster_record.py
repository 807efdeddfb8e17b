"""Manual requests to the controller. They are written into its record, so they also work while pods are down.

The record is the ConfigMap `etcd-cluster` (`app/controller/record.py`).
"""

import json
import secrets
import time
from collections.abc import Callable
from dataclasses import replace
from typing import Any

from cli.deployment import Deployment
from controller.record import ManualRequest, Record, RecordError, RequestKind, encode_request, parse_record
from ha_counter.config.sizing import restore_seconds
from ha_counter.errors import CommandError
from ha_counter.kube.cluster import Object, describe
from ha_counter.kube.objects import members_config, record_object, stateful_set
from tools.kube.kube import Kube
from tools.kube.pod_http import call_workload
from tools.steps import Steps

TIMEOUT = 600.0
POLL_INTERVAL = 0.3

_FIELD_MANAGER = "ha-counter-request"


class CanceledError(CommandError):
    """The record no longer has the manual request that a command waits for."""


def read(kube: Kube, namespace: str) -> Record:
    """Return the record. Raises CommandError if there is none, or if it can't be read."""
    config_map = record_object(namespace)
    try:
        return parse_record(_read_data(kube, config_map))
    except RecordError as error:
        raise CommandError(f"{describe(config_map)}: {error}") from error


def member_count(kube: Kube, namespace: str) -> int:
    """Return how many members the deployment is configured to have. Raises CommandError if nothing is deployed."""
    return int(_read_data(kube, members_config(namespace))["members"])


def require_member(kube: Kube, namespace: str, member: int) -> None:
    """Raise CommandError if the deployment has no member with this number."""
    size = member_count(kube, namespace)
    if not 0 <= member < size:
        raise CommandError(f"there is no member {member}; there are 0 to {size - 1}")


def _read_data(kube: Kube, config_map: Object) -> dict[str, str]:
    live = kube.get(config_map)
    if live is None:
        raise CommandError(
            f"no counter is deployed in namespace {config_map['metadata']['namespace']}: run `pulumi up` to deploy one"
        )
    return live.get("data") or {}


def command_for(deployment: Deployment, request: ManualRequest) -> str:
    """Return the command that submits this manual request."""
    return {
        RequestKind.CONTINUE: deployment.command("restore", "latest"),
        RequestKind.SNAPSHOT: deployment.command("restore", request.snapshot),
        RequestKind.EMPTY: deployment.command("restore", "--empty"),
        RequestKind.REPLACE: deployment.command("replace-member", str(request.member)),
        RequestKind.MEMBER: f"a restore from the data of etcd-{request.member}",
    }[request.kind]


def write_request(kube: Kube, namespace: str, request: ManualRequest) -> ManualRequest:
    """Write a manual request to the record, replacing any previous request. Return the request with its new ID."""
    request = replace(request, id=secrets.token_hex(8))
    kube.patch(record_object(namespace), {"data": {"request": encode_request(request)}}, _FIELD_MANAGER)
    return request


def controller_status(deployment: Deployment) -> dict[str, Any]:
    """Return the controller's last decision: see `Controller.status`. Raises CommandError if it does not answer."""
    status = json.loads(call_workload(deployment.kube, deployment.namespace, "etcd-controller", 8082, "GET", "/status"))
    return {**status, "says": deployment.complete_commands(status["says"])}


def is_done(kube: Kube, namespace: str, request: ManualRequest) -> bool:
    """Return whether the request is done. Raises CanceledError if it was withdrawn or replaced."""
    record = read(kube, namespace)
    if record.request != request:
        raise CanceledError("the request was canceled: it was withdrawn, or replaced by another command")
    return record.open_request is None


def all_members_vote(kube: Kube, namespace: str) -> bool:
    """Return whether exactly the configured members are ready voting members."""
    size = member_count(kube, namespace)
    if read(kube, namespace).voters != frozenset(range(size)):
        return False
    live = kube.get(stateful_set(namespace)) or {"spec": {}, "status": {}}
    return [live["spec"].get("replicas"), live["status"].get("readyReplicas")] == [size, size]


def wait_until_healthy(
    deployment: Deployment, request: ManualRequest | None = None, condition: Callable[[], bool] = lambda: True
) -> None:
    """Wait until the members are healthy, and `condition` returns True.

    Raises CommandError if the request is withdrawn or replaced, or after a timeout.
    """
    kube, namespace = deployment.kube, deployment.namespace

    def is_healthy() -> bool:
        is_request_done = request is None or is_done(kube, namespace, request)
        return is_request_done and all_members_vote(kube, namespace) and condition()

    wait_for_controller(deployment, "all members vote", is_healthy)


def wait_for_controller(deployment: Deployment, title: str, condition: Callable[[], bool]) -> None:
    """Wait until `condition` returns True, and show the controller's status meanwhile.

    Raises CommandError after a timeout that grows with the capacity.
    """
    timeout = TIMEOUT + restore_seconds(deployment.kube.get(stateful_set(deployment.namespace)))
    deadline = time.monotonic() + timeout
    with Steps([title]).shown() as steps, steps.step(title) as report:
        while not condition():
            try:
                status = str(controller_status(deployment)["says"])
            except CommandError as error:
                status = str(error)
            if time.monotonic() > deadline:
                raise CommandError(
                    f"timed out after {timeout:.0f} s, but the operation continues. The controller says: {status}"
                )
            report(status)
            time.sleep(POLL_INTERVAL)
