"""The network policies: which clients reach which ports of our pods. All other traffic of these pods is blocked."""

import re
from collections.abc import Sequence
from functools import partial
from ipaddress import ip_network

import pulumi
from pulumi_kubernetes.meta.v1 import LabelSelectorArgs, LabelSelectorRequirementArgs
from pulumi_kubernetes.networking import v1 as networking

from ha_counter.config.bucket import BucketServer, parse_endpoint
from ha_counter.kube.objects import PART_OF
from ha_counter.names import PORTS, Workload
from ha_counter.resources.shared import SharedArgs, labels

_LABELS = labels("network-policies", "network")

# The workloads that connect to the containers' ports, by server and port.
CLIENTS: dict[Workload, dict[str, Sequence[Workload]]] = {
    Workload.ETCD: {
        "client": [Workload.COUNTER, Workload.ETCD, Workload.CONTROLLER, Workload.BACKUP],
        # The controller reads the cluster ID from this port, because members serve no clients without a quorum.
        "peer": [Workload.ETCD, Workload.CONTROLLER],
        "metrics": [],
    },
    Workload.COUNTER: {"http": [], "peer": [Workload.COUNTER], "metrics": []},
    # Only members may use `http`, because any caller that claims to be a member without data takes that member's place.
    # Replicas use `metrics` to show the status of the controller and the backup service on the status page.
    Workload.CONTROLLER: {"http": [Workload.ETCD], "metrics": [Workload.COUNTER]},
    # Only members and the controller may use `http`, because it serves all data, and accepts uploads.
    Workload.BACKUP: {"http": [Workload.ETCD, Workload.CONTROLLER], "metrics": [Workload.COUNTER]},
}

# All IPv4 and IPv6 addresses, except link-local ranges and cloud metadata services, which hand out the nodes'
# credentials. Most metadata services use the link-local 169.254.169.254. The other entries are Alibaba's address, and
# Amazon's and Google's IPv6 addresses.
_ALL_BUT_METADATA = {
    "0.0.0.0/0": ["169.254.0.0/16", "100.100.100.200/32"],
    "::/0": ["fe80::/10", "fd00:ec2::/32", "fd20:ce::254/128"],
}

# The EKS Pod Identity Agent's addresses on each node. Source: configuration/config.go of aws/eks-pod-identity-agent.
_POD_IDENTITY_AGENT = ("169.254.170.23/32", "fd00:ec2::23/128")


class NetworkPolicies(pulumi.ComponentResource):
    """The NetworkPolicies, which only some network plugins enforce.

    The kubelet's probes need no rule, because a node can always reach its own pods.
    """

    def __init__(self, shared: SharedArgs) -> None:
        super().__init__("ha-counter:index:NetworkPolicies", "network-policies", None, shared.opts)
        deployed = [workload for workload in CLIENTS if workload.image in shared.images]
        for workload in deployed:
            networking.NetworkPolicy(
                workload.image,
                metadata=shared.metadata(_LABELS),
                spec=networking.NetworkPolicySpecArgs(
                    pod_selector=LabelSelectorArgs(match_labels=workload.own_pods),
                    policy_types=["Ingress", "Egress"],
                    ingress=[_ingress(workload, port, deployed) for port in CLIENTS[workload]],
                    egress=shared.resolved(partial(_egress, workload, deployed)),
                ),
                opts=pulumi.ResourceOptions(parent=self),
            )
        self.register_outputs({})


def _ingress(workload: Workload, port: str, deployed: Sequence[Workload]) -> networking.NetworkPolicyIngressRuleArgs:
    # Everybody may read metrics, because Prometheus may run anywhere. They describe the pods, not the data.
    is_public = port == "metrics" or (workload, port) == (Workload.COUNTER, "http")
    clients = [_pods_of(client) for client in CLIENTS[workload][port] if client in deployed]
    return networking.NetworkPolicyIngressRuleArgs(ports=_ports(port), from_=None if is_public else clients)


