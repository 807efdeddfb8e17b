"""The stack from docs/production.md, deployed next to the shared test stack, with a local registry and bucket."""

import csv
import json
import os
import pty
import secrets
import sqlite3
import sys
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path

import pytest
import yaml

from chaos.system import System
from counter.http.access import token_hash
from local.garage import REGION, running_garage
from tests.docs.pages import ROOT, RUNBOOK, blocks, script
from tests.e2e.commands import CONNECT, copy_of_checkout, run, wait_for_upload
from tools.waiting import wait_for

NAMESPACE = "prod"
TOKEN, WRONG_TOKEN = secrets.token_hex(32), "0" * 64

# Prints the status and the value of a POST to a URL with a token, and with an idempotency key if one is given.
POST = """
import json, sys, urllib.request
headers = {"Authorization": f"Bearer {sys.argv[2]}", **{"Idempotency-Key": key for key in sys.argv[3:]}}
request = urllib.request.Request(sys.argv[1], method="POST", headers=headers)
try:
    print(200, json.load(urllib.request.urlopen(request, timeout=15))["value"])
except OSError as error:
    print(getattr(error, "code", 0), 0)
"""


@dataclass
class Production:
    """The stack's checkout, and the shared test system, whose cluster it uses."""

    checkout: Path
    system: System

    def make(self, target, *arguments):
        command = ["make", target, f"CONTEXT={self.system.layout.name}", "STACK=prod", *arguments]
        return run(command, self.checkout, **self.system.layout.environment)

    def ha_counter(self, *arguments):
        command = [sys.executable, "-m", "cli", *arguments, f"--namespace={NAMESPACE}"]
        return run(command, KUBECONFIG=str(self.system.layout.kubeconfig))

    def totals(self):
        counters = json.loads(self.ha_counter("counters", "--output=json"))["counters"]
        return {each["name"]: each["value"] for each in counters}

    def post(self, counter, *token_and_key):
        """Return the status and the value of an increment that the pod `stranger` sends."""
        url = f"http://svc-counter.{NAMESPACE}.svc:8080/increment/{counter}"
        command = ["exec", "stranger", "--", "python", "-c", POST, url, *token_and_key]
        return tuple(map(int, self.system.in_namespace("default").kubectl(*command).split()))

    def increment(self, counter):
        key = secrets.token_hex()
        return wait_for("an increment", lambda: self.post(counter, TOKEN, key)[1])

    def confirm(self, command):
        """Run a `ha-counter` command line at a terminal, answer its prompt with yes, and return all that it prints."""
        keyboard, terminal = pty.openpty()
        try:
            os.write(keyboard, b"y\n")
            script = f'ha-counter() {{ "{sys.executable}" -m cli "$@"; }}; {command} < {os.ttyname(terminal)}'
            return run(["bash", "-c", script], self.checkout, KUBECONFIG=str(self.system.layout.kubeconfig))
        finally:
            os.close(keyboard)
            os.close(terminal)


@pytest.fixture
def garage(system, tmp_path):
    with running_garage(tmp_path / "garage", str(system.layout.gateway)) as server:
        yield server


@pytest.fixture
def production(system, stranger, garage, tmp_path):
    """Deploy the stack, which must give no warning. Afterwards, `make destroy` must keep the bucket."""
    documented = (ROOT / "docs/production.md").read_text().partition("```yaml\n")[2].partition("```")[0]
    stack = yaml.safe_load(documented.replace("sha256:HASH", token_hash(TOKEN)))
    own_values = {
        "context": system.layout.name,
        "registry": system.layout.registry,
        "namespace": NAMESPACE,
        # This machine may be smaller than production's nodes.
        "etcdCpuRequest": "50m",
        **{f"{pod}MemoryRequest": "128Mi" for pod in ("etcd", "counter", "backup")},
        "offsiteEndpoint": garage.endpoint,
        "offsiteRegion": REGION,
        "offsiteAccessKeyId": garage.access_key_id,
        "offsiteSecretAccessKey": garage.secret_access_key,
    }
    stack["config"] |= {f"ha-counter:{key}": value for key, value in own_values.items()}
    production = Production(copy_of_checkout(tmp_path), system)
    (production.checkout / "Pulumi.prod.yaml").write_text(json.dumps(stack))
    try:
        assert "warning" not in production.make("up").lower()
        yield production
    finally:
        prompt = production.make("destroy", "YES=1")
    assert "s3://numbers/prod" in prompt
    assert garage.client("prod").list("snapshots").collect()


def test_production_stack_requires_tokens_and_uploads_backups(production, garage):
    refused = [("orders", TOKEN), ("tickets", TOKEN), ("orders", WRONG_TOKEN)]
    assert [production.post(*request)[0] for request in refused] == [400, 403, 401]
    assert production.post("orders", TOKEN, "order-1") == (200, 1)
    bucket = garage.client("prod")
    wait_for("a copy in the bucket", lambda: bucket.list("snapshots").collect() and bucket.list("journal").collect())
    print(output := production.ha_counter("status"))
    assert "orders 1" in output
    assert "Bucket " in output


def test_runbook_raises_counters_after_lost_increments(production, garage, system):
    _, query, console = blocks(RUNBOOK, "Raise the counters")
    command = script(console, CONTEXT=system.layout.name, NAMESPACE=NAMESPACE)
    uploaded = {"orders": 5, "invoices-2025": 120}
    stored = {"orders": 8, "invoices-2025": 120, "invoices-2026": 449}

    for name, total in uploaded.items():
        assert production.increment(f"{name}?by={total}") == total
    wait_for_upload(lambda: json.loads(production.ha_counter("snapshots", "--output=json"))["offsite"])
    garage.stop()
    assert [production.increment("orders?by=3"), production.increment("invoices-2026?by=449")] == [8, 449]
    system.kubectl("delete", "namespace", NAMESPACE)
    garage.start()
    production.make("up")
    assert production.totals() == uploaded

    export(stored, query, production.checkout / "highest.csv")
    output = production.confirm(command)
    _, plan, result = console.split("...\n")
    assert plan.removesuffix("y\n") in output
    assert output.endswith(result)
    assert production.confirm(command).endswith("0 raised, 3 already high enough\n")
    assert production.totals() == stored
    assert [production.increment(name) for name in stored] == [9, 121, 450]

    replica = system.in_namespace(NAMESPACE).pods("counter")[0]["status"]["podIP"]
    connect = ["exec", "stranger", "--", "python", "-c", CONNECT, f"{replica}:8080", f"{replica}:8083"]
    assert system.in_namespace("default").kubectl(*connect).split() == [f"{replica}:8080"]


def export(highest, query, path):
    """Store orders up to these highest numbers, and save the query's result as CSV, with a header."""
    with closing(sqlite3.connect(":memory:")) as database, path.open("w", newline="") as file:
        database.execute("CREATE TABLE orders (series, number)")
        orders = [(series, number + 1) for series in highest for number in range(highest[series])]
        database.executemany("INSERT INTO orders VALUES (?, ?)", orders)
        rows = database.execute(query)
        csv.writer(file).writerows([[column[0] for column in rows.description], *rows])
