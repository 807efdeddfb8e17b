"""The quotas in docs/operations.md, which the real API server enforces."""

import json
import re

from ha_counter.config.quantities import parse_quantity
from ha_counter.names import Workload
from tests.control_plane.stack import image
from tests.docs.pages import ROOT
from tools.waiting import wait_for

ROWS = re.findall(r"(?m)^\| `([a-z.-]+)` \| `(\w+)` \| `(\w+)` \|$", (ROOT / "docs/operations.md").read_text())


def is_used_up(stack, namespace):
    status = json.loads(stack.kubectl("get", "quota/team", f"--namespace={namespace}", "--output=jsonpath={.status}"))
    return all(parse_quantity(status["used"][name]) == parse_quantity(hard) for name, hard in status["hard"].items())


def test_deployment_and_update_fit_the_quota_exactly(new_stack, request):
    namespaces = (new_stack.namespace, f"{new_stack.namespace}-nfs")
    for column, namespace in enumerate(namespaces, start=1):
        hard = ",".join(f"{row[0]}={row[column]}" for row in ROWS)
        new_stack.kubectl("create", "namespace", namespace)
        new_stack.kubectl("create", "quota", "team", f"--hard={hard}", f"--namespace={namespace}")
        new_stack.kubectl("wait", "quota/team", "--for=jsonpath={.status.used.pods}=0", f"--namespace={namespace}")
    request.getfixturevalue("members")  # deploys the stack, and runs the controller that updates the members

    new_stack.up(**{f"{workload.image}Image": image(workload.image, version=2) for workload in Workload})

    # An update whose new replica never becomes ready stays at its peak.
    replicas, probe = {pod.uid for pod in new_stack.pods("counter")}, new_stack.kubelets.readiness_probe
    new_stack.kubelets.readiness_probe = lambda pod: pod.uid in replicas if pod.workload == "counter" else probe(pod)
    new_stack.apply(counterImage=image("counter", version=3))
    wait_for("the quotas are used up", lambda: all(is_used_up(new_stack, namespace) for namespace in namespaces))
