"""Rules in the real kernel, tried with real packets between namespaces."""

import random
import socket
from collections import Counter
from dataclasses import replace

import pytest

from cluster.ceph.config import DEPLOYMENT
from cluster.firewall.file import parse
from cluster.firewall.filters import VnetTraffic
from cluster.firewall.nftables import NOTHING
from cluster.firewall.nics import nics_of
from cluster.firewall.options import ACTIONS
from cluster.firewall.protocols import ICMP, ICMP6, MACROS, MESSAGES, TCP, UDP
from cluster.firewall.verdicts import Packet
from cluster.guests.keys import Kind
from cluster.node.firewall.environment import network_of
from lab.wires import HOST, Namespace
from tests.firewall.world import MANAGED_AT, NETWORK, ON, OWN, OWN6, World, wired

pytestmark = [pytest.mark.corosync, pytest.mark.slow]

NAMES = "[ALIASES]\noffice 10.1.0.0/16\n[IPSET some]\noffice\n!10.1.2.0/24\n10.1.2.3\nfd00:2::/64\n"
ADDRESSES = ("office", "+some", "10.1.2.3,10.9.0.1", "10.1.2.1-10.1.2.9", "fd00:2::/32")
SERVICES = ("", "-p tcp", "-p tcp -dport ssh,80", "-p udp -dport 53:80", "-p icmp", "-p icmpv6 -dport echo-request")


@pytest.fixture(scope="module")
def wires():
    with wired() as here:
        yield here


def rules(chance: random.Random, *ifaces: str) -> str:
    def maybe(option: str, values: tuple[str, ...]) -> str:
        return f" -{option} {chance.choice(values)}" if values and chance.random() < 0.35 else ""

    return "".join(
        f"{chance.choice(('IN', 'OUT', '|IN'))} {chance.choice(ACTIONS)} {chance.choice(SERVICES)}"
        f"{maybe('source', ADDRESSES)}{maybe('dest', ADDRESSES)}{maybe('i', ifaces)}{maybe('log', ('info',))}\n"
        for _ in range(6)
    )


def test_the_kernel_does_with_every_packet_what_the_explanation_says(wires) -> None:
    seen = Counter()
    for seed in range(15):
        chance = random.Random(seed)
        files = {
            f"{name}.fw": f"{ON}policy_in: {chance.choice(ACTIONS)}\n[RULES]\n{rules(chance, *ifaces)}GROUP all\n"
            for name, *ifaces in (("cluster", HOST), ("host", HOST, "eth7"), (100, "net0", "net1"), (200, "net0"))
        }
        files["cluster.fw"] += f"{NAMES}[GROUP all]\n{rules(chance)}"
        (world := World(files)).load(wires)
        for _ in range(40):
            ends = chance.sample([HOST, "outside", "tap100i0", "tap100i1", "tap200i0"], 2)
            own, others, ping = chance.choice((
                (OWN, ["10.1.0.1", "10.1.2.3", "10.1.2.4", "10.9.0.1", "172.16.1.3"], (ICMP, 8)),
                (OWN6, ["fd00:2::1", "fd00:2:1::1", "fd00:3::1"], (ICMP6, 128)),
            ))  # fmt: skip
            addresses = [own if end == HOST else each for end, each in zip(ends, chance.sample(others, 2), strict=True)]
            packet = (*addresses, *chance.choice((ping, (TCP, 22), (TCP, 81), (TCP, 8006), (UDP, 53), (UDP, 5405))))
            said = world.verdict(*ends, Packet(*packet))
            assert wires.send(*ends, *packet) == said, (seed, ends, packet)
            seen[said] += 1
    assert min(seen[each] for each in ACTIONS) > 20


def test_a_guest_sends_only_as_itself(wires) -> None:
    World({"100.fw": f"{ON}[IPSET ipfilter-net0]\n10.0.0.5\n"}).load(wires)
    way, to = ("tap100i0", "outside"), ("10.0.0.9", TCP, 80)
    assert wires.send(*way, "10.0.0.5", *to) == "ACCEPT"
    assert wires.send(*way, "10.0.0.6", *to) == wires.send(*way, "10.0.0.5", *to, mac="02:00:00:00:00:99") == "DROP"


