"""The latest packets that firewall rules logged on this node, received over netlink (nfnetlink_log.h)."""

from __future__ import annotations

import asyncio
import contextlib
import ipaddress
import logging
import socket
import struct
import time
from collections import deque

from cluster.control.firewall_requests import LoggedPacket
from cluster.firewall.nftables import LOG_GROUP
from cluster.firewall.protocols import PROTOCOLS, WITH_PORTS
from cluster.netconfig.netlink import ATTRIBUTE, MESSAGE, records

LINES_MAX, PACKET_BYTES, REST_S = 5000, 64, 0.05
NETLINK_NETFILTER, PACKET, CONFIG, PAYLOAD, PREFIX = 12, 0x400, 0x401, 9, 10
_NAMES = {number: name for name, number in reversed(PROTOCOLS.items())}

log = logging.getLogger(__name__)


class PacketLog:
    def __init__(self) -> None:
        self.lines: deque[LoggedPacket] = deque(maxlen=LINES_MAX)

    async def watch(self) -> None:
        """In a flood, the kernel drops the packets that are not read in time."""
        try:
            with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW | socket.SOCK_NONBLOCK, NETLINK_NETFILTER) as netlink:
                netlink.send(_binding())
                while True:
                    with contextlib.suppress(OSError):  # ENOBUFS: some were dropped
                        self._receive(await asyncio.get_running_loop().sock_recv(netlink, 1 << 16))
                    await asyncio.sleep(REST_S)
        except OSError as error:
            log.warning("The firewall's log cannot be read: %s", error.strerror)

    def _receive(self, data: bytes) -> None:
        for type_, body in records(data, MESSAGE):
            attributes = dict(records(body[4:], ATTRIBUTE)) if type_ == PACKET else {}
            with contextlib.suppress(KeyError, ValueError, IndexError):  # not ours, or not IP
                self.lines.append(_packet(attributes[PREFIX], attributes[PAYLOAD]))


def _binding() -> bytes:
    """NFULNL_CFG_CMD_BIND, and NFULNL_COPY_PACKET of the first bytes."""
    body = struct.pack(">xxH", LOG_GROUP) + struct.pack("=HHB3x", 5, 1, 1)
    body += ATTRIBUTE.pack(10, 2) + struct.pack(">IB3x", PACKET_BYTES, 2)
    return MESSAGE.pack(MESSAGE.size + len(body), CONFIG, 1, 0, 0) + body


def _packet(prefix: bytes, data: bytes) -> LoggedPacket:
    guest, level, way, verdict = prefix.rstrip(b"\0").decode().split()
    proto, source, dest, rest = {
        4: (data[9], data[12:16], data[16:20], data[(data[0] & 15) * 4 :]),
        6: (data[6], data[8:24], data[24:40], data[40:]),
    }[data[0] >> 4]
    packet = LoggedPacket(
        time=int(time.time()),
        vmid=int(guest),
        level=int(level),
        way=way,
        verdict=verdict,
        source=str(ipaddress.ip_address(source)),
        dest=str(ipaddress.ip_address(dest)),
        proto=_NAMES.get(proto, str(proto)),
    )
    if proto in WITH_PORTS:
        packet["sport"], packet["dport"] = int.from_bytes(rest[:2]), int.from_bytes(rest[2:4])
    return packet
