"""Pings other nodes from one local address, with small packets and with full ones that must not be fragmented."""

from __future__ import annotations

import asyncio
import contextlib
import ipaddress
import socket
from collections.abc import Mapping

from cluster.deadline import time_limit
from cluster.network.probes.frames import echo_request, read_echo_reply
from cluster.network.probes.model import FULL, SMALL, Attachment

ROUNDS, ROUND_S = 4, 0.4
# The socket family, the protocol, and the option that sets the path MTU discovery mode.
_SOCKETS = {
    4: (socket.AF_INET, socket.IPPROTO_ICMP, (socket.IPPROTO_IP, 10)),
    6: (socket.AF_INET6, socket.IPPROTO_ICMPV6, (socket.IPPROTO_IPV6, 23)),
}
_PMTUDISC_PROBE = 3  # never fragment, and ignore what the kernel has learnt about the path


async def ping(test_id: str, own: Attachment, peers: Mapping[str, str]) -> dict[str, int]:
    """By node, the largest probe that was answered. `peers` has the nodes' addresses."""
    version = ipaddress.ip_address(own.address).version
    family, protocol, option = _SOCKETS[version]
    nodes, answered = {address: node for node, address in peers.items()}, dict[str, int]()
    wanted = FULL if own.mtu else SMALL

    def missing() -> list[str]:
        return [address for address, node in nodes.items() if answered.get(node, 0) < wanted]

    with socket.socket(family, socket.SOCK_RAW | socket.SOCK_NONBLOCK, protocol) as icmp:
        icmp.setsockopt(*option, _PMTUDISC_PROBE)
        icmp.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 20)
        try:
            icmp.bind((own.address, 0))
        except OSError:  # the host no longer has this address
            return {}
        for _ in range(ROUNDS):
            for address in missing():
                for mtu in {0, own.mtu}:
                    with contextlib.suppress(OSError):  # no route, or too large: the same as a lost packet
                        icmp.sendto(echo_request(version, test_id, mtu), (address, 0))
            with contextlib.suppress(TimeoutError):
                async with time_limit(ROUND_S):
                    while missing():
                        packet, sender = await asyncio.get_running_loop().sock_recvfrom(icmp, 128)
                        if (size := read_echo_reply(version, test_id, packet)) and (node := nodes.get(sender[0])):
                            answered[node] = max(answered.get(node, 0), size)
                        await asyncio.sleep(0)  # a flood of other ICMP messages must not starve the loop
    return answered
