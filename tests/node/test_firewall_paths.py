"""The filters that Test connection evaluates behind NAT. tests/scenarios/test_vnets.py compares with the kernel."""

import pytest

from cluster.firewall.nics import Nic
from cluster.firewall.protocols import TCP
from cluster.firewall.verdicts import Packet
from cluster.network.sdn.model import PortForward, Sdn, Subnet, Vnet, Zone
from cluster.node.firewall.paths import End, Paths

ZONE, NODES = Zone("private", "simple"), {"alpha": "192.0.2.1", "beta": "192.0.2.2"}
SUBNET = Subnet("10.1.0.0/24", "10.1.0.1", snat=True, port_forwards=(PortForward("tcp", 8080, "10.1.0.10", 80),))
ROUTED = Zone("routed", "simple", frozenset({"beta"}))
PUBLIC = Vnet("public", ROUTED, subnets=(Subnet("203.0.113.5/32", NODES["beta"]),))
SDN = Sdn(1, {"private": ZONE, "routed": ROUTED}, {"nat": Vnet("nat", ZONE, subnets=(SUBNET,)), "public": PUBLIC})
NIC = Nic("net0", "tap", "nat", "", True, ())
ENDS = {name: End(address, name) for name, address in NODES.items()} | {
    "web": End("10.1.0.10", "alpha", 100, NIC),
    "neighbour": End("10.1.0.11", "alpha", 101, NIC),
    "remote": End("10.1.0.12", "beta", 102, NIC),
    "outside": End("198.51.100.7"),
}


@pytest.mark.parametrize(
    ("source", "dest", "port", "expected"),
    [
        ("outside", "alpha", 8080, ["alpha forward 198.51.100.7 80", "100 in 198.51.100.7 80"]),
        ("outside", "alpha", 22, ["alpha in 198.51.100.7 22"]),
        ("outside", "beta", 8080, ["beta forward 198.51.100.7 80", "100 refused"]),
        ("outside", "web", 80, ["alpha refused", "100 in 198.51.100.7 80"]),
        ("alpha", "alpha", 8080, ["alpha out 192.0.2.1 80", "100 in 192.0.2.1 80"]),
        ("neighbour", "alpha", 8080, ["101 out 10.1.0.11 8080", "alpha forward 10.1.0.11 80", "100 in 10.1.0.1 80"]),
        ("neighbour", "web", 80, ["101 out 10.1.0.11 80", "100 in 10.1.0.11 80"]),
        ("remote", "web", 80, ["102 out 10.1.0.12 80", "alpha refused", "100 in 10.1.0.12 80"]),
        ("web", "beta", 22, ["100 out 10.1.0.10 22", "alpha forward 10.1.0.10 22", "beta in 192.0.2.1 22"]),
    ],
)
def test_each_filter_sees_the_translated_packet(source, dest, port, expected):
    paths = Paths(SDN, {each.address: each for each in ENDS.values()}.get, NODES)
    hops = paths.hops(ENDS[source], ENDS[dest], Packet(ENDS[source].address, ENDS[dest].address, TCP, port))
    assert [
        f"{hop.end.guest_id or hop.end.node} "
        + ("refused" if hop.refusal else f"{hop.way} {hop.packet.source} {hop.packet.dport}")
        for hop in hops
        if hop.end.place
    ] == expected
