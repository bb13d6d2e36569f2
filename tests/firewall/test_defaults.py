"""The evaluation order in docs/tasks/firewall.md, and the names that rules can use."""

import dataclasses

from cluster.firewall.addresses import Names, written
from cluster.firewall.file import parse
from cluster.firewall.filters import VnetTraffic, is_on
from cluster.firewall.matches import service
from cluster.firewall.nics import Nic, nics_of
from cluster.firewall.protocols import ICMP, ICMP6, TCP, UDP
from cluster.firewall.verdicts import Packet, decide
from cluster.guests.keys import Kind
from tests.firewall.world import MANAGED_AT, NETWORK, ON, OWN, World

VNETS = VnetTraffic(("nat",), (("nat", 10053),), ((4789, ("10.4.0.1",)),), (("tcp", "10.5.0.9", 80),))
FULL = dataclasses.replace(
    NETWORK, has_witness=True, nat_bridges=("lxcbr0",), transfer=("10.2.0.0/24",), ceph=("10.3.0.0/24",), vnets=VNETS
)
CLUSTER = (
    "[OPTIONS]\npolicy_out: DROP\npolicy_forward: DROP\n[IPSET management]\n10.1.0.1\n[IPSET blacklist]\n172.16.1.66\n"
)
PORTS = (22, 53, 67, 80, 547, 3128, 3300, 4789, 5402, 5403, 5405, 5412, 5899, 5900, 5999, 6000, 6789, 6799, 6800, 7568)
PORTS += (7569, 8006, 10053, 49151, 49152, 49215, 49216, 59999, 60000, 60050, 60051)
ADMIN, TRANSFER, CEPH = {22, 3128, 5900, 5999, 8006}, {60000, 60050}, {3300, 6789, 6800, 7568}
MIGRATION, COROSYNC, STRANGER = {8006, 49152, 49215, *TRANSFER}, {5405, 5412}, "198.51.100.7"


def open_ports(steps, source, dest, iface=""):
    """Those of TCP and of UDP, and whether ping passes."""

    def passes(proto, port):
        return decide(steps, Packet(source, dest, proto, port), iface).verdict == "ACCEPT"

    return *({port for port in PORTS if passes(proto, port)} or None for proto in (TCP, UDP)), passes(ICMP, 8)


def test_the_ports_that_are_open_without_a_rule():
    node = World({"cluster.fw": CLUSTER}, FULL).filters.of_node
    steps = node("in")
    for source, iface, *expected in (
        ("10.1.0.1", "", ADMIN | TRANSFER, None, False), ("172.16.1.99", "", ADMIN | TRANSFER, None, False),
        ("172.16.2.3", "", MIGRATION, COROSYNC, True), (MANAGED_AT, "", MIGRATION, None, True),
        ("10.2.0.1", "", MIGRATION, None, True), ("10.3.0.1", "", CEPH, None, True),
        ("10.4.0.1", "", None, {4789}, False), ("172.16.1.66", "", None, None, False),
        (STRANGER, "lxcbr0", {53}, {53, 67, 547}, False), (STRANGER, "nat", {10053}, {10053, 67, 547}, False),
        (STRANGER, "lo", {*PORTS}, {*PORTS}, True), (STRANGER, "", None, None, False),
    ):  # fmt: skip
        assert [*open_ports(steps, source, OWN, iface)] == expected, (source, iface)
    assert open_ports(node("out"), OWN, "10.1.0.1") == (ADMIN | {5402, 5403}, COROSYNC, False)
    assert open_ports(node("forward"), STRANGER, "10.5.0.9") == ({80}, None, False)
    assert open_ports(node("forward"), "10.5.0.9", STRANGER) == (None, None, False)


def test_a_node_rule_precedes_the_datacenter_but_cannot_close_the_cluster_or_ceph():
    rules = "[RULES]\n|IN ACCEPT\nOUT ACCEPT\nGROUP web -i vmbr0\nIN DROP\n"
    world = World({"cluster.fw": "[RULES]\nIN ACCEPT\n[GROUP web]\nIN Web(ACCEPT)\n", "host.fw": rules}, FULL)
    assert open_ports(world.filters.of_node("in"), "172.16.1.3", OWN) == ({8006}, COROSYNC, False)
    assert open_ports(world.filters.of_node("in"), "10.3.0.1", OWN, "vmbr0") == (CEPH | {80}, None, False)
    assert World({"host.fw": "[OPTIONS]\nenable: off\n"}).filters.of_node("in") == []
    files = [parse(f"[OPTIONS]\nenable: {each}".encode()) for each in ("", 0, 1, 940, 941)]
    assert [is_on(each, 1000) for each in files] == [False, False, True, False, True]


