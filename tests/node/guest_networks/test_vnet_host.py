"""VNets in the real kernel. VLAN zones need a kernel with VLAN filtering: see tests/hosts/test_network.py."""

import asyncio
import os
import signal
import socket
from dataclasses import replace
from pathlib import Path

import pytest

from cluster.guests.config import parse
from cluster.network.sdn.model import Allocation, PortForward, Subnet, Vnet, Zone
from cluster.node.guest_networks import guest_ports
from cluster.node.guests.config.files import GuestFiles
from demo.visitor import eventually
from tests.node.guest_networks.world import ADDRESSES, World, is_delivered, source_seen
from tests.node.guests.office import MemoryStore

pytestmark = [pytest.mark.corosync, pytest.mark.slow]

MAC, OTHER_MAC = "BC:24:11:00:00:01", "BC:24:11:00:00:02"
OVERLAY, SIMPLE = Zone("overlay", "vxlan"), Zone("simple", "simple", dhcp=True)
RED, BLUE = Vnet("red", OVERLAY, tag=100), Vnet("blue", OVERLAY, tag=200)
FOUR = Subnet("10.1.0.0/24", "10.1.0.1", snat=True, port_forwards=(PortForward("tcp", 8080, "10.1.0.10", 80),))
SIX = Subnet("fd00:1::/64", "fd00:1::1", snat=True, port_forwards=(PortForward("tcp", 8080, "fd00:1::10", 80),))
NAT = Vnet("nat", SIMPLE, subnets=(FOUR, SIX))
WEB = Allocation("simple", FOUR.cidr, "10.1.0.10", MAC, 100, "web.example.org")


@pytest.fixture
def world():
    with World() as here:
        yield here


@pytest.fixture
def alpha(world):
    return world.node("alpha")


def statuses(states):
    return {name: (each.status, each.reason, each.mtu) for name, each in states.items()}


def nat_guest(world, node, number):
    addresses = (f"10.1.0.{number}/24", f"fd00:1::{number}/64")
    return world.guest(node, "nat", *addresses, gateways=("10.1.0.1", "fd00:1::1"))


def dnsmasq_pid(node):
    return int((node.folder / "nat/pid").read_text())


@pytest.mark.parametrize(("peers", "mtu"), [((), 1450), (("fd00:2::1", "fd00:2::2"), 1430)])
def test_guests_on_two_nodes_reach_each_other_only_within_a_vxlan_vnet(world, alpha, peers, mtu):
    beta, zone = world.node("beta"), replace(OVERLAY, peers=peers)
    for node in (alpha, beta):
        states = node.apply(replace(RED, zone=zone), replace(BLUE, zone=zone))
        assert statuses(states) == dict.fromkeys(("red", "blue"), ("available", "", mtu))
    first, second = world.guest(alpha, "red", "10.5.0.1/24"), world.guest(beta, "red", "10.5.0.2/24")
    stranger = world.guest(beta, "blue", "10.5.0.3/24")

    assert source_seen(first, second, "10.5.0.2") == "10.5.0.1"
    assert is_delivered(first, second, "10.5.0.2", payload=bytes(mtu - 28))
    assert not is_delivered(first, stranger, "10.5.0.3")
    first.ip(f"neighbour add 192.0.2.1 lladdr {alpha.links()['red']['address']} dev eth0", "route add default dev eth0")
    assert not is_delivered(first, alpha, "192.0.2.1")


def test_a_vxlan_vnet_follows_its_peers_vni_and_underlay_and_keeps_its_guests(world, alpha):
    beta = world.node("beta")
    alpha.apply(RED, addresses={"alpha": ADDRESSES["alpha"]})
    beta.apply(RED)
    first, second = world.guest(alpha, "red", "10.5.0.1/24"), world.guest(beta, "red", "10.5.0.2/24")
    assert not is_delivered(second, first, "10.5.0.1")
    assert "10.5.0.2" not in first.run("ip neighbour"), "a frame from a host that is no peer was accepted"

    alpha.apply(RED)
    assert source_seen(first, second, "10.5.0.2") == "10.5.0.1"

    for node in (alpha, beta):
        node.ip("link set eth0 mtu 1400")
        node.restart()
        assert node.apply(replace(RED, tag=101))["red"].mtu == 1350
    assert source_seen(first, second, "10.5.0.2") == "10.5.0.1"
    assert {alpha.links()[name]["mtu"] for name in ("red", "vxlan_red", first.port)} == {1350}

    alpha.apply(replace(RED, tag=101), addresses={"alpha": ADDRESSES["alpha"]})
    assert "00:00:00:00:00:00" not in alpha.run("bridge fdb show dev vxlan_red")


