import re

import pytest

from tests.ops.clusters import check_cluster, dev, nodes_with

FLANNEL = "flannel.alpha.coreos.com/backend-type"


@pytest.mark.parametrize(
    ("annotations", "tunnel"),
    [
        ({FLANNEL: "vxlan"}, "10.42.{}.0"),
        ({FLANNEL: "wireguard"}, "10.42.{}.0"),
        ({FLANNEL: "vxlan", "projectcalico.org/IPv4IPIPTunnelAddr": "10.42.{}.1"}, "10.42.{}.0"),
        ({"projectcalico.org/IPv4IPIPTunnelAddr": "192.168.{}.64"}, "192.168.{}.64"),
        (
            {"projectcalico.org/IPv4VXLANTunnelAddr": "10.1.{}.0", "projectcalico.org/IPv6VXLANTunnelAddr": "fd1::{}"},
            "10.1.{}.0",
        ),
    ],
)
def test_warning_suggests_each_tunnel_address(annotations, tunnel):
    kube = nodes_with(annotations)

    [warning] = check_cluster(dev(nodeNetworks="10.0.0.0/24"), kube)

    [suggested] = re.findall("set it to '(.*)'", warning)
    assert suggested.split(",") == ["10.0.0.0/24", *(f"{tunnel.format(number)}/32" for number in (1, 2, 3))]
    assert check_cluster(dev(nodeNetworks=suggested), kube) == []
    assert check_cluster(dev(nodeNetworks="10.0.0.0/24", snapshotVolume="claim"), kube) == []
    assert check_cluster(dev(), kube) == []


@pytest.mark.parametrize("annotations", [{}, {FLANNEL: "host-gw"}, {"projectcalico.org/IPv4Address": "10.0.0.{}/24"}])
def test_nodes_without_tunnels_need_only_their_addresses(annotations):
    kube = nodes_with(annotations)

    assert check_cluster(dev(nodeNetworks="10.0.0.0/24"), kube) == []
    [warning] = check_cluster(dev(nodeNetworks="10.0.0.0/31"), kube)
    assert "set it to '10.0.0.0/31,10.0.0.2/32,10.0.0.3/32'" in warning