def test_each_guest_option_changes_the_verdict_of_its_packets():
    for option, way, packet, verdicts in (
        ("dhcp: 0", "in", (STRANGER, OWN, UDP, 68, 67), "ACCEPT DROP"),
        ("policy_out: DROP", "out", ("::", "ff02::1:2", UDP, 547, 546), "ACCEPT ACCEPT"),
        ("ndp: 0", "in", ("fe80::1", "ff02::1", ICMP6, 135), "ACCEPT DROP"),
        ("radv: 1", "out", ("fe80::1", "ff02::1", ICMP6, 134), "DROP ACCEPT"),
        ("ipfilter: 1", "out", ("10.0.200.2", OWN, TCP, 80), "ACCEPT DROP"),
        ("ipfilter: 1", "out", ("10.0.200.1", OWN, TCP, 80), "ACCEPT ACCEPT"),
        ("ipfilter: 1", "out", ("fe80::ff:fe00:c800", "fe80::1", TCP, 80), "ACCEPT ACCEPT"),
        ("[IPSET ipfilter-net0]\n10.9.0.1", "out", ("10.9.0.2", OWN, TCP, 80), "ACCEPT DROP"),
        ("policy_in: reject", "in", (STRANGER, OWN, TCP, 80), "DROP REJECT"),
        ("policy_in: reject", "in", (STRANGER, OWN, ICMP, 3, 4), "ACCEPT ACCEPT"),
        ("enable: 0", "in", (STRANGER, OWN, TCP, 80), "DROP ACCEPT"),
    ):
        worlds = [World({"200.fw": ON + each}) for each in ("", option)]
        found = [decide(each.filters.of_guest(*each.guests[200], way), Packet(*packet), "net0") for each in worlds]
        assert [each.verdict for each in found] == verdicts.split(), (option, packet)


def test_the_names_of_a_guest_hide_those_of_the_datacenter():
    cluster = Names(parse(b"[ALIASES]\nDb 10.0.0.1\nlocal_network 10.8.0.0/16\n[IPSET a]\ndb"), "10.9.0.0/16")
    guest = Names(parse(b"[ALIASES]\ndb 10.0.0.2\n[IPSET a]\ndb"), outer=cluster)
    names = {"DB": "10.0.0.2", "dc/db": "10.0.0.1", "+guest/a": "10.0.0.2", "+dc/a": "10.0.0.1"}
    for name, address in (names | {"+management": "10.8.0.0/16"}).items():
        assert guest.resolve(name) == written(address), name
    assert written("0.0.0.1-0.0.0.3,0.0.0.5,::2/127") == (((1, 3), (5, 5)), ((2, 3),))


def test_macros_protocols_and_icmp_types_have_their_registered_numbers():
    for macro, expected in {
        "SSH": "6/22", "HTTP": "6/80", "HTTPS": "6/443", "DNS": "17/53 6/53", "NTP": "17/123", "SMTP": "6/25",
        "Mail": "6/25 6/465 6/587", "IMAP": "6/143", "IMAPS": "6/993", "POP3": "6/110", "POP3S": "6/995",
        "LDAP": "6/389", "LDAPS": "6/636", "MySQL": "6/3306", "PostgreSQL": "6/5432", "RDP": "6/3389", "BGP": "6/179",
        "Ping": "1/8 58/128", "OpenVPN": "17/1194", "Rsync": "6/873", "Web": "6/80 6/443", "FTP": "6/21",
    }.items():  # fmt: skip
        steps = World({"host.fw": f"[RULES]\nIN {macro}(ACCEPT)"}).filters.of_node("in")
        found = [f"{each.match.proto}/{last}" for each in steps if each.rule for _, last in each.match.dports]
        assert found == expected.split(), macro
    assert [service(name).proto for name in ("gre", "esp", "ah", "ospf", "vrrp", "sctp")] == [47, 50, 51, 89, 112, 132]
    assert service("icmp", "port-unreachable")[1:3] == (((3, 3),), ((3, 3),))
    assert service("icmpv6", "port-unreachable")[1:3] == (((1, 1),), ((4, 4),))


def test_the_nics_of_a_guest():
    values = {
        "net0": "virtio=BC:24:11:00:00:01,bridge=vmbr0,firewall=1,tag=5",
        "net1": "e1000,bridge=vmbr1",
        "net2": "e1000,firewall=1",
        "ipconfig0": "ip=10.0.0.5/24,gw=10.0.0.1,ip6=fd00::5/64",
    }
    first, *others = nics_of(100, Kind.MACHINE, values)
    assert first == Nic("net0", "tap100i0", "vmbr0", "bc:24:11:00:00:01", True, ("10.0.0.5", "fd00::5"), "vmbr0v5")
    assert [each.filtered for each in others] == [False, False]
