"""A host's bridge in a network namespace, its ports' far ends in another, and single packets sent between them."""

from __future__ import annotations

import contextlib
import ipaddress
import itertools
import os
import socket
import struct
import subprocess
import threading
from collections.abc import Callable, Iterable, Mapping
from concurrent.futures import ThreadPoolExecutor
from typing import Any, TypeVar

from lab.kernel import CLONE_NEWNET, unshare

T = TypeVar("T")
HOST, HOPS = "vmbr0", 4
_GATEWAYS = {4: "169.254.0.1", 6: "fe80::1"}
_FAMILIES = {4: socket.AF_INET, 6: socket.AF_INET6}
_EVERY_FRAME, _TCP, _UDP = 3, 6, 17


class Namespace(ThreadPoolExecutor):
    """A thread with a network of its own, which goes with it."""

    def __init__(self) -> None:
        super().__init__(1, initializer=unshare, initargs=(CLONE_NEWNET,))
        self.thread = self.call(threading.get_native_id)

    def call(self, function: Callable[..., T], *arguments: Any) -> T:
        return self.submit(function, *arguments).result(120)

    def run(self, command: str, given: str = "") -> str:
        return self.call(lambda: subprocess.check_output(command.split(), input=given, text=True))

    def ip(self, *lines: str, version: int = 4) -> None:
        self.run(f"ip -{version} -batch -", "".join(f"{line}\n" for line in lines))


class Wires(contextlib.ExitStack):
    """`ports` are the MAC addresses behind them. The host sends from `addresses`, and takes whatever is sent to it."""

    def __init__(self, ports: Mapping[str, str], addresses: Iterable[str]) -> None:
        super().__init__()
        self.host, far = self.enter_context(Namespace()), self.enter_context(Namespace())
        self.host.call(os.sched_setaffinity, 0, {min(os.sched_getaffinity(0))})
        self._macs, self._ports = {HOST: "02:00:00:00:00:01", **ports}, itertools.count(20000)
        self.host.ip("link set lo up", f"link add {HOST} up address {self._macs[HOST]} type bridge")
        for port, mac in ports.items():
            self.host.ip(f"link add {port} up master {HOST} type veth peer {port} netns {far.thread}")
            self.host.run(f"bridge fdb add {mac} dev {port} master static sticky")
        far.ip(*(f"link set {port} up" for port in (*ports, "lo")))
        self.host.ip(*(f"link show {port}" for port in ports))  # asking makes the kernel notice their carrier now
        for address in addresses:
            self.host.run(f"ip address add {address} dev lo")
        for version, gateway in _GATEWAYS.items():
            routes = (f"route add default via {gateway} dev {HOST} onlink", "route add local default dev lo table 7")
            self.host.ip(*routes, f"rule add iif {HOST} table 7", version=version)
        self._ears = {port: [self._socket(far, socket.AF_PACKET, 0)] for port in ports}
        for port, (ear,) in self._ears.items():
            ear.bind((port, _EVERY_FRAME))
        kinds = itertools.product(_FAMILIES.values(), (1, _TCP, _UDP, 58))
        self._ears[HOST] = [self._socket(self.host, *each) for each in kinds]
        self._raw = {version: self._socket(self.host, each, socket.IPPROTO_RAW) for version, each in _FAMILIES.items()}
        self._echo = self.enter_context(far.call(socket.socket, socket.AF_INET, socket.SOCK_DGRAM))
        self._echo.bind(("127.0.0.1", 7))
        self._echo.settimeout(30)

    def send(
        self, sender: str, receiver: str, source: str, dest: str, proto: int, dport: int, mac: str = "", sport: int = 0
    ) -> str:
        """→ ACCEPT if it arrived, REJECT if something else answered, or DROP. Of ICMP `dport` is the type."""
        version, sport, token = ipaddress.ip_address(dest).version, sport or next(self._ports), os.urandom(8)
        packet = _packet(source, dest, proto, sport, dport, token)
        other = self._macs[receiver if sender == HOST else sender]
        self.host.ip(f"neighbour replace {_GATEWAYS[version]} lladdr {other} dev {HOST}", version=version)
        if sender == HOST:
            self.host.call(self._pass, lambda: self._raw[version].sendto(packet, (dest, 0)))
        else:
            head = self._macs[receiver] + (mac or self._macs[sender]) + ("0800" if version == 4 else "86dd")
            self.host.call(
                self._pass, lambda: self._ears[sender][0].send(bytes.fromhex(head.replace(":", "")) + packet)
            )
        heard = {name: b"".join(map(_waiting, ears)) for name, ears in self._ears.items()}
        is_answered = token in heard[sender] or struct.pack(">HH", dport, sport) in heard[sender]
        return "ACCEPT" if token in heard[receiver] else "REJECT" if is_answered else "DROP"

    def _pass(self, send: Callable[[], object]) -> None:
        """One processor takes packets in their order: when later ones have gone further, this one is through."""
        with contextlib.suppress(PermissionError):  # the host's own filter
            send()
        for _ in range(HOPS):
            self._echo.sendto(b".", self._echo.getsockname())
            self._echo.recv(1)

    def _socket(self, where: Namespace, family: int, proto: int) -> socket.socket:
        return self.enter_context(where.call(socket.socket, family, socket.SOCK_RAW | socket.SOCK_NONBLOCK, proto))


def _waiting(ear: socket.socket) -> bytes:
    data = b""
    with contextlib.suppress(BlockingIOError):
        while True:
            data += ear.recv(2048)
    return data


def _packet(source: str, dest: str, proto: int, sport: int, dport: int, data: bytes) -> bytes:
    ends = ipaddress.ip_address(source).packed + ipaddress.ip_address(dest).packed
    if proto == _TCP:
        body, at = struct.pack(">HHIIBBH4x", sport, dport, 1, 0, 5 << 4, 2, 1024) + data, 16
    elif proto == _UDP:
        body, at = struct.pack(">HHH2x", sport, dport, 8 + len(data)) + data, 6
    else:
        body, at = struct.pack(">B3xH2x", dport, sport) + data, 2
    body = _summed(body, at, b"" if proto == 1 else ends + struct.pack(">HH", proto, len(body)))
    if ":" in dest:
        return struct.pack(">IHBB", 6 << 28, len(body), proto, 64) + ends + body
    return _summed(struct.pack(">BxH4xBB2x", 0x45, 20 + len(body), 64, proto) + ends, 10) + body


def _summed(data: bytes, at: int, also: bytes = b"") -> bytes:
    """With RFC 1071's checksum in its place."""
    return data[:at] + (0xFFFF - int.from_bytes(also + data) % 0xFFFF).to_bytes(2) + data[at + 2 :]