def test_isolated_guests_reach_the_gateway_but_not_each_other(world, alpha):
    alpha.apply(NAT)
    first, second = nat_guest(world, alpha, 10), nat_guest(world, alpha, 11)
    alpha.apply(replace(NAT, isolate_ports=True))
    assert source_seen(first, world.outside, "192.0.2.254") == "192.0.2.1"
    assert not is_delivered(first, second, "10.1.0.11")
    first.ip("route add 10.1.0.11 via 10.1.0.1")
    assert not is_delivered(first, second, "10.1.0.11")

    alpha.apply(NAT)
    assert source_seen(second, first, "10.1.0.10") == "10.1.0.11"


@pytest.mark.parametrize("br_netfilter", [0, 1])
def test_nat_and_port_forwards_work_from_everywhere_in_both_ip_versions(world, alpha, br_netfilter):
    alpha.run(f"sysctl -qe net.bridge.bridge-nf-call-iptables={br_netfilter}")
    alpha.run(f"sysctl -qe net.bridge.bridge-nf-call-ip6tables={br_netfilter}")
    assert statuses(alpha.apply(NAT)) == {"nat": ("available", "", 1500)}
    web, neighbour, outside = nat_guest(world, alpha, 10), nat_guest(world, alpha, 11), world.outside
    for node, other, gateway in (("192.0.2.1", "192.0.2.254", "10.1.0.1"), ("fd00:2::1", "fd00:2::fe", "fd00:1::1")):
        assert source_seen(web, outside, other) == node
        assert source_seen(neighbour, web, f"{gateway}0") == f"{gateway}1"
        seen = [source_seen(each, web, node, 8080, listening_on=80) for each in (outside, alpha, neighbour)]
        assert seen == [other, node, gateway]
        assert source_seen(web, outside, other, 8080) == node

        outside.ip(f"route add {gateway}0 via {node}")
        assert not is_delivered(outside, web, f"{gateway}0")


def test_a_subnet_without_snat_is_routed_and_other_zones_stay_out_of_nat(world, alpha):
    alpha.apply(NAT, Vnet("public", Zone("routed", "simple"), subnets=(Subnet("10.2.0.0/24", "10.2.0.1"),)))
    private, public = nat_guest(world, alpha, 10), world.guest(alpha, "public", "10.2.0.2/24", gateways=["10.2.0.1"])
    world.outside.ip("route add 10.2.0.0/24 via 192.0.2.1")
    assert source_seen(world.outside, public, "10.2.0.2") == "192.0.2.254"
    assert source_seen(public, world.outside, "192.0.2.254") == "10.2.0.2"
    assert not is_delivered(public, private, "10.1.0.10")


@pytest.mark.parametrize("gateway", [ADDRESSES["alpha"], "198.51.100.30"])
def test_single_addresses_are_routed_through_a_gateway_outside_them(world, alpha, gateway):
    addresses, outside = ("203.0.113.5", "203.0.113.9"), world.outside
    public = Vnet("public", SIMPLE, subnets=tuple(Subnet(f"{each}/32", gateway) for each in addresses))
    for _ in range(2):
        assert statuses(alpha.apply(NAT, public))["public"] == ("available", "", 1500)
    outside.ip("route add 203.0.113.0/24 via 192.0.2.1")
    first, second = (world.guest(alpha, "public", f"{each} peer {gateway}", gateways=[gateway]) for each in addresses)
    # The guest sends first, so the node must answer its ARP request.
    assert source_seen(first, outside, "192.0.2.254") == source_seen(first, second, addresses[1]) == addresses[0]
    assert source_seen(outside, first, addresses[0]) == "192.0.2.254"
    assert source_seen(outside, nat_guest(world, alpha, 10), "192.0.2.1", 8080, listening_on=80) == "192.0.2.254"

    alpha.apply(replace(public, subnets=public.subnets[1:]))
    assert addresses[0] not in alpha.run("ip route")
    second.ip("neighbour flush all")
    assert source_seen(second, outside, "192.0.2.254") == addresses[1]
    alpha.apply()
    assert "203.0.113" not in alpha.run("ip route") and source_seen(outside, alpha, "192.0.2.1") == "192.0.2.254"


