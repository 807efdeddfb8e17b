"""The `ha-counter` command, run in an empty folder by a user who has only the wheel and a kubeconfig."""

import json
import re
import subprocess
import urllib.request
import zipfile

import pytest
import yaml

from tests.docs.pages import blocks
from tests.e2e.commands import CHECKOUT, counting
from tests.installation import install_lowest


@pytest.fixture(scope="module")
def installation(tmp_path_factory):
    """Return a folder with the wheel, and with a virtual environment in which the wheel is installed."""
    folder = tmp_path_factory.mktemp("installation")
    install_lowest(folder)
    return folder


@pytest.fixture(scope="module")
def kubeconfig(installation, system):
    """Return the kubeconfig of a user who has only the documented permissions, and can list StatefulSets."""
    [role] = blocks(CHECKOUT / "docs/command.md", "Permissions")
    (installation / "role.yaml").write_text(role)
    system.kubectl("apply", f"--filename={installation / 'role.yaml'}")
    system.kubectl("create", "serviceaccount", "operator")
    account = f"--serviceaccount={system.namespace}:operator"
    system.kubectl("create", "rolebinding", "operator", "--role=ha-counter-operator", account)
    system.kubectl("create", "clusterrole", "operator", "--verb=list", "--resource=statefulsets")
    system.kubectl("create", "clusterrolebinding", "operator", "--clusterrole=operator", account)
    config = yaml.safe_load(system.kubectl("config", "view", "--minify", "--flatten"))
    config["users"][0]["user"] = {"token": system.kubectl("create", "token", "operator").strip()}
    (installation / "kubeconfig").write_text(yaml.safe_dump(config))
    yield installation / "kubeconfig"
    system.kubectl("delete", "role/ha-counter-operator", "rolebinding/operator", "serviceaccount/operator")
    system.kubectl("delete", "clusterrole/operator", "clusterrolebinding/operator")


@pytest.fixture
def ha_counter(installation, kubeconfig, tmp_path):
    """Return a function that runs the command without any other program on PATH, and returns what it prints."""

    def ha_counter(*words, exit_code=0):
        done = subprocess.run(
            [installation / "venv/bin/ha-counter", *words],
            cwd=tmp_path,
            env={"KUBECONFIG": str(kubeconfig), "PATH": "/nowhere"},
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
        )
        assert done.returncode == exit_code, done.stdout + done.stderr
        return done.stderr if exit_code else done.stdout

    return ha_counter


def test_wheel_has_only_the_product(installation, ha_counter):
    files = zipfile.ZipFile(next(installation.glob("*.whl"))).namelist()

    folders = {match[1] for name in files if (match := re.match(r"ha_counter/source/(\w+)/", name))}
    assert folders == {"app", "cli", "monitoring", "tools"}
    assert f"Release   {ha_counter('--version').split()[1]}" in ha_counter("status")


def test_deleted_counter_is_restored_from_an_export(ha_counter, system):
    def increment(name, by):
        with urllib.request.urlopen(f"{system.address}/increment/{name}?by={by}", b"") as answer:
            return json.load(answer)["value"]

    def totals():
        listed = json.loads(ha_counter("counters", "invoices-", "--output=json"))["counters"]
        return {each["name"]: each["value"] for each in listed}

    increment("invoices-201", 7)
    increment("invoices-2019", 1200)
    name = ha_counter("snapshot").splitlines()[1].split()[0]
    assert name in [each["name"] for each in json.loads(ha_counter("snapshots", "-o", "json"))["snapshots"]]
    assert "ha-counter restore --file orders.db" in ha_counter("export", "orders.db")

    question = ha_counter("delete", "invoices-2019", exit_code=1)
    assert f"in namespace {system.namespace} of context" in question
    assert "Its total is 1,200 now" in question
    assert "there is no counter 'invoices-20'" in ha_counter("delete", "invoices-20", "--yes", exit_code=1)
    assert "its total was 7" in ha_counter("delete", "invoices-201", "--yes")
    increment("invoices-3000", 1)
    assert "1 in all" in ha_counter("delete", "--prefix", "invoices-3", "--yes")
    assert totals() == {"invoices-2019": 1200}

    increment("invoices-2019", 40)
    assert re.search(r"(?m)^Counters  \S+ [\d,]+", ha_counter("status"))
    for source in ([name], ["--file", "orders.db"]):
        question = ha_counter("restore", *source, "--count", "back", exit_code=1)
        assert re.search(r"(?m)^  invoices-2019 +1,240 now, +1,200 in the (snapshot|file)$", question)

    assert ha_counter("restore", "--file", "orders.db", "--count", "back", "--yes").startswith("restored: ")
    assert totals() == {"invoices-201": 7, "invoices-2019": 1200}
    system.wait_until_healthy()
    assert system.get("/increment/invoices-201").status_code == 503
    assert re.search(r"(?s)increments may have been lost.*invoices-2019 +1,200", ha_counter("resume", exit_code=1))
    ha_counter("resume", "--yes", "--reason=loss")
    system.wait_for_receipts()
    assert increment("invoices-201", 1) == 8


def test_operator_role_allows_hold_raise_and_resume(ha_counter, system):
    ha_counter("hold")
    refusal = system.get("/increment/credit-notes")
    assert (refusal.status_code, "an operator has stopped it" in refusal.text) == (503, True)
    ha_counter("status", exit_code=1)
    assert "credit-notes  new, next number 1,000" in ha_counter("raise", "credit-notes", "999", exit_code=1)
    assert "created credit-notes at 999" in ha_counter("raise", "credit-notes", "999", "--yes")
    ha_counter("resume", "--yes")
    system.wait_for_receipts()
    assert system.get_json("/increment/credit-notes")["value"] == 1000


def test_impersonated_reader_cannot_delete(installation, system, tmp_path):
    """Like `kubectl exec`, the command is refused when it impersonates a reader, although the real user is an admin."""
    urllib.request.urlopen(f"{system.address}/increment/guarded", b"").close()
    config = yaml.safe_load(system.kubectl("config", "view", "--minify", "--flatten"))
    config["users"][0]["user"]["as"] = "reader"
    (tmp_path / "kubeconfig").write_text(yaml.safe_dump(config))
    system.kubectl("create", "role", "reader", "--verb=get,list", "--resource=configmaps,pods")
    system.kubectl("create", "rolebinding", "reader", "--role=reader", "--user=reader")
    words = [f"--kubeconfig={tmp_path / 'kubeconfig'}", "-n", system.namespace, "delete", "guarded", "--yes"]
    try:
        done = subprocess.run([installation / "venv/bin/ha-counter", *words], capture_output=True, text=True)
    finally:
        system.kubectl("delete", "role/reader", "rolebinding/reader")

    assert 'User "reader" cannot' in done.stderr
    assert "You need the permissions `get` and `create` on pods/exec" in done.stderr
    assert system.get_json("/fetch/guarded")["value"] == 1


def test_member_is_replaced_while_clients_count(ha_counter, system):
    def volume():
        return system.kubectl("get", "pvc", "data-etcd-1", "--output=jsonpath={.metadata.uid}")

    old_volume = volume()
    with counting(system, "ha-counter replace-member"):
        ha_counter("replace-member", "1", "--yes")

    assert volume() != old_volume