def _egress(
    workload: Workload, deployed: Sequence[Workload], shared: SharedArgs
) -> list[networking.NetworkPolicyEgressRuleArgs]:
    # Egress rules use port numbers, because Cilium drops a rule with a named port if any other pod in the cluster uses
    # that name for a different number.
    servers = [
        networking.NetworkPolicyEgressRuleArgs(ports=_ports(PORTS[server][port]), to=[_pods_of(server)])
        for server in deployed
        for port, clients in CLIENTS[server].items()
        if workload in clients
    ]
    # Clusters have DNS in different places: in pods of `kube-system`, which may listen on any port, on the nodes, or in
    # OpenShift's own pods, which listen on 5353.
    dns_pods = networking.NetworkPolicyPeerArgs(
        namespace_selector=_namespace("kube-system"),
        pod_selector=LabelSelectorArgs(match_labels={"k8s-app": "kube-dns"}),
    )
    dns_ports = [
        networking.NetworkPolicyPortArgs(port=port, protocol=protocol)
        for port in (53, 5353)
        for protocol in ("UDP", "TCP")
    ]
    rules = [
        *servers,
        networking.NetworkPolicyEgressRuleArgs(to=[dns_pods]),
        networking.NetworkPolicyEgressRuleArgs(ports=dns_ports),
    ]
    if workload is Workload.CONTROLLER:
        # The usual ports of the Kubernetes API server. Its address may change, so any address is allowed.
        rules.append(networking.NetworkPolicyEgressRuleArgs(ports=_ports(443, 6443, 8443, 16443)))
    if workload is Workload.BACKUP and shared.settings["offsite_url"]:
        rules += _bucket_egress(parse_endpoint(shared.settings["offsite_endpoint"]))
        if shared.settings["offsite_service_account"] and not shared.settings["offsite_access_key_id"]:
            rules += [rule for rule in _identity_egress() if rule not in rules]
    return rules


def _bucket_egress(server: BucketServer) -> list[networking.NetworkPolicyEgressRuleArgs]:
    """Return the egress rules for the bucket. A NetworkPolicy can select addresses and pods, but not host names."""
    if not isinstance(server.host, str):
        return [_to_networks({str(ip_network(server.host)): []}, server.port)]
    if service := re.fullmatch(r"[^.]+(?:\.([^.]+)\.svc(?:\..*)?)?", server.host):
        return [_to_service_in(service[1])]
    rules = [_to_networks(_ALL_BUT_METADATA, server.port)]
    if server.host.count(".") == 1:  # it may also be SERVICE.NAMESPACE
        rules.append(_to_service_in(server.host.partition(".")[2]))
    return rules


def _identity_egress() -> list[networking.NetworkPolicyEgressRuleArgs]:
    """Return the egress rules for IRSA, which calls STS by its host name, and for EKS Pod Identity.

    Both are needed, because a ServiceAccount's name doesn't tell which kind it uses.
    """
    return [_to_networks(_ALL_BUT_METADATA, 443), _to_networks({address: [] for address in _POD_IDENTITY_AGENT}, 80)]


def _to_networks(exceptions: dict[str, list[str]], port: int) -> networking.NetworkPolicyEgressRuleArgs:
    """Return an egress rule for one port. `exceptions` maps each allowed network to its subnets that stay blocked."""
    blocks = [networking.IPBlockArgs(cidr=network, except_=parts or None) for network, parts in exceptions.items()]
    peers = [networking.NetworkPolicyPeerArgs(ip_block=block) for block in blocks]
    return networking.NetworkPolicyEgressRuleArgs(ports=_ports(port), to=peers)


def _to_service_in(namespace: str | None) -> networking.NetworkPolicyEgressRuleArgs:
    """Return an egress rule to other teams' pods in a namespace, or in our own namespace if `namespace` is None.

    The rule allows all ports, because policies apply to the pod's port, which may differ from the Service's port.
    """
    not_ours = [
        LabelSelectorRequirementArgs(key=key, operator="NotIn", values=[value]) for key, value in PART_OF.items()
    ]
    pods = networking.NetworkPolicyPeerArgs(
        namespace_selector=_namespace(namespace) if namespace else None,
        pod_selector=LabelSelectorArgs(match_expressions=not_ours),
    )
    return networking.NetworkPolicyEgressRuleArgs(to=[pods])


def _namespace(name: str) -> LabelSelectorArgs:
    return LabelSelectorArgs(match_labels={"kubernetes.io/metadata.name": name})


def _ports(*ports: int | str) -> list[networking.NetworkPolicyPortArgs]:
    return [networking.NetworkPolicyPortArgs(port=port) for port in ports]


def _pods_of(workload: Workload) -> networking.NetworkPolicyPeerArgs:
    return networking.NetworkPolicyPeerArgs(pod_selector=LabelSelectorArgs(match_labels=workload.own_pods))
