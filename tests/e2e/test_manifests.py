"""Kubernetes accepts the manifests of `make render`: it knows every field, and prints no warning."""

import base64
import json
import os
import re
import subprocess

from local.cluster import binaries
from tests.e2e.commands import copy_of_checkout, make
from tests.e2e.conftest import CLUSTER

DIGEST = "sha256:" + "1" * 64
LOGIN = {"auths": {"registry.example.com": {"username": "somebody", "password": "hunter2"}}}

# Together, these stacks have every kind of object and option.
STACKS = {
    "default": {"context": "mine", "registry": "registry.example.com"},
    "small": {
        "context": "mine",
        "etcdMembers": "1",
        "spread": "preferred",
        "imageDelivery": "existing",
        **{f"{image}Image": f"example.com/{image}@{DIGEST}" for image in ("counter", "etcd", "controller")},
        "snapshotVolume": "none",
    },
    "large": {
        "context": "mine",
        "registry": "registry.example.com",
        "registryUser": "somebody",
        "registryPassword": "hunter2",
        "etcdMembers": "5",
        "snapshotVolume": "export",
        "snapshotExport": "nas.example.com:/a/b",
    },
}


def test_kubernetes_accepts_rendered_manifests(system, tmp_path):
    checkout, file = copy_of_checkout(tmp_path), tmp_path / "manifests.yaml"
    for stack, values in STACKS.items():
        config = {f"ha-counter:{key}": value for key, value in values.items()}
        (checkout / f"Pulumi.{stack}.yaml").write_text(json.dumps({"config": config}))
        make("render", CLUSTER, checkout, STACK=stack, FILE=str(file))
        text = file.read_text()
        # The live objects belong to another field manager.
        options = ["--server-side", "--force-conflicts", "--dry-run=server", "--validate=strict", "--filename=-"]
        completed = subprocess.run(
            [binaries.kubernetes("kubectl"), "apply", *options],
            env={**os.environ, **system.layout.environment},
            input=filled(text, certificate(system)),
            capture_output=True,
            text=True,
        )
        # Warnings, for example about unknown fields, would appear on stderr.
        assert (completed.returncode, completed.stderr) == (0, "")
        assert len(completed.stdout.splitlines()) == len(re.findall("^kind: ", text, re.MULTILINE))


def certificate(system):
    """Return any of the deployment's certificates with its key, because Kubernetes warns about invalid ones."""
    secrets = system.kubectl("get", "secrets", "--field-selector=type=kubernetes.io/tls", "-o", "json")
    return json.loads(secrets)["items"][0]["data"]


def filled(text, certificate):
    """Return the text with a value for each variable, as `envsubst` would insert it."""
    values = {
        "DOCKERCONFIGJSON": base64.b64encode(json.dumps(LOGIN).encode()).decode(),
        "CRT": certificate["tls.crt"],
        "KEY": certificate["tls.key"],
        "DIGEST": DIGEST,
        "ID": "1" * 16,
        "IP": "10.0.0.7",
    }
    return re.sub(r"\$\{\w+_(\w+?)\}", lambda variable: values[variable[1]], text)