def test_only_the_uplink_answers_arp_for_the_address_that_a_gateway_shares(alpha):
    alpha.ip("link add eth1 up type veth peer name switch")
    settings = "sysctl -n net.ipv4.conf.eth0.arp_ignore net.ipv4.conf.eth1.arp_ignore"
    alpha.apply(NAT)
    assert alpha.run(settings).split() == ["0", "0"]
    alpha.apply(Vnet("public", SIMPLE, subnets=(Subnet("203.0.113.5/32", ADDRESSES["alpha"]),)))
    assert alpha.run(settings).split() == ["0", "1"]


def test_a_node_never_takes_the_address_of_a_neighbour_router_or_other_node_as_a_gateway(alpha):
    alpha.ip("route replace default via 198.51.100.1 dev eth0 onlink")
    for gateway in ("192.0.2.77", "198.51.100.1", "198.51.100.2"):
        public = Vnet("public", SIMPLE, subnets=(Subnet("203.0.113.5/32", gateway),))
        state = alpha.apply(public, addresses=ADDRESSES | {"beta": "198.51.100.2"})["public"]
        assert state.status == "error" and gateway in state.reason and gateway not in alpha.run("ip address")


def test_the_host_routes_between_its_other_networks_only_if_someone_else_enables_that(world, alpha):
    alpha.ip("link add san up type bridge", "address add 10.9.0.1/24 dev san", "address add fd00:9::1/64 dev san")
    storage = world.guest(alpha, "san", "10.9.0.2/24", "fd00:9::2/64", gateways=("10.9.0.1", "fd00:9::1"))
    world.outside.ip("route add 10.9.0.0/24 via 192.0.2.1", "route add fd00:9::/64 via fd00:2::1")
    before = alpha.run("sysctl -a -r ^net.ipv[46].conf.(all|default|eth0|san).(forwarding|accept_ra)$")

    for _ in range(2):
        alpha.apply(NAT)
        alpha.restart()
    assert not any(is_delivered(world.outside, storage, each) for each in ("10.9.0.2", "fd00:9::2"))
    alpha.apply()
    assert alpha.run("sysctl -a -r ^net.ipv[46].conf.(all|default|eth0|san).(forwarding|accept_ra)$") == before
    assert "nat" not in alpha.links() and alpha.run("nft list ruleset") == ""

    alpha.apply(NAT)
    alpha.run("sysctl -q net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1")
    for vnets in ([NAT], []):
        alpha.apply(*vnets)
        assert [source_seen(world.outside, storage, each) for each in ("10.9.0.2", "fd00:9::2")] == [
            "192.0.2.254",
            "fd00:2::fe",
        ]


def test_the_host_keeps_the_default_route_from_router_advertisements(world, alpha):
    def advertise():
        with world.outside.call(socket.socket, socket.AF_INET6, socket.SOCK_RAW, socket.IPPROTO_ICMPV6) as router:
            router.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_MULTICAST_HOPS, 255)
            index = world.outside.links()["lan"]["ifindex"]
            router.sendto(bytes.fromhex("8600 0000 4000 0708 00000000 00000000"), ("ff02::1", 0, 0, index))
        return "proto ra" in alpha.run("ip -6 route show default")

    eventually("the route is learned", advertise, 30)
    second = Vnet("second", SIMPLE, subnets=(Subnet("fd00:7::/64", "fd00:7::1"),))
    for vnets in ([NAT], [NAT, second]):
        alpha.apply(*vnets)
        assert "proto ra" in alpha.run("ip -6 route show default")
    alpha.run("ip -6 route flush proto ra")
    eventually("the route is learned again", advertise, 30)


