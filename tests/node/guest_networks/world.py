"""Nodes, guests and other hosts as network namespaces, with real packets between them."""

import asyncio
import contextlib
import itertools
import json
import socket
import subprocess
import tempfile
from pathlib import Path

from cluster.network.sdn.model import Sdn
from cluster.node.guest_networks.vnet_host import VnetHost
from lab.wires import Namespace

ADDRESSES = {"alpha": "192.0.2.1", "beta": "192.0.2.2"}
REPORT_LEASE = '#!/bin/sh\n[ "$1" != bound ] || echo "$ip/$mask $router $dns $mtu"\n'
ARRIVES_S, LOST_S = 30, 0.3


class Host(Namespace):
    def __init__(self):
        super().__init__()
        self.run("sysctl -q net.ipv6.conf.default.accept_dad=0")
        self.ip("link set lo up")

    def ip(self, *lines):
        self.run("ip -batch -", "".join(f"{line}\n" for line in lines))

    def links(self):
        return {each["ifname"]: each for each in json.loads(self.run("ip -json -details address"))}

    def socket(self, address, kind):
        return self.call(socket.socket, socket.AF_INET6 if ":" in address else socket.AF_INET, kind)


class Node(Host):
    def __init__(self, name, folder):
        super().__init__()
        self.name, self.folder, self._versions = name, folder / name / "vnets", itertools.count(1)
        self.restart()

    def restart(self):
        self.vnets = VnetHost(self.name, self.folder)

    def apply(self, *vnets, allocations=(), addresses=ADDRESSES):
        """Returns the state of each VNet by name."""
        zones = {each.zone.name: each.zone for each in vnets}
        sdn = Sdn(next(self._versions), zones, {each.name: each for each in vnets})
        self.report = self.call(asyncio.run, self.vnets.apply(sdn, allocations, addresses, retry=True))
        return {each.name: each for each in self.report.vnets}


class World(contextlib.ExitStack):
    """The hosts share a switch with 192.0.2.0/24 and fd00:2::/64. `outside` is their default gateway."""

    def __init__(self):
        super().__init__()
        self.folder = Path(self.enter_context(tempfile.TemporaryDirectory(prefix="quire-t")))
        self.folder.chmod(0o755)  # for dnsmasq's user
        self._ids, self.outside = itertools.count(100), self.enter_context(Host())
        self.outside.ip(
            "link add lan up type bridge mcast_snooping 0",
            "address add 192.0.2.254/24 dev lan",
            "address add fd00:2::fe/64 dev lan",
        )

    def node(self, name):
        node, number = self.enter_context(Node(name, self.folder)), ADDRESSES[name].rpartition(".")[2]
        self.callback(lambda: node.call(asyncio.run, node.vnets.dnsmasq.stop_others(())))
        self.outside.ip(f"link add {name} up master lan type veth peer eth0 netns {node.thread}")
        node.ip(
            "link set eth0 up",
            f"address add 192.0.2.{number}/24 dev eth0",
            f"address add fd00:2::{number}/64 dev eth0",
            "route add default via 192.0.2.254",
        )
        return node

    def guest(self, node, bridge, *addresses, gateways=(), mac="", port=""):
        guest, mtu = self.enter_context(Host()), node.links()[bridge]["mtu"]
        guest.port, own = port or f"veth{next(self._ids)}i0", f"address {mac}" * bool(mac)
        peer = f"eth0 mtu {mtu} {own} netns {guest.thread}"
        node.ip(f"link add {guest.port} mtu {mtu} up master {bridge} type veth peer {peer}")
        guest.ip("link set eth0 up", *(f"address add {each} dev eth0" for each in addresses))
        guest.ip(*(f"route add default via {each} metric 1" for each in gateways))
        node.ip(f"link show {guest.port}")  # makes the kernel notice the carrier now
        return guest

    def lease(self, guest, tries=20):
        """Address, router, DNS server and MTU as DHCP offers them; empty without an offer."""
        (script := self.folder / "report-lease").write_text(REPORT_LEASE)
        script.chmod(0o755)
        command = f"busybox udhcpc -fnq -t {tries} -T 1 -O mtu -i eth0 -s {script}".split()
        return guest.call(lambda: subprocess.run(command, capture_output=True, text=True, timeout=90)).stdout.split()


def source_seen(sender, receiver, address, port=7000, listening_on=None, timeout_s=ARRIVES_S):
    """Opens a TCP connection, and returns the source address that the receiver sees."""
    with receiver.socket(address, socket.SOCK_STREAM) as server, sender.socket(address, socket.SOCK_STREAM) as client:
        server.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        server.bind(("", listening_on or port))
        server.listen()
        server.settimeout(timeout_s)
        client.settimeout(timeout_s)
        client.connect((address, port))
        connection, source = server.accept()
        connection.close()
        return source[0]


def is_delivered(sender, receiver, address, port=7000, payload=b"hello"):
    """Whether one datagram arrives, even if no reply could."""
    with receiver.socket(address, socket.SOCK_DGRAM) as server, sender.socket(address, socket.SOCK_DGRAM) as client:
        server.bind(("", port))
        server.settimeout(LOST_S)
        client.sendto(payload, (address, port))
        try:
            return server.recv(65536) == payload
        except TimeoutError:
            return False
