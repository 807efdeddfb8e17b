"""The first steps and the walk-through. The tests run the documented commands, and expect the documented output."""

import re
import shlex

import pytest
import requests

from chaos.clients import incrementing
from chaos.history import examine
from local.cluster import binaries
from tests.e2e.commands import CHECKOUT, REQUEST_TIMEOUT, failed_without_waiting, run, uids
from tests.e2e.conftest import CLUSTER
from tests.e2e.page import Command, sections
from tools.waiting import wait_for

SECTIONS = sections((CHECKOUT / "docs" / "walk-through.md").read_text())

# These sections have their own tests. The commands in all other sections are run unchanged.
REPEAT = "Retry an increment safely"
INSIDE = "Inside a member"
WITHOUT_ETCD = "Replicas are not ready without etcd"
SNAPSHOT = "The backup service takes a snapshot when the leader is terminated"
IMAGE = "Change to a new image, and back"
TYPED_UNCHANGED = [title for title in SECTIONS if title not in (REPEAT, INSIDE, WITHOUT_ETCD, SNAPSHOT, IMAGE)]


def test_command_printed_by_up_counts(system, up_output):
    assert "on hold" not in up_output
    [url] = re.findall(r"^ *curl (.*)$", up_output, re.MULTILINE)
    assert requests.get(url, timeout=10).json() == {"content": "count value = 1", "message": "Status OK", "value": 1}
    for address in system.addresses:
        assert requests.get(f"http://{address}:{system.port}/fetch", timeout=10).json()["content"] == "count value = 1"


def test_pods_are_spread_and_never_restarted(system):
    for app in ("counter", "etcd"):
        pods = system.pods(app)
        assert len({pod["spec"]["nodeName"] for pod in pods}) == len(pods) == 3
        assert restarts(pods) == [0, 0, 0]


@pytest.mark.parametrize("title", TYPED_UNCHANGED)
def test_commands_of_section_work(system, title):
    for command in SECTIONS[title]:
        assert "Error distribution" not in type_command(system, command), "hey got errors"


def test_retry_gets_same_value(system):
    values = [re.findall(r"count value = \d+", type_command(system, command)) for command in SECTIONS[REPEAT]]
    assert len(values) == 2
    assert values[0] == values[1] != []


def test_terminal_works_inside_member(system):
    shell, *inside = SECTIONS[INSIDE]
    lines = [command.typed for command in inside]
    assert lines == ["etcdctl put foo bar", "etcdctl get foo", "nslookup etcd1"]
    # script(1) gives the shell a terminal, like a user's. etcd must be PID 1, so that it receives SIGTERM directly.
    keys = shlex.join(["printf", r"%s\n", *lines, "cat /proc/1/comm", "exit"])
    output = type_command(
        system, Command(f"{keys} | script --quiet --command {shlex.quote(shell.typed)} /dev/null", [])
    )
    address = system.kubectl("get", "service", "etcd1", "-o", "jsonpath={.spec.clusterIP}")
    assert re.search(rf"(?s)OK\s.*foo\s+bar\s.*Address: {address}\s.*\setcd\s", output)


def test_replicas_are_not_ready_without_etcd(system):
    """Replicas wait for etcd, and then continue with the same count.

    The walk-through scales etcd with kubectl, so no member loses its volume.
    """
    count, replicas, volumes = system.fetch_total(), uids(system.pods("counter")), claims(system)
    scale_down, list_pods, scale_up = SECTIONS[WITHOUT_ETCD]
    type_command(system, scale_down)
    try:
        wait_for("no replica is ready", lambda: not system.ready_pods("counter"))
        type_command(system, list_pods)
    finally:
        type_command(system, scale_up)
    system.wait_until_healthy()
    assert (system.fetch_total(), uids(system.pods("counter")), claims(system)) == (count, replicas, volumes)
    assert restarts(system.pods("counter")) == [0, 0, 0]


def test_deleted_leader_saves_snapshot(system):
    who_leads, delete, list_all = SECTIONS[SNAPSHOT]
    before = re.findall(r"snapshot-\S+", type_command(system, Command(list_all.typed, [])))
    leader = (
        type_command(system, who_leads).strip().removeprefix("https://").removesuffix(":2379").replace("etcd", "etcd-")
    )
    type_command(system, Command(delete.typed.replace("etcd-2", leader), []))

    def is_listed():
        lines = type_command(system, Command(list_all.typed, [])).splitlines()
        new = [line for line in lines if not any(name in line for name in before)]
        return list_all.missing_in("\n".join(new)) == []

    wait_for("the page's line, for a new snapshot", is_listed)


def test_image_update_and_undo_fail_no_request(system):
    """No client gets an error."""
    before, first = system.fetch_total(), uids(system.pods("counter"))
    tag, push, set_image, status, history, undo = SECTIONS[IMAGE]
    type_command(system, tag)
    type_command(system, push)
    with incrementing(system, clients=10, timeout=REQUEST_TIMEOUT) as answers:
        type_command(system, set_image)
        type_command(system, status)
        second = uids(system.pods("counter"))
        assert not second & first
        assert len(re.findall(r"(?m)^\d+ ", type_command(system, history))) >= 2
        type_command(system, undo)
        type_command(system, status)
        assert not uids(system.pods("counter")) & second
        system.wait_until_healthy()
    assert failed_without_waiting(answers) == []
    assert examine(answers, before, system.fetch_total()).problems == []


def type_command(system, command):
    """Run a command in the checkout, with the environment that the walk-through sets up first.

    Returns its output, which must have the lines that the page shows.
    """
    set_environment = f'eval "$(.venv/bin/python -m local --cluster {CLUSTER} env)"'
    address = "127.0.0.1" if system.layout.serves_localhost else system.addresses[0]
    line = command.typed.replace("127.0.0.1", address).replace("localhost:5001", system.layout.registry)
    if line.startswith("make "):
        line = f"{line} CLUSTER={CLUSTER}"
    programs = f'PATH="{binaries.kubernetes("kubectl").parent}:$PATH"'  # for machines that have no kubectl
    output = run(
        ["bash", "-c", f"set -o pipefail; {programs}; {set_environment} && {line}"], NO_PROXY="*", no_proxy="*"
    )
    assert command.missing_in(output) == [], output
    return output


def claims(system):
    return system.kubectl("get", "pvc", "-o", "jsonpath={.items[*].metadata.uid}")


def restarts(pods):
    return [pod["status"]["containerStatuses"][0]["restartCount"] for pod in pods]
