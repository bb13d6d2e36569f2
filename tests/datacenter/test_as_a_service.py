"""The default route's address, and systemd's watchdog."""

from __future__ import annotations

import asyncio
import socket
from pathlib import Path

import pytest

from datacenter.web.address import of_default_route
from datacenter.web.systemd import feed_watchdog
from tests.waiting import DEADLINE_S

HEAD = "Iface\tDestination\tGateway\tFlags\tRefCnt\tUse\tMetric\tMask\tMTU\tWindow\tIRTT\n"


def test_a_host_s_address_is_that_of_its_default_route(tmp_path: Path) -> None:
    routes = tmp_path / "route"
    routes.write_text(f"{HEAD}lo\t0000007F\t00000000\t0001\t0\t0\t0\t000000FF\t0\t0\t0\n")
    assert of_default_route(routes) == ""
    with routes.open("a") as file:
        file.write("gone0\t00000000\t010200C0\t0003\t0\t0\t100\t00000000\t0\t0\t0\n")
        file.write("lo\t00000000\t010200C0\t0003\t0\t0\t20\t00000000\t0\t0\t0\n")
    assert of_default_route(routes) == "127.0.0.1"


async def test_the_watchdog_is_fed_before_its_timeout(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        systemd.bind(str(tmp_path / "notify"))
        systemd.setblocking(False)
        monkeypatch.setenv("NOTIFY_SOCKET", str(tmp_path / "notify"))
        monkeypatch.setenv("WATCHDOG_USEC", "100000")
        monkeypatch.delenv("WATCHDOG_PID", raising=False)
        kept = asyncio.create_task(feed_watchdog())
        heard = [await asyncio.get_running_loop().sock_recv(systemd, 100) for _ in range(3)]
        kept.cancel()
    assert heard == [b"WATCHDOG=1"] * 3


async def test_feeding_returns_without_a_watchdog(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("WATCHDOG_USEC", raising=False)
    await asyncio.wait_for(feed_watchdog(), DEADLINE_S)
