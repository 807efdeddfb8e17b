"""Changes to `clients` and to the Service type of a live deployment, while clients count."""

import json
import subprocess
from dataclasses import replace

import pytest
import yaml

from chaos.clients import incrementing
from chaos.history import answered, examine
from counter.http.access import token_hash
from local.cluster import binaries
from tests.e2e.commands import (
    CHECKOUT,
    REQUEST_TIMEOUT,
    copy_of_checkout,
    failed_without_waiting,
    listed_total,
    make,
    run,
)
from tests.e2e.conftest import CLUSTER
from tools.waiting import wait_for

# A script that prints the HTTP status of a GET for each URL, or 0 if there is no response.
GET = """
import sys, urllib.request
for url in sys.argv[1:]:
    try:
        print(urllib.request.urlopen(url, timeout=3).status)
    except OSError as error:
        print(getattr(error, "code", 0))
"""

# A script that increments on a new connection each time, and prints the values. It exits when the file /tmp/stop
# exists, or on the first error.
COUNT = """
import json, os, sys, time, urllib.request
while not os.path.exists("/tmp/stop"):
    print(json.load(urllib.request.urlopen(sys.argv[1], timeout=15))["value"], flush=True)
    time.sleep(0.02)
"""

URL = "http://svc-counter.ha-counter.svc:8080"


@pytest.fixture
def checkout(tmp_path):
    """Return a checkout whose config a test may change. Afterwards, the original config is deployed again."""
    yield copy_of_checkout(tmp_path)
    make("up", CLUSTER)


def up(checkout, **settings):
    """Deploy the dev stack with these additional settings, and return what `make up` printed."""
    content = yaml.safe_load((CHECKOUT / "Pulumi.dev.yaml").read_text())
    content["config"] |= {f"ha-counter:{key}": value for key, value in settings.items()}
    (checkout / "Pulumi.dev.yaml").write_text(yaml.safe_dump(content))
    return make("up", CLUSTER, checkout)


def client(*tokens):
    return {"tokens": [token_hash(token) for token in tokens], "count": ["*"]}


def in_stranger(system, *command):
    """Return the command that runs a program in the pod `stranger`."""
    kubeconfig = f"--kubeconfig={system.layout.environment['KUBECONFIG']}"
    return [str(binaries.kubernetes("kubectl")), kubeconfig, "--namespace=default", "exec", "stranger", "--", *command]


def test_tokens_lock_out_strangers_and_removed_clients(system, stranger, checkout):
    old, new, leaving = (replace(system, token=token) for token in ("old", "new", "leaving"))
    before, revision_without_clients = system.fetch_total(), current_revision(system)

    with incrementing(old, clients=4, keyed=1, timeout=REQUEST_TIMEOUT) as with_old:
        up(checkout, clients={"shop": client("old", "new"), "bar": client("leaving")})
        assert system.get("/increment").status_code == 401
        assert leaving.get("/fetch").status_code == 200
    with_leaving, revision_with_leaving = running_replicas(system), current_revision(system)
    with incrementing(new, clients=4, keyed=1, timeout=REQUEST_TIMEOUT) as with_new:
        up(checkout, clients={"shop": client("new")})
        assert running_replicas(system).isdisjoint(with_leaving)
        assert [each.get("/increment").status_code for each in (old, leaving)] == [401, 401]
        for revision in (revision_with_leaving, revision_without_clients):
            undo(system, revision)
            assert [each.get("/increment").status_code for each in (system, old, leaving)] == [401] * 3

    answers, total = [*with_old, *with_new], new.fetch_total()
    assert answered(with_old)
    assert answered(with_new)
    assert failed_without_waiting(answers) == []
    assert examine(answers, before, total).problems == []

    paths = ["/increment", "/fetch", "/counters", "/status"]
    pod = f"http://{system.pods('counter')[0]['status']['podIP']}"
    expected = {URL: "401", f"{pod}:8080": "401", f"{pod}:8082": "404", f"{pod}:8083": "0"}
    statuses = run(in_stranger(system, "python", "-c", GET, *(base + path for base in expected for path in paths)))
    assert statuses.split() == [status for status in expected.values() for _ in paths]
    assert [system.get(path).status_code for path in paths] == [401] * len(paths)
    from_own_pod = ("exec", "deployment/counter-deployment", "--", "python", "-c", GET)
    loopback = ["http://127.0.0.1:8080/fetch", "http://127.0.0.1:8083/increment"]
    assert system.kubectl(*from_own_pod, *loopback).split() == ["401", "404"]

    assert f"Count     {total:,}" in make("status", CLUSTER, checkout)
    assert listed_total(system) == total


def running_replicas(system):
    """Return the names of the replicas that run, including those that are terminating."""
    selectors = "--selector=app.kubernetes.io/name=counter", "--field-selector=status.phase=Running"
    return {*system.kubectl("get", "pods", *selectors, "--output=name").split()}


def current_revision(system):
    deployment = json.loads(system.kubectl("get", "deployment/counter-deployment", "--output=json"))
    return deployment["metadata"]["annotations"]["deployment.kubernetes.io/revision"]


def undo(system, revision):
    """Roll the replicas back to a revision, and wait until only its pods run."""
    before = running_replicas(system)
    system.kubectl("rollout", "undo", "deployment/counter-deployment", f"--to-revision={revision}")
    system.kubectl("rollout", "status", "deployment/counter-deployment", "--timeout=300s")
    wait_for("the end of the previous replicas", lambda: running_replicas(system).isdisjoint(before))


def test_service_changes_type_while_pods_count(system, stranger, checkout):
    command = in_stranger(system, "python", "-c", COUNT, f"{URL}/increment/in-cluster")
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as counting:
        try:
            values = [counting.stdout.readline()]
            assert f"the counter answers at {URL}." in up(checkout, serviceType="ClusterIP")
            assert make("output", CLUSTER, checkout) == "0\n"
            assert "All is well" in make("status", CLUSTER, checkout)
            wait_for(
                "a closed node port", lambda: run(in_stranger(system, "python", "-c", GET, system.address)) == "0\n"
            )

            printed = up(checkout, serviceType="LoadBalancer", serviceAnnotations={"example.com/internal": True})
            assert "a LoadBalancer is usually public" in printed
            assert "The counter answers at" in printed
            assert "example.com/internal: true" in system.kubectl("describe", "service/svc-counter")
            up(checkout)
        finally:
            run(in_stranger(system, "python", "-c", "open('/tmp/stop', 'w')"))
        values += counting.stdout.readlines()

    assert counting.returncode == 0
    assert [*map(int, values)] == [*range(1, system.fetch_total("/fetch/in-cluster") + 1)]
