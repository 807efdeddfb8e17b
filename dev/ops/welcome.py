"""The final output of `make up`: the counter's URL, and a command to try it."""

from ha_counter.config.clients import EVERYBODY
from ops.address import answering_address
from ops.target import Target

# Pass the header on stdin. In an argument, a token with a trailing newline would end the header section early, and a
# following Idempotency-Key would be dropped.
CURL_WITH_TOKEN = 'echo "Authorization: Bearer $COUNTER_TOKEN" | curl -H @-'


def print_welcome(target: Target, node_port: int, url: str) -> None:
    """Print how this machine reaches the counter. `url` is the URL for clients inside the cluster."""
    needs_token = target.config["clients"] != EVERYBODY
    curl = CURL_WITH_TOKEN if needs_token else "curl"
    if target.config["requireIdempotencyKey"] == "true":
        curl += " -H 'Idempotency-Key: first-try'"
    namespace = ("--namespace", target.namespace)
    if target.config["serviceType"] == "LoadBalancer":
        command = target.kubectl_command(*namespace, "get", "service", "svc-counter")
        print(f"The load balancer serves on port 8080. Once it has an address, this command shows it:\n  {command}")
    address = answering_address(target.kube, target.namespace, node_port) if node_port else None
    if address is not None:
        print(
            f"The counter answers at http://{address}:{node_port}. Try:\n"
            f"  {curl} http://{address}:{node_port}/increment\n"
            f"Status page: http://{address}:{node_port}/"
        )
        return
    if node_port:
        print(f"No node is reachable from this machine on port {node_port}.")
    print(
        f"In the cluster, the counter answers at {url}. Reach it from here through the API server:\n"
        f"  {target.kubectl_command(*namespace, 'port-forward', 'svc/svc-counter', '8080')}\n"
        f"  {curl} http://127.0.0.1:8080/increment"
    )
