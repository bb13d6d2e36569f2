"""Finds the listening address and waits for it, because a service can start before the network is up."""

from __future__ import annotations

import asyncio
import errno
import logging
import socket
from pathlib import Path

import psutil

from datacenter.web.systemd import notify

logger = logging.getLogger(__name__)

POLL_S = 1.0
ROUTES = Path("/proc/self/net/route")  # a sandboxed service cannot read /proc/net
STARTUP_EXTENSION_S = 30


async def wait_for_address(address: str) -> None:
    status = f"waiting for the address {address}, which this machine does not have yet"
    if not is_assigned(address):
        logger.warning(status)
    while not is_assigned(address):
        extend_startup(status)
        await asyncio.sleep(POLL_S)


def extend_startup(status: str) -> None:
    notify(f"EXTEND_TIMEOUT_USEC={STARTUP_EXTENSION_S * 1_000_000}\nSTATUS={status}")


def is_assigned(address: str) -> bool:
    """Other errors count as assigned, so that the listener reports them instead of waiting forever."""
    try:
        with socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET) as probe:
            probe.bind((address, 0))
    except OSError as error:
        return error.errno != errno.EADDRNOTAVAIL
    return True


def of_default_route(routes: Path = ROUTES) -> str:
    """The IPv4 address of the default route's interface, or "" if there is none."""
    entries = [line.split() for line in routes.read_text().splitlines()[1:]]
    default = [
        (int(entry[6]), entry[0]) for entry in entries if entry[1] == entry[7] == "00000000"
    ]  # metric, interface
    if not default:
        return ""
    found = psutil.net_if_addrs().get(min(default)[1], [])
    return next((each.address for each in found if each.family == socket.AF_INET), "")
