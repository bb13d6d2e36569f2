"""Notifications from the kernel that an interface, an address or a route has changed."""

from __future__ import annotations

import asyncio
import contextlib
import socket
from collections.abc import Iterator

from cluster.deadline import time_limit

# RTMGRP_LINK, and RTMGRP_*_IFADDR and RTMGRP_*_ROUTE of IPv4 and IPv6
_GROUPS = 0x1 | 0x10 | 0x40 | 0x100 | 0x400
_DRAIN_MAX = 10_000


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
