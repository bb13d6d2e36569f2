"""Tests whether a gateway or another node responds. Firewalls often drop ICMP, so it uses TCP and ARP."""

from __future__ import annotations

import asyncio
import contextlib
import socket

import msgspec

from cluster.deadline import time_limit
from cluster.netconfig import iproute, tools

CONNECT_S, NEIGHBOUR_WAITS_S = 3.0, (0.05, 0.3, 1.0, 1.0)
_DISCARD_PORT = 9


class Responder(msgspec.Struct, frozen=True):
    """Without a `port`, only its link-layer address is resolved. A gateway has no `node`."""

    address: str
    node: str = ""
    port: int = 0


async def responds(responder: Responder, device: str = "") -> bool:
    if responder.port:
        return await _connects(responder.address, responder.port)
    return await _resolves(responder.address, device)


async def _connects(address: str, port: int) -> bool:
    with socket.socket(_family(address), socket.SOCK_STREAM | socket.SOCK_NONBLOCK) as connection:
        try:
            async with time_limit(CONNECT_S):
                await asyncio.get_running_loop().sock_connect(connection, (address, port))
        except OSError as error:
            return isinstance(error, ConnectionRefusedError)
    return True


async def _resolves(address: str, device: str) -> bool:
    selection = ("to", address, *(("dev", device) if device else ()))
    await tools.attempt("ip", "neighbour", "flush", *selection)
    for wait_s in NEIGHBOUR_WAITS_S:
        with contextlib.suppress(OSError), socket.socket(_family(address), socket.SOCK_DGRAM) as datagrams:
            datagrams.setblocking(False)
            datagrams.setsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, device.encode())
            datagrams.sendto(b"", (address, _DISCARD_PORT))
        await asyncio.sleep(wait_s)
        entries = await iproute.ip("neighbour", "show", "to", address, "nud", "all")
        if any("lladdr" in each and device in ("", each["dev"]) for each in entries):
            return True
    return False


def _family(address: str) -> socket.AddressFamily:
    return socket.AF_INET6 if ":" in address else socket.AF_INET
