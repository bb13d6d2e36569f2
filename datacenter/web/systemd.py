"""Reports the service's state to systemd (sd_notify(3)). Does nothing outside a systemd service."""

from __future__ import annotations

import asyncio
import os
import socket


def is_service() -> bool:
    return bool(os.environ.get("NOTIFY_SOCKET"))


def notify(state: str) -> None:
    """Send a state such as `READY=1`. Never raises: a lost notification must not stop the service."""
    address = os.environ.get("NOTIFY_SOCKET", "")
    if not address:
        return
    try:
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM | socket.SOCK_CLOEXEC) as channel:
            channel.settimeout(1)
            channel.sendto(state.encode(), "\0" + address[1:] if address.startswith("@") else address)
    except OSError:
        return


async def feed_watchdog() -> None:
    """Ping twice in each WatchdogSec=. It runs on the event loop, so a blocked loop triggers a restart."""
    timeout_us = os.environ.get("WATCHDOG_USEC", "")
    if not timeout_us.isdecimal() or os.environ.get("WATCHDOG_PID", str(os.getpid())) != str(os.getpid()):
        return
    while True:
        notify("WATCHDOG=1")
        await asyncio.sleep(int(timeout_us) / 2_000_000)