def test_no_rule_closes_the_ports_of_the_cluster(wires) -> None:
    World({"cluster.fw": f"{ON}[RULES]\nIN DROP\nOUT DROP\n[IPSET blacklist]\n172.16.0.0/12\n"}).load(wires)
    for *service, verdict in ((UDP, 5405, "ACCEPT"), (TCP, 8006, "ACCEPT"), (TCP, 22, "DROP")):
        assert wires.send("outside", HOST, "172.16.1.3", OWN, *service) == verdict
        assert wires.send(HOST, "outside", OWN, "172.16.1.3", *service) == verdict


def test_a_request_that_began_before_the_firewall_was_enabled_gets_its_response(wires) -> None:
    World({"cluster.fw": f"{ON}policy_out: DROP\n"}).load(wires)
    for client, port, verdict in (
        ("172.16.1.99", 8006, "ACCEPT"),
        ("172.16.1.99", 80, "DROP"),
        ("203.0.113.7", 8006, "DROP"),
    ):
        assert wires.send(HOST, "outside", OWN, client, TCP, 40000, sport=port) == verdict


def test_migration_ping_and_vxlan_are_open_only_between_nodes(wires) -> None:
    node, on_migration_network, peer, neighbour = "172.16.2.3", "10.8.0.3", "10.9.0.3", "172.16.1.99"
    network = replace(NETWORK, transfer=("10.8.0.0/24",), vnets=VnetTraffic(tunnels=((4789, (peer,)),)))
    World({"cluster.fw": f"{ON}policy_out: DROP\n"}, network).load(wires)
    services = [(TCP, 49152), (TCP, 49215), (ICMP, 8), (TCP, 60050), (TCP, 8006)]
    for other, allowed, dropped in (
        (node, services, [(UDP, 4789), (TCP, 22)]),
        (on_migration_network, services, [(UDP, 4789), (TCP, 22)]),
        (peer, [(UDP, 4789)], services),
        (neighbour, [], [*services[:3], (UDP, 4789)]),
    ):
        for service in (*allowed, *dropped):
            verdicts = {
                wires.send("outside", HOST, other, OWN, *service),
                wires.send(HOST, "outside", OWN, other, *service),
            }
            assert verdicts == {"ACCEPT" if service in allowed else "DROP"}, (other, service)


def test_ceph_ports_are_open_on_ceph_networks_whatever_the_rules(wires) -> None:
    files = {"ceph.conf": b"[global]\npublic network = 10.20.0.1/24\ncluster_network = fd00:21::/64\n"}
    assert network_of("alpha", None, OWN, 8006, files.get, {}).ceph == ()  # not deployed by Quire
    network = network_of("alpha", None, OWN, 8006, (files | {DEPLOYMENT: b"{}"}).get, {})
    (world := World({"cluster.fw": f"{ON}[RULES]\nIN DROP\nOUT DROP\n"}, network)).load(wires)
    ports = (3300, 6789, 6800, 7568)
    for own, other, allowed in ((OWN, "10.20.0.3", ports), (OWN6, "fd00:21::3", ports), (OWN, "172.16.1.99", ())):
        for port in (*ports, 7569):
            for *ends, source, dest in (("outside", HOST, other, own), (HOST, "outside", own, other)):
                packet = (source, dest, TCP, port)
                verdicts = {wires.send(*ends, *packet), world.verdict(*ends, Packet(*packet))}
                assert verdicts == {"ACCEPT" if port in allowed else "DROP"}, packet


@pytest.mark.parametrize("source", ["198.51.100.7", "203.0.113.7", "172.16.1.99", MANAGED_AT])
def test_corosync_ports_are_closed_to_all_but_link_addresses(wires, source) -> None:
    World({"cluster.fw": f"{ON}[IPSET blacklist]\n198.51.100.7\n"}).load(wires)
    for port in (5405, 5412):
        assert wires.send("outside", HOST, source, OWN, UDP, port) == "DROP"
        assert wires.send("outside", HOST, "172.16.2.3", OWN, UDP, port) == "ACCEPT"
        assert wires.send(HOST, "outside", OWN, source, UDP, port) == "ACCEPT"


