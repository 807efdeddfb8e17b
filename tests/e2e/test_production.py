"""The stack from docs/production.md, deployed next to the shared test stack, with a local registry and bucket."""

import json
import secrets
import sys

import yaml

from counter.http.access import token_hash
from local.garage import REGION, running_garage
from tests.docs.pages import ROOT
from tests.e2e.commands import copy_of_checkout, run
from tools.waiting import wait_for

NAMESPACE = "prod"

# Prints the status of a POST to a URL with a token, and with an idempotency key if one is given.
POST = """
import sys, urllib.request
headers = {"Authorization": f"Bearer {sys.argv[2]}", **{"Idempotency-Key": key for key in sys.argv[3:]}}
request = urllib.request.Request(sys.argv[1], method="POST", headers=headers)
try:
    print(urllib.request.urlopen(request, timeout=15).status)
except OSError as error:
    print(getattr(error, "code", 0))
"""


def test_production_stack_requires_tokens_and_uploads_backups(system, stranger, tmp_path):
    checkout, token = copy_of_checkout(tmp_path), secrets.token_hex(32)
    documented = (ROOT / "docs/production.md").read_text().partition("```yaml\n")[2].partition("```")[0]
    stack = yaml.safe_load(documented.replace("sha256:HASH", token_hash(token)))

    def make(target, *arguments):
        command = ["make", target, f"CONTEXT={system.layout.name}", "STACK=prod", *arguments]
        return run(command, checkout, **system.layout.environment)

    def status():
        command = [sys.executable, "-m", "cli", "status", f"--namespace={NAMESPACE}"]
        return run(command, KUBECONFIG=str(system.layout.kubeconfig))

    def post(counter, *token_and_key):
        url = f"http://svc-counter.{NAMESPACE}.svc:8080/increment/{counter}"
        command = ["exec", stranger["metadata"]["name"], "--", "python", "-c", POST, url, *token_and_key]
        return int(system.in_namespace("default").kubectl(*command))

    with running_garage(tmp_path / "garage", str(system.layout.gateway)) as garage:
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
        (checkout / "Pulumi.prod.yaml").write_text(json.dumps(stack))
        try:
            assert "warning" not in make("up").lower()
            assert [post("orders", token), post("tickets", token), post("orders", "0" * 64)] == [400, 403, 401]
            assert post("orders", token, "order-1") == 200
            bucket = garage.client("prod")
            wait_for(
                "a copy in the bucket", lambda: bucket.list("snapshots").collect() and bucket.list("journal").collect()
            )
            print(output := status())
            assert "orders 1" in output
            assert "Bucket " in output
        finally:
            question = make("destroy", "YES=1")
        assert "s3://numbers/prod" in question
        assert bucket.list("snapshots").collect()
