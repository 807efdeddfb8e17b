"""The stack from docs/production.md, deployed next to the shared test stack, with a local registry and bucket."""

import csv
import json
import re
import secrets
import sqlite3
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import urlsplit

import pytest
import yaml

from chaos import processes
from chaos.system import System
from local.garage import REGION, running_garage
from tests import shell
from tests.docs.pages import ROOT, RUNBOOK, blocks, script
from tests.e2e.commands import CONNECT, copy_of_checkout, run, wait_for_upload
from tools.waiting import TIMEOUT, wait_for

NAMESPACE = "prod"
PAGE = ROOT / "docs/production.md"
URL = f"http://svc-counter.{NAMESPACE}.svc:8080"
WRONG_TOKEN = "0" * 64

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
    token: str = ""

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
        url = f"{URL}/increment/{counter}"
        command = ["exec", "stranger", "--", "python", "-c", POST, url, *token_and_key]
        return tuple(map(int, self.system.in_namespace("default").kubectl(*command).split()))

    def increment(self, counter, timeout=TIMEOUT):
        key = secrets.token_hex()
        return wait_for("an increment", lambda: self.post(counter, self.token, key)[1], timeout)

    def write_kubeconfig(self):
        """Write a kubeconfig with the page's context `prod` into the checkout."""
        kubeconfig = yaml.safe_load(self.system.layout.kubeconfig.read_text())
        # The page's context needs a namespace only because the cluster also has the shared stack.
        context = kubeconfig["contexts"][0]["context"] | {"namespace": NAMESPACE}
        kubeconfig["contexts"].append({"name": "prod", "context": context})
        (self.checkout / "kubeconfig").write_text(json.dumps(kubeconfig))

    def run_at_terminal(self, command):
        """Run a `ha-counter` command line, answer any prompt with yes, and return all that it prints."""
        function = f'ha-counter() {{ "{sys.executable}" -m cli "$@"; }}'
        return shell.run_at_terminal(f"{function}; {command}", self.checkout, KUBECONFIG="kubeconfig")

    def curl_from(self, pod, commands):
        """Run `curl` commands in a pod's network, and return what they print. The pod's image has no curl."""
        [process] = processes.of_pod(self.system, pod)
        service = self.system.in_namespace(NAMESPACE).kubectl("get", "service/svc-counter", "--output=json")
        resolve = f"--resolve {urlsplit(URL).netloc}:{json.loads(service)['spec']['clusterIP']}"
        curl = f'curl() {{ nsenter --target={process} --net curl --noproxy "*" {resolve} "$@"; }}'
        return run(["bash", "-c", f"{curl}; {commands}"], COUNTER_TOKEN=self.token)


def command_in(heading):
    """Return the `ha-counter` command under a heading of the page."""
    [command] = re.findall(r"(?m)^ha-counter .*", script(*blocks(PAGE, heading)))
    return command


@pytest.fixture
def garage(system, tmp_path):
    with running_garage(tmp_path / "garage", str(system.layout.gateway)) as server:
        yield server


@pytest.fixture
def production(system, stranger, garage, tmp_path):
    """Deploy the stack, which must warn only of its hold. Afterwards, `make destroy` must keep the bucket."""
    production = Production(copy_of_checkout(tmp_path), system)
    production.write_kubeconfig()
    heading = "3. Create a token for each client"
    printed = blocks(PAGE, heading)[0].partition("\n")[2].replace("TOKEN", r"(\w+)").replace("HASH", r"(\w+)")
    production.token, token_hash = re.fullmatch(printed, production.run_at_terminal(command_in(heading))).groups()
    _, config, _ = blocks(PAGE, "4. Write the config")
    stack = yaml.safe_load(config.replace("HASH", token_hash))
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
    (production.checkout / "Pulumi.prod.yaml").write_text(json.dumps(stack))
    try:
        assert re.findall(r"(?i)warning.{0,21}", production.make("up")) == ["warning: Counting is on hold"]
        yield production
    finally:
        prompt = production.make("destroy", "YES=1")
    assert "s3://numbers/prod" in prompt
    assert garage.client("prod").list("snapshots").collect()


def test_production_steps_work_as_printed(production, garage, stranger):
    _, take_over = blocks(PAGE, "5. Deploy")
    print(output := production.run_at_terminal(f"{script(take_over)}\n[ $? = 1 ]"))
    assert re.search(r"(?ms)counting has resumed.*^Counting is on hold since.*^Bucket +newest copy \d+ s old$", output)
    production.run_at_terminal(command_in("7. Keep the state, and rehearse the recovery"))
    [checks] = blocks(PAGE, "8. Check the tokens")
    assert production.curl_from(stranger, script(checks, URL=URL)).split() == re.findall(r"(?m)^\d+$", checks)
    assert production.post("orders", production.token, "too-early")[0] == 503
    started_at = time.monotonic()
    output = production.run_at_terminal(f"set -e; {script(*blocks(PAGE, '9. Switch over'))}")
    print(f"the last step takes {time.monotonic() - started_at:.1f} s")
    assert ("\nAll is well\n" in output, "take the bucket over" in output) == (True, False)
    assert production.totals() == {"orders": 41999, "recovery-check": 7}

    refused = [("orders", production.token), ("tickets", production.token), ("orders", WRONG_TOKEN)]
    assert [production.post(*request)[0] for request in refused] == [400, 403, 401]
    assert production.post("orders", production.token, "order-1") == (200, 42000)
    bucket = garage.client("prod")
    wait_for("a copy in the bucket", lambda: bucket.list("snapshots").collect() and bucket.list("journal").collect())


def test_runbook_raises_counters_after_lost_increments(production, garage, system):
    _, query, console = blocks(RUNBOOK, "Raise the counters")
    placeholders = {"CONTEXT": system.layout.name, "NAMESPACE": NAMESPACE}
    command = script(console, **placeholders)
    uploaded = {"orders": 5, "invoices-2025": 120}
    stored = {"orders": 8, "invoices-2025": 120, "invoices-2026": 449}

    production.ha_counter("resume", "--yes", "--reason=empty")
    for name, total in uploaded.items():
        assert production.increment(f"{name}?by={total}") == total
    wait_for_upload(lambda: json.loads(production.ha_counter("snapshots", "--output=json"))["offsite"])
    garage.stop()
    assert [production.increment("orders?by=3"), production.increment("invoices-2026?by=449")] == [8, 449]
    system.kubectl("delete", "namespace", NAMESPACE)
    garage.start()
    with ThreadPoolExecutor() as threads:
        next_order = threads.submit(production.increment, "orders", timeout=2 * TIMEOUT)  # retries throughout
        assert "warning: Counting is on hold" in production.make("up")
        assert production.totals() == uploaded

        export(stored, query, production.checkout / "highest.csv")
        output = production.run_at_terminal(command)
        _, plan, result = console.split("...\n")
        assert plan in output
        assert output.endswith(result)
        assert production.run_at_terminal(command).endswith("0 raised, 3 already high enough\n")
        assert production.totals() == stored
        production.run_at_terminal(script(*blocks(RUNBOOK, "Resume counting"), **placeholders))
    assert [next_order.result(), *map(production.increment, stored)] == [9, 10, 121, 450]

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
