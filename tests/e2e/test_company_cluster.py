"""A team with one namespace, on a platform that injects a proxy, PYTHONPATH and a sidecar into every pod."""

import json
import re
import sys

import pytest
import yaml

from local.garage import BUCKET, REGION, running_garage
from ops import pulumi_cli
from tests.docs.pages import ROOT, blocks, script
from tests.e2e.commands import copy_of_checkout, run
from tests.members.bucket_proxy import bucket_proxy
from tools.waiting import wait_for

NAMESPACE, PORT = "shop", 30183

# The name of our container in each workload.
CONTAINERS = {
    "statefulset/etcd": "etcd",
    "deployment/counter-deployment": "counter",
    "deployment/etcd-controller": "controller",
    "deployment/etcd-backup": "backup",
}

# Process 1 ignores SIGTERM unless it has a handler, and its pod would then use up the whole grace period.
SIDECAR = "import signal; signal.signal(signal.SIGTERM, lambda *_: None); signal.pause()"


class Team:
    """The commands of a team whose account has the ClusterRole `admin` in one namespace."""

    def __init__(self, system, folder):
        self.counter = system.in_namespace(NAMESPACE, PORT)
        self.checkout = copy_of_checkout(folder)
        kubeconfig = yaml.safe_load(system.layout.kubeconfig.read_text())
        kubeconfig["users"][0]["user"]["as"] = "team"
        (folder / "kubeconfig").write_text(yaml.safe_dump(kubeconfig))
        self._environment = {
            **system.layout.environment,
            "KUBECONFIG": str(folder / "kubeconfig"),
            "XDG_STATE_HOME": str(folder / "state"),
            "PULUMI_BACKEND_URL": folder.as_uri(),
            "PULUMI_CONFIG_PASSPHRASE": "of the team",
            "PULUMI_SKIP_CONFIRMATIONS": "true",
        }

    def shell(self, commands, **environment):
        return run(["bash", "-e", "-c", commands], self.checkout, **self._environment | environment)

    def make(self, *arguments):
        command = ["make", *arguments, f"CONTEXT={self.counter.layout.name}", "STACK=shop", "ENGINE=local"]
        return run(command, self.checkout, **self._environment)

    def ha_counter(self, *arguments):
        return run([sys.executable, "-m", "cli", *arguments, f"--namespace={NAMESPACE}"], **self._environment)

    def kubectl(self, *arguments):
        return self.counter.kubectl("--as=team", *arguments)

    def bucket_problem(self):
        # The field is null whenever the backup service takes more than half a second to answer.
        bucket = wait_for("the bucket's status", lambda: self.counter.get_json("/status")["backup"]["offsite"])
        return bucket["problem"] or ""


@pytest.fixture
def garage(system, tmp_path):
    with running_garage(tmp_path / "garage", str(system.layout.gateway)) as garage:
        yield garage


@pytest.fixture
def team(system, garage, tmp_path):
    team = Team(system, tmp_path)
    workloads = {"counter": "counter", "etcd": "etcd", "controller": "etcd-controller", "backup": "etcd-backup"}
    images = {f"{name}Image": system.pods(app)[0]["spec"]["containers"][0]["image"] for name, app in workloads.items()}
    config = {
        **{"namespace": NAMESPACE, "createNamespace": "false", "snapshotVolume": "claim"},
        **{"context": system.layout.name, "nodePort": str(PORT)},
        **{"counterReplicas": "1", "counterCpuRequest": "10m", "etcdCpuRequest": "10m"},
        **{"offsiteUrl": f"s3://{BUCKET}", "offsiteEndpoint": garage.endpoint, "offsiteRegion": REGION},
        **{"offsiteAccessKeyId": garage.access_key_id, "offsiteSecretAccessKey": garage.secret_access_key},
        **{"imageDelivery": "existing", **images},
    }
    (team.checkout / "Pulumi.shop.yaml").write_text(json.dumps({"config": config}))
    team.counter.kubectl("create", "namespace", NAMESPACE)
    team.counter.kubectl("create", "rolebinding", "team", "--clusterrole=admin", "--user=team")
    yield team
    team.counter.kubectl("delete", "namespace", NAMESPACE)