def test_dhcp_and_dns_serve_ipam_beside_a_resolver_on_port_53(world, alpha):
    nat = replace(NAT, zone=replace(SIMPLE, mtu=1400))
    with alpha.socket("", socket.SOCK_STREAM) as tcp, alpha.socket("", socket.SOCK_DGRAM) as udp:
        for each in (tcp, udp):
            each.bind(("", 53))
        tcp.listen()
        assert statuses(alpha.apply(nat)) == {"nat": ("available", "", 1400)}
        web, pid = world.guest(alpha, "nat", mac=MAC), dnsmasq_pid(alpha)
        assert "Uid:\t0\t" not in Path(f"/proc/{pid}/status").read_text()
        assert world.lease(web, tries=1) == []

        alpha.restart()
        alpha.apply(nat, allocations=[WEB, replace(WEB, subnet=SIX.cidr, address="fd00:1::10")])
        assert world.lease(web) == ["10.1.0.10/24", "10.1.0.1", "10.1.0.1", "1400"]
        web.ip("address add 10.1.0.10/24 dev eth0")
        assert web.run("busybox nslookup -type=a web 10.1.0.1").split()[-1] == "10.1.0.10"
        assert alpha.run("busybox nslookup -type=aaaa web fd00:1::1").split()[-1] == "fd00:1::10"
        eventually("an IPv6 default route", lambda: "proto ra" in web.run("ip -6 route show default"), 60)
        assert dnsmasq_pid(alpha) == pid

    alpha.ip(f"link delete {web.port}")
    alpha.apply(nat, allocations=[replace(WEB, mac=OTHER_MAC)])
    successor = world.guest(alpha, "nat", mac=OTHER_MAC)
    assert world.lease(successor)[0] == "10.1.0.10/24"

    os.kill(dnsmasq_pid(alpha), signal.SIGTERM)
    eventually("the death is noticed", alpha.vnets.dnsmasq.has_died, 30)
    eventually("dnsmasq is back", lambda: alpha.apply(nat, allocations=[replace(WEB, mac=OTHER_MAC)])["nat"].mtu, 30)
    assert world.lease(successor)[0] == "10.1.0.10/24"


def test_dhcpv6_offers_the_address_from_ipam(world, alpha):
    alpha.apply(NAT, allocations=[WEB, replace(WEB, subnet=SIX.cidr, address="fd00:1::10")])
    web = world.guest(alpha, "nat", mac=MAC)
    # A transaction ID, a client ID that does not contain the MAC address, and a request for one address
    solicit = bytes.fromhex("01 000001  0001 0008 0002 00000001 abcd  0003 000c 00000001 00000000 00000000")
    with web.socket("::", socket.SOCK_DGRAM) as client:
        client.bind(("", 546))
        client.settimeout(1)

        def reply():
            client.sendto(solicit, ("ff02::1:2", 547, 0, web.links()["eth0"]["ifindex"]))
            return client.recv(2048)

        assert socket.inet_pton(socket.AF_INET6, "fd00:1::10") in eventually("an advertisement", reply, 30)


def test_a_nat_guest_cannot_inject_frames_into_a_vxlan_vnet(world, alpha):
    beta = world.node("beta")
    for node in (alpha, beta):
        node.apply(NAT, RED)
    guest = nat_guest(world, alpha, 10)
    frame = bytes.fromhex("08000000 00006400  ffffffffffff 020000000099 88b5").ljust(72, b"\0")

    def send(sender, address):
        with sender.socket(address, socket.SOCK_DGRAM) as each:
            each.sendto(frame, (address, 4789))

    def has_arrived():
        return ["02:00:00:00:00:99" in node.run("bridge fdb show br red") for node in (alpha, beta)]

    for address in ADDRESSES.values():
        send(guest, address)
        send(world.outside, address)
    assert source_seen(guest, beta, "192.0.2.2") == "192.0.2.1"
    assert has_arrived() == [False, False]
    send(alpha, "192.0.2.2")
    eventually("the same frame arrives from a peer", lambda: has_arrived()[1], 30)


