"""The nftables and dnsmasq config of VNets. tests/node/guest_networks/test_vnet_host.py runs the real programs."""

import re

from cluster.network.sdn.model import Allocation, PortForward, Subnet, Vnet, Zone
from cluster.network.vnets import dhcp
from cluster.network.vnets.forwarding import Enabled
from cluster.network.vnets.ruleset import ruleset

LAB, OPEN = Zone("lab", "simple", dhcp=True), Zone("open", "simple")
FOUR = Subnet("10.1.0.0/24", "10.1.0.1", snat=True, port_forwards=(PortForward("tcp", 8080, "10.1.0.9", 80),))
SIX = Subnet("fd01::/64", "fd01::1", port_forwards=(PortForward("udp", 5353, "fd01::9", 53),))
SINGLE = Subnet("203.0.113.5/32", "192.0.2.7")
NAT = Vnet("nat", LAB, subnets=(FOUR, SIX))


def test_nat_port_forwards_and_isolation():
    vnets = [
        NAT,
        Vnet("pub", OPEN, isolate_ports=True, subnets=(SINGLE,)),
        Vnet("vx", Zone("over", "vxlan", vxlan_port=4790), 77, subnets=(Subnet("10.2.0.0/24", "10.2.0.1"),)),
    ]
    text = ruleset(vnets, {"over": ["192.0.2.8"]}, Enabled(("vmbr0",), ("eno2",)), ["vmbr0", "vmbr1"])
    chains = re.findall(r"type (.*); policy accept;\n((?:    .*\n)+)", text.replace('"', ""))
    tunnel = "udp dport 4790 @th,96,24 { 77 }"
    dns = [
        "ip daddr 10.1.0.1 meta l4proto { tcp, udp } th dport 53 dnat ip to 10.1.0.1:10053",
        "ip6 daddr fd01::1 meta l4proto { tcp, udp } th dport 53 dnat ip6 to [fd01::1]:10053",
    ]
    forwards = [
        "tcp dport 8080 ip daddr != { 10.1.0.1, 127.0.0.0/8 } fib daddr type local dnat ip to 10.1.0.9:80",
        "udp dport 5353 ip6 daddr != { ::1, fd01::1, fe80::/10 } fib daddr type local dnat ip6 to [fd01::9]:53",
    ]
    assert {hook: [line.strip() for line in rules.splitlines()] for hook, rules in chains} == {
        "nat hook prerouting priority -100": [f"iifname nat {each}" for each in dns] + forwards,
        "nat hook output priority -100": dns + forwards,
        "nat hook postrouting priority 100": [
            "iifname nat ip saddr { 10.1.0.0/24 } oifname != { nat } masquerade",
            "oifname nat ip saddr { 10.1.0.0/24 } ct status dnat masquerade",
            "oifname nat ip6 saddr { fd01::/64 } ct status dnat masquerade",
        ],
        "filter hook input priority -10": [
            "iifname { vx } drop",
            f"{tunnel} iifname {{ nat, pub }} drop",
            f"{tunnel} ip saddr {{ 192.0.2.8 }} accept",
            f"{tunnel} drop",
        ],
        "filter hook forward priority -10": [
            "iifname . oifname { nat . nat, vmbr0 . vmbr0, vx . vx } accept",
            "iifname { vx } drop",
            f"iifname {{ nat, pub }} {tunnel} ip daddr {{ 192.0.2.8 }} drop",
            "iifname nat ct state invalid drop",
            "iifname nat ip saddr != { 10.1.0.0/24 } drop",
            "iifname nat ip6 saddr != { fd01::/64 } drop",
            "oifname { nat, pub } ct state established,related accept",
            "oifname { nat, pub } ct status dnat accept",
            "ip daddr { 10.1.0.0/24 } oifname nat iifname != { nat } drop",
            "iifname pub oifname pub drop",
            "oifname { nat, pub } accept",
            "meta nfproto ipv4 iifname { vmbr0 } drop",
            "meta nfproto ipv6 iifname { eno2 } drop",
        ],
    }
    assert ruleset([], {}, Enabled(), []).endswith("delete table inet quire_vnets\n")


def test_dnsmasq_serves_the_addresses_of_its_own_vnet():
    other = Subnet("10.3.0.0/16", "10.3.0.1", dhcp_dns_server="192.0.2.53")
    allocations = [
        Allocation("lab", FOUR.cidr, "10.1.0.9", "A", hostname="web.example.org"),
        Allocation("lab", SIX.cidr, "fd01::9", "A"), Allocation("lab", FOUR.cidr, "10.1.0.10"),
        Allocation("open", FOUR.cidr, "10.1.0.11", "B"), Allocation("lab", SINGLE.cidr, "203.0.113.5", "C"),
    ]  # fmt: skip
    config = dhcp.config_of(Vnet("nat", LAB, subnets=(FOUR, SIX, other, SINGLE)), 1400, allocations)
    assert (config.hosts, config.names) == ("A,id:*,10.1.0.9,[fd01::9]\n", "10.1.0.9 web\n")
    assert {*config.settings.split()} >= {
        "interface=nat",
        "port=10053",
        "dhcp-ignore-names",
        "dhcp-option-force=option:mtu,1400",
        "enable-ra",
        "dhcp-range=set:subnet0,10.1.0.0,static,255.255.255.0,12h",
        "dhcp-range=set:subnet1,fd01::,static,64,12h",
        "dhcp-option=tag:subnet0,option:dns-server,10.1.0.1",
        "dhcp-option=tag:subnet1,option6:dns-server,[fd01::1]",
        "dhcp-option=tag:subnet2,option:router,10.3.0.1",
        "dhcp-option=tag:subnet2,option:dns-server,192.0.2.53",
    }
    assert dhcp.served_subnets(Vnet("pub", OPEN, subnets=(FOUR,))) == []
    for leased, owner, is_stale in (("10.1.0.9", "B", True), ("fd01::9", "B", True), ("10.1.0.9", "A", False)):
        assert dhcp.has_stale_lease(f"1 x {leased} *\n", f"{owner},id:*,10.1.0.9", config.hosts) == is_stale
