"""The facts about nodes and guests that an SDN config is checked against."""

from __future__ import annotations

import contextlib
import ipaddress
import re
from collections.abc import Collection, Mapping
from functools import lru_cache
from pathlib import Path

from cluster.formats.text import read_text
from cluster.health.survey import UDP_PORT, UDP_PORTS
from cluster.message import Message
from cluster.network.sdn.guests import Guest
from cluster.network.sdn.ipam import allocations
from cluster.network.sdn.usage import Usage
from cluster.network.sdn.validation import Host, Hosts
from cluster.node.guest_networks.reports import VnetReports
from cluster.node.guests.config.address_changes import stored_guest
from cluster.node.guests.config.files import Store
from cluster.node.guests.config.index import GuestIndex
from cluster.replica.machine import CONFIGURATION

_BRIDGE = re.compile(r"(?i)bridge\s*=\s*(\w+)")
_SSH_PORT = re.compile(r"(?im)^\s*(?:port[\s=]+|listenaddress[\s=]+(?:\[\S+\]|[^\s:]+):)([0-9]{1,5})\b")
_COROSYNC_PORT = re.compile(rb"mcastport\s*:\s*([0-9]{1,5})")


class Environment:
    """`port` is the one of the web UI and the API."""

    def __init__(self, store: Store, reports: VnetReports, port: int, ssh_folder: Path = Path("/etc/ssh")) -> None:
        self._store, self._reports, self._port, self._ssh_folder = store, reports, port, ssh_folder
        self._on_vnets = lru_cache(maxsize=2)(self._index)  # for the applied VNets and the pending ones

    def hosts(self) -> Hosts:
        nodes = dict.fromkeys(self._reports.nodes(), Host())
        for node, report in self._reports.all().items():
            networks = tuple((ipaddress.ip_network(cidr, strict=False), name) for cidr, name in report.routes)
            nodes[node] = Host(frozenset(report.interfaces), networks)
        return Hosts(nodes, self._ports())

    def _ports(self) -> list[tuple[str, range, str]]:
        corosync = map(int, _COROSYNC_PORT.findall(self._store.tree.read(CONFIGURATION) or b""))
        return [
            *(("tcp", range(port, port + 1), "SSH") for port in {22, *self._ssh_ports()}),
            *(("tcp", range(port, port + 1), Message("the web UI")) for port in {8006, self._port}),
            ("tcp", range(49152, 49216), Message("migrations")),
            ("tcp", range(60000, 60051), Message("migrations")),
            ("udp", range(UDP_PORT, UDP_PORT + UDP_PORTS), "corosync"),
            *(("udp", range(port, port + 1), "corosync") for port in corosync),
            *(("udp", range(port, port + 1), "DHCP") for port in (67, 68, 546, 547)),
        ]

    def _ssh_ports(self) -> list[int]:
        """Those of this node. The nodes of a cluster usually agree."""
        found: list[int] = []
        for path in (self._ssh_folder / "sshd_config", *self._ssh_folder.glob("sshd_config.d/*.conf")):
            with contextlib.suppress(OSError):
                found += map(int, _SSH_PORT.findall(path.read_text("latin-1")))
        return found

    def usage(self, vnets: Collection[str]) -> Usage:
        return Usage(self.guests(vnets), allocations(self._store.tree.read))

    def guests(self, vnets: Collection[str]) -> Mapping[int, tuple[str, Guest]]:
        """The node and NICs of each guest whose config names one of the VNets. Other configs are not parsed."""
        return self._on_vnets(frozenset(vnets))()

    def _index(self, vnets: frozenset[str]) -> GuestIndex[tuple[str, Guest]]:
        def attached(guest_id: int) -> tuple[str, Guest] | None:
            tree = self._store.tree
            entry = tree.guests[guest_id]
            bridges = _BRIDGE.findall(read_text(tree.entries[entry.inode].data or b"").text)
            return None if vnets.isdisjoint(bridges) else (entry.node, stored_guest(tree, guest_id))

        return GuestIndex(lambda: self._store.tree, attached)