def test_a_second_pass_and_a_restart_change_nothing_and_a_flushed_table_returns(world, alpha):
    alpha.apply(NAT, RED)
    web = nat_guest(world, alpha, 10)
    assert source_seen(web, world.outside, "192.0.2.254") == "192.0.2.1"
    alpha.ip(*(f"link show {name}" for name in alpha.links()))  # or the kernel announces a carrier up to 1 s late
    with alpha.call(socket.socket, socket.AF_NETLINK, socket.SOCK_RAW | socket.SOCK_NONBLOCK) as events:
        events.bind((0, 0x1 | 0x10 | 0x40))  # links, and IPv4 addresses and routes
        alpha.restart()
        alpha.apply(NAT, RED)
        with pytest.raises(BlockingIOError):
            events.recv(65536)
    assert (alpha.report.routes, alpha.report.interfaces) == (
        (("192.0.2.0/24", "eth0"), ("fd00:2::/64", "eth0")),
        ("eth0",),
    )

    alpha.run("nft flush ruleset")
    alpha.apply(NAT, RED)
    assert source_seen(web, world.outside, "192.0.2.254") == "192.0.2.1"


def test_the_bridge_of_a_deleted_vnet_stays_until_its_last_guest_has_left(world, alpha):
    alpha.apply(NAT, RED)
    guest, pid = nat_guest(world, alpha, 10), dnsmasq_pid(alpha)
    alpha.apply()
    assert set(alpha.links()) == {"lo", "eth0", "nat", guest.port} and not alpha.links()["nat"]["addr_info"]
    assert not Path(f"/proc/{pid}/fd/0").exists()

    alpha.apply(NAT)
    assert source_seen(guest, world.outside, "192.0.2.254") == "192.0.2.1"
    alpha.ip(f"link delete {guest.port}")
    alpha.apply()
    assert set(alpha.links()) == {"lo", "eth0"}


@pytest.mark.parametrize(
    ("vnet", "reason"),
    [
        (Vnet("eth0", SIMPLE), "already has an interface eth0"),
        (replace(NAT, subnets=(Subnet("192.0.0.0/16", "192.0.0.1"),)), "overlaps the node's route to 192.0.2.0/24"),
        (Vnet("office", Zone("vlans", "vlan", bridge="vmbr0"), tag=20), "no bridge vmbr0"),
        (replace(BLUE, zone=Zone("mixed", "vxlan", peers=("192.0.2.1", "fd00:2::2"))), "mix IPv4 and IPv6"),
    ],
)
def test_a_vnet_that_cannot_work_changes_nothing_and_does_not_affect_the_others(world, alpha, vnet, reason):
    states = alpha.apply(vnet, RED)
    assert (states[vnet.name].status, states["red"].status) == ("error", "available")
    assert reason in states[vnet.name].reason
    assert set(alpha.links()) == {"lo", "eth0", "red", "vxlan_red"}
    assert source_seen(world.outside, alpha, "192.0.2.1") == "192.0.2.254"


def test_a_taken_dhcp_port_is_reported(alpha):
    with alpha.socket("", socket.SOCK_DGRAM) as other:
        other.bind(("", 67))
        assert "DHCP server failed to start" in alpha.apply(NAT)["nat"].reason
    assert alpha.apply(NAT)["nat"].status == "available"


def test_dockers_forward_policy_is_reported_with_a_command_that_works(world, alpha):
    alpha.run("iptables-nft -P FORWARD DROP")
    state, web = alpha.apply(NAT)["nat"], nat_guest(world, alpha, 10)
    assert state.status == "available" and "Docker" in state.reason
    assert not is_delivered(web, world.outside, "192.0.2.254")
    for command in state.reason.partition("with: ")[2].split(" && "):
        alpha.run(command)
    assert source_seen(web, world.outside, "192.0.2.254") == "192.0.2.1"
    assert alpha.apply(NAT)["nat"].reason == ""


def test_guests_return_to_a_bridge_that_was_recreated(world, alpha):
    files = GuestFiles("alpha", MemoryStore())
    for guest_id in (100, 101):
        asyncio.run(files.create(guest_id, parse(b"net0: virtio,bridge=vmbr0\n"), "root@pam"))
    bridge = ("link add vmbr0 up type bridge", "address add 10.9.0.1/24 dev vmbr0")
    alpha.ip(*bridge)
    guest = world.guest(alpha, "vmbr0", "10.9.0.2/24", port="tap100i0")
    alpha.ip("link delete vmbr0", *bridge, "tuntap add tap101i0 mode tap")  # as libvirt has just created it

    alpha.call(asyncio.run, guest_ports.reattach(files))
    assert source_seen(guest, alpha, "10.9.0.1") == "10.9.0.2"
    assert "master" not in alpha.links()["tap101i0"]
