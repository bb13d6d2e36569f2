"""Sends link reports and probes over one corosync link, whether or not corosync is running.

A probe is an empty datagram between corosync's own ports, so it meets the same firewall rules. knet ignores those, but
logs an error for any other packet that it cannot decrypt. Reports therefore use another port of corosync's range.
"""

from __future__ import annotations

import asyncio
import contextlib
import ctypes
import socket
import struct
from collections.abc import Iterator, Mapping
from dataclasses import dataclass

from cluster.corosync.conf import Document
from cluster.deadline import time_limit
from cluster.health.survey import UDP_PORT, UDP_PORTS

READS_MAX, RESOLVE_S = 256, 2.0
_UDP = struct.Struct("!HHHH")
_ATTACH_FILTER = 26  # asm-generic/socket.h
_LOAD_LENGTH, _JUMP_IF_EQUAL, _RETURN = 0x80, 0x15, 0x06  # linux/bpf_common.h


@dataclass(frozen=True)
class Route:
    """`port` is corosync's, and `peers` maps addresses to node IDs."""

    link: int
    address: str
    port: int
    peers: Mapping[str, int]

    @property
    def report_port(self) -> int:
        last = UDP_PORT + UDP_PORTS - 1
        return last - 1 if self.port == last else last


async def routes(document: Document, node_id: int) -> list[Route]:
    """Raises OSError if a link's host name cannot be resolved."""
    found = []
    for number in document.link_numbers():
        peers = {
            await _resolve(link.address, document): node.node_id
            for node in document.nodes()
            for link in node.links
            if link.number == number
        }
        if own := next((address for address, each in peers.items() if each == node_id), ""):
            del peers[own]
            found.append(Route(number, own, document.link_port(number) or UDP_PORT + number, peers))
    return found


async def _resolve(host: str, document: Document) -> str:
    async with time_limit(RESOLVE_S):
        entries = await asyncio.get_running_loop().getaddrinfo(host, None, type=socket.SOCK_DGRAM)
    prefers_ipv4 = bool(document.totem and document.totem.get("ip_version").startswith("ipv4"))
    return str(max(entries, key=lambda entry: (entry[0] == socket.AF_INET) == prefers_ipv4)[4][0])


class LinkSockets:
    """Raises OSError if this host does not have the link's address."""

    def __init__(self, route: Route) -> None:
        self._route, self.link = route, route.link
        family = socket.AF_INET6 if ":" in route.address else socket.AF_INET
        with contextlib.ExitStack() as stack:
            self._reports = stack.enter_context(socket.socket(family, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK))
            self._reports.bind((route.address, route.report_port))
            raw = socket.socket(family, socket.SOCK_RAW | socket.SOCK_NONBLOCK, socket.IPPROTO_UDP)
            self._probes = stack.enter_context(raw)
            _accept_only(raw, _UDP.size + (20 if family == socket.AF_INET else 0))  # IPv4 includes its header
            if family == socket.AF_INET6:
                raw.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_CHECKSUM, 6)
            raw.bind((route.address, 0))
            self.close = stack.pop_all().close

    def send(self, reports: bytes) -> None:
        """A packet that the kernel rejects counts as lost."""
        route = self._route
        for address in route.peers:
            with contextlib.suppress(OSError):
                self._probes.sendto(_UDP.pack(route.port, route.port, _UDP.size, 0), (address, 0))
            with contextlib.suppress(OSError):
                self._reports.sendto(reports, (address, route.report_port))

    def received_reports(self) -> list[bytes]:
        return [packet for _, packet in self._read(self._reports)]

    def probed_by(self) -> set[int]:
        probes = self._read(self._probes)
        return {peer for peer, packet in probes if _UDP.unpack(packet[-_UDP.size :])[1] == self._route.port}

    def _read(self, source: socket.socket) -> Iterator[tuple[int, bytes]]:
        for _ in range(READS_MAX):
            try:
                packet, sender = source.recvfrom(65535)
            except OSError:
                return
            if (peer := self._route.peers.get(sender[0])) is not None and len(packet) >= _UDP.size:
                yield peer, packet


def _accept_only(raw: socket.socket, length: int) -> None:
    """Without a kernel filter, a raw socket would receive all of corosync's and VXLAN's traffic."""
    program = [(_LOAD_LENGTH, 0, 0, 0), (_JUMP_IF_EQUAL, 0, 1, length), (_RETURN, 0, 0, length), (_RETURN, 0, 0, 0)]
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *each) for each in program))
    raw.setsockopt(socket.SOL_SOCKET, _ATTACH_FILTER, struct.pack("HP", len(program), ctypes.addressof(code)))
