"""Parses netlink messages, and waits for the kernel to report a changed interface, address or route."""

from __future__ import annotations

import asyncio
import contextlib
import socket
import struct
from collections.abc import Iterator

from cluster.deadline import time_limit

# RTMGRP_LINK, and RTMGRP_*_IFADDR and RTMGRP_*_ROUTE of IPv4 and IPv6
_GROUPS = 0x1 | 0x10 | 0x40 | 0x100 | 0x400
_DRAIN_MAX = 10_000
MESSAGE = struct.Struct("=IHHII")  # length, type, flags, sequence, port
ATTRIBUTE = struct.Struct("=HH")  # length, type


def records(data: bytes, header: struct.Struct) -> Iterator[tuple[int, bytes]]:
    """The type and the body of each message or attribute."""
    at = 0
    while at + header.size <= len(data):
        length, kind = header.unpack_from(data, at)[:2]
        yield kind, data[at + header.size : at + length]
        at += max((length + 3) & ~3, header.size)


@contextlib.contextmanager
def subscription() -> Iterator[socket.socket]:
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW | socket.SOCK_NONBLOCK, socket.NETLINK_ROUTE) as events:
        events.bind((0, _GROUPS))
        yield events


async def next_change(events: socket.socket, timeout_s: float, settle_s: float) -> None:
    """Return `settle_s` after the next change, or after the timeout. Changes in between are merged into it."""
    with contextlib.suppress(OSError):  # the timeout, or ENOBUFS: too many changes
        async with time_limit(timeout_s):
            await asyncio.get_running_loop().sock_recv(events, 1)
    await asyncio.sleep(settle_s)
    with contextlib.suppress(OSError):
        for _ in range(_DRAIN_MAX):
            events.recv(1)
