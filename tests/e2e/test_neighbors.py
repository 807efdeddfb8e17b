"""A stack in the namespace of a team, whose pods have labels like ours."""

import json

from tests.e2e.commands import CONNECT, copy_of_checkout, run
from tools.waiting import wait_for

TEAM_PODS = {"their-etcd": "etcd", "their-counter": "counter"}


def test_team_notices_nothing_of_the_stack(system, tmp_path):
    team, checkout = system.in_namespace("orders", 30182), copy_of_checkout(tmp_path)
    images = {
        name: system.pods(workload)[0]["spec"]["containers"][0]["image"]
        for name, workload in {"counter": "counter", "etcd": "etcd", "controller": "etcd-controller"}.items()
    }
    config = {
        **{"namespace": team.namespace, "nodePort": str(team.port), "snapshotVolume": "none"},
        **{"counterReplicas": "1", "counterCpuRequest": "10m", "etcdMembers": "1", "etcdCpuRequest": "10m"},
        **{"imageDelivery": "existing", **{f"{name}Image": image for name, image in images.items()}},
    }
    (checkout / "Pulumi.orders.yaml").write_text(json.dumps({"config": config}))

    def make(*arguments):
        command = ["make", *arguments, f"CONTEXT={system.layout.name}", "STACK=orders"]
        return run(command, checkout, **system.layout.environment)

    def run_pod(name, app, *options):
        """Run a pod that is not `restricted`."""
        options = (f"--image={images['counter']}", f"--labels=app.kubernetes.io/name={app}", *options)
        team.kubectl("run", name, *options, "--command", "--", "python", "-m", "http.server", "9000")

    def reached(pod, *targets):
        return team.kubectl("exec", pod, "--", "python", "-c", CONNECT, *targets).split()

    def address(pod, port):
        return team.kubectl("get", "pod", pod, f"--output=jsonpath={{.status.podIP}}:{port}")

    def check_team():
        for client, server in (TEAM_PODS, reversed(TEAM_PODS)):
            wait_for(f"{client} reaches {server}", lambda c=client, s=server: reached(c, address(s, 9000)), timeout=60)
        run_pod("next", "shop", "--dry-run=server")

    team.kubectl("create", "namespace", team.namespace)
    try:
        for name, app in TEAM_PODS.items():
            run_pod(name, app)
        team.kubectl("wait", "--for=condition=Ready", "pods", "--all", "--timeout=300s")

        make("up")

        check_team()
        assert team.get("/increment").json()["value"] == 1
        assert "their-" not in team.kubectl("get", "endpointslices", "--output=json")
        assert team.kubectl("get", "pdb", "--output=jsonpath={..expectedPods}") == "1 1"
        metrics, closed = address("etcd-0", 2381), [address("etcd-0", port) for port in (2379, 2380)]
        for pod in TEAM_PODS:
            assert reached(pod, metrics, *closed) == [metrics]
        for command in (["down"], ["destroy", "YES=1"]):
            make(*command)
            check_team()
    finally:
        make("destroy", "YES=1")
        team.kubectl("delete", "pods", "--all", "--now")
        team.kubectl("delete", "namespace", team.namespace)