def inject(team, proxy):
    """Do to the workloads what a platform's webhooks do to pods, and wait until all pods are replaced."""
    variables = {"HTTP_PROXY": proxy, "HTTPS_PROXY": proxy, "NO_PROXY": "localhost,127.0.0.1,.svc,.cluster.local"}
    variables["PYTHONPATH"] = "/otel-auto-instrumentation-python"
    image = team.counter.pods("counter")[0]["spec"]["containers"][0]["image"]
    sidecar = {"name": "agent", "image": image, "command": ["python", "-c", SIDECAR]}
    for workload, container in CONTAINERS.items():
        ours = {"name": container, "env": [{"name": name, "value": value} for name, value in variables.items()]}
        patch = {"spec": {"template": {"spec": {"containers": [sidecar, ours]}}}}
        team.kubectl("patch", workload, f"--patch={json.dumps(patch)}")

    def are_all_injected():
        pods = team.counter.pods()
        first_containers = {pod["spec"]["containers"][0]["name"] for pod in pods}
        return first_containers == {"agent"} and len(team.counter.ready_pods(None)) == len(pods) == 6

    wait_for("all pods are ready, each with a sidecar", are_all_injected, timeout=600)


def test_team_counts_behind_proxy_and_sidecars(team, garage):
    gateway = str(team.counter.layout.gateway)

    output = team.make("up")

    assert not re.search("(?i)warning|forbidden", output), output
    assert "The counter answers at http" in output
    assert team.counter.get("/increment/orders").json()["value"] == 1

    with bucket_proxy(garage.endpoint, address=gateway) as proxy:
        inject(team, proxy)

        assert team.counter.get("/increment/orders").json()["value"] == 2
        assert re.search(r"orders +2\n", team.ha_counter("counters"))
        assert team.kubectl("exec", "etcd-0", "--", "etcdctl", "endpoint", "status", "--cluster").count("https:") == 3
        assert "snapshot" in team.kubectl("exec", "deployment/etcd-backup", "--", "python", "-m", "backup", "snapshots")
        assert team.kubectl("logs", "deployment/etcd-controller", "--tail=5")

        named_proxy = f"through the proxy {proxy.removeprefix('http://')}"
        wait_for("the bucket's error names the proxy", lambda: named_proxy in team.bucket_problem())
        [policy] = blocks(ROOT / "docs/operations.md", "Behind a proxy")
        policy_file = team.checkout / "policy.yaml"
        policy_file.write_text(policy.replace("192.0.2.10", gateway).replace("3128", proxy.rpartition(":")[2]))
        team.kubectl("apply", f"--filename={policy_file}")
        wait_for("backup reaches the bucket", lambda: not team.bucket_problem())

        assert "orders" in team.ha_counter("status")
        team.ha_counter("delete", "orders", "--yes")
        assert "orders" not in team.ha_counter("counters")
        assert f"The namespace {NAMESPACE} stays" in team.make("destroy", "YES=1")

    assert team.kubectl("get", "pods,persistentvolumeclaims", "--output=name") == ""


@pytest.mark.long
@pytest.mark.skipif(pulumi_cli.path() is None, reason="there is no `pulumi` on PATH; `make pulumi-cli` installs it")
def test_team_deploys_with_the_pulumi_cli(team):
    def increment():
        return wait_for("the counter answers", lambda: team.counter.get_json("/increment"))["value"]

    def namespace():
        return team.kubectl("get", "namespace", NAMESPACE, "--output=jsonpath={.metadata.uid} {.metadata.labels}")

    before, administrator = namespace(), team.counter.layout.environment
    team.shell("pulumi stack init shop; pulumi config set etcdTls false; pulumi config set etcdMembers 1")
    team.shell("pulumi config rm-all namespace createNamespace")
    assert "`createNamespace` to false" in team.shell("pulumi up && exit 1 || true")

    team.shell(script(blocks(ROOT / "docs/operations.md", "With only one namespace")[0], NAMESPACE=NAMESPACE))
    team.shell("pulumi up --target '**:Stash::*'")
    output = team.shell("pulumi up; pulumi preview --expect-no-changes")
    # The CLI itself warns about providers that are on PATH, or older than their packages.
    assert not re.findall("warning: (?!using pulumi-|resource plugin ).*", output)
    assert increment() == 1

    team.shell("pulumi config set createNamespace true; pulumi up", **administrator)
    assert increment() == 2
    team.shell("pulumi config set createNamespace false; pulumi up; pulumi destroy; pulumi up")
    assert (increment(), namespace()) == (3, before)
    team.shell("pulumi destroy")