def test_every_macro_and_message_loads_and_the_tables_of_others_stay(wires) -> None:
    wires.host.run("nft -f -", NOTHING + "table inet others { chain own { tcp dport 1 drop; }; }")
    before, lines = wires.host.run("nft list ruleset"), [f"IN {name}(ACCEPT)" for name in MACROS]
    lines += [f"IN ACCEPT -p {proto} -icmp-type {name}" for proto, names in MESSAGES.items() for name in names]
    world = World(dict.fromkeys(("cluster.fw", "100.fw"), f"{ON}[RULES]\n" + "\n".join(lines)))
    assert len({step.why for step in world.filters.of_node("in") if step.rule}) == len(lines)
    world.load(wires)
    assert wires.send("outside", "tap100i0", "10.0.0.1", "10.0.0.2", TCP, 5432) == "ACCEPT"
    wires.host.run("nft -f -", NOTHING)
    assert wires.host.run("nft list ruleset") == before


def test_no_rule_of_one_guest_keeps_those_of_the_others_from_loading(wires) -> None:
    ends = (
        "0.0.0.0/0",
        "::/0",
        "::",
        "::ffff:1.2.3.4",
        "a::-f::",
        "255.255.255.255,0.0.0.0,::1,ffff::/16",
        "+none",
        ",",
    )
    services = [f"-p {number}" for number in (0, 4, 41, 43, 44, 50, 51, 255)]
    services += [f"-p {proto} -dport 0,65535 -sport 0:65535" for proto in ("tcp", "sctp", "dccp", "udplite")]
    services += [f"-p {proto} -icmp-type {kind}" for proto in MESSAGES for kind in ("0,255/0,255", "/", "/3", "any")]
    lines = "".join(f"IN REJECT {each} -source {end} -log emerg\n" for each in services for end in ends)
    World({"100.fw": f"{ON}[IPSET none]\n[RULES]\n{lines}", "host.fw": f"[RULES]\n{lines}", "201.fw": ON}).load(wires)
    assert wires.send("outside", "tap201i0", "10.0.0.1", "10.0.0.2", TCP, 80) == "DROP"


@pytest.mark.parametrize(("bridge", "verdict"), [(HOST, "ACCEPT"), ("lxcbr0", "DROP")])
def test_the_node_serves_dhcp_and_dns_only_on_its_nat_bridges(wires, bridge, verdict) -> None:
    World({"cluster.fw": ON, "200.fw": ON}, replace(NETWORK, nat_bridges=(bridge,))).load(wires)
    for service in ((UDP, 67), (UDP, 53), (TCP, 53)):
        assert wires.send("tap200i0", HOST, "10.0.3.7", OWN, *service) == verdict
    assert wires.send("tap200i0", HOST, "10.0.3.7", OWN, TCP, 22) == "DROP"


def test_a_rule_can_close_dns_on_a_nat_bridge(wires) -> None:
    World({"cluster.fw": f"{ON}[RULES]\nIN DNS(DROP)\n"}, replace(NETWORK, nat_bridges=(HOST,))).load(wires)
    assert wires.send("tap200i0", HOST, "10.0.3.7", OWN, UDP, 53) == "DROP"


def test_a_filtered_guest_behind_a_vlan_bridge_sees_a_refused_connection_as_refused(wires) -> None:
    world, mac = World({"cluster.fw": ON}), "02:00:00:00:30:00"
    world.guests[300] = (
        parse(ON.encode()),
        nics_of(300, Kind.MACHINE, {"net0": f"virtio={mac},bridge=br,tag=20,firewall=1"}),
    )
    world.load(wires)
    with Namespace() as guest, Namespace() as server:
        wires.host.ip(
            "link add name br up type bridge",
            "link add name brv20 up type bridge",
            "link add name uplink master brv20 type veth peer name parent",
            f"link add name tap300i0 up master brv20 type veth peer name eth0 address {mac} netns {guest.thread}",
            f"link add name wire up master br type veth peer name eth0 netns {server.thread}",
            "link set dev parent master br up",
            "link set dev uplink up",
        )
        for number, end in enumerate((guest, server), 1):
            end.ip(f"address add 10.20.0.{number}/24 dev eth0", "link set dev eth0 up")
        with pytest.raises(ConnectionRefusedError):
            guest.call(socket.create_connection, ("10.20.0.2", 80), 10)
