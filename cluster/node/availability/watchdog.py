"""The client of the watchdog process (`cluster/watchdog/`), which it starts on first use."""

from __future__ import annotations

import asyncio
import contextlib
import json
import socket
import sys
import time
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Protocol

from cluster import watchdog
from cluster.availability.effects import SetWatchdog
from cluster.availability.timing import WATCHDOG_S
from cluster.corosync.service import SYSTEMD
from cluster.deadline import time_limit
from cluster.errors import QuireError, Unavailable
from cluster.message import Message
from cluster.process import aio

PROGRAM = (sys.executable, "-I", "-S", str(Path(watchdog.__file__).with_name("__main__.py")))
RESPONSE_TIMEOUT_S, START_TIMEOUT_S, POLL_S = 2.0, 10.0, 0.05
SOFTDOG = ("softdog", "soft_noboot=0")
NOT_CONFIGURED = Message("No watchdog is configured. Set QUIRE_WATCHDOG.")  # the process reports it as plain text
ENVIRONMENT = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin"}
PROPERTIES = (
    "DefaultDependencies=no",  # not stopped with the host: its guests may take minutes to shut down
    "RefuseManualStop=yes",  # the host resets seconds after the process has stopped
    "IgnoreOnIsolate=yes",
    "Restart=always",
    "RestartPreventExitStatus=0",
)
UNIT = ("systemd-run", "--quiet", "--collect", "--unit=quire-watchdog", *(f"--property={each}" for each in PROPERTIES))


def clock_s() -> float:
    return time.clock_gettime(time.CLOCK_BOOTTIME)


class Watchdog(Protocol):
    problem: str  # why no device was usable at the last request
    doubt: str  # why the host's own device was not relied on at the last request

    async def configure(self, settings: SetWatchdog) -> float:
        """Returns the device's timeout, or 0 without a device. Raises Unavailable."""


class HostWatchdog:
    """`mark` gives the command-line text that identifies a guest's process."""

    def __init__(self, path: Path, device: str, mark: Callable[[str], str]) -> None:
        self._path, self._device, self._mark = path, device, mark
        self.problem = self.doubt = ""

    async def configure(self, settings: SetWatchdog) -> float:
        marks = sorted(map(self._mark, settings.guests))
        data = json.dumps({"until_s": settings.until_s, "marks": marks, "reset": settings.reset}).encode()
        loop = asyncio.get_running_loop()
        try:
            with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK) as sock:
                sock.bind("")
                if not self._try_connect(sock):
                    if settings.until_s is None and not self._was_left_armed():
                        return 0.0
                    await self._start(sock)
                async with time_limit(RESPONSE_TIMEOUT_S):
                    await loop.sock_sendall(sock, data)
                    response = json.loads(await loop.sock_recv(sock, 4096))
        except OSError as error:
            raise Unavailable(f"The watchdog process is not responding: {error.strerror or 'timeout'}.") from None
        problem = response.get("problem", "")
        self.problem = NOT_CONFIGURED if problem == NOT_CONFIGURED else problem
        self.doubt = response.get("doubt", "")
        return float(response.get("watchdog_s", 0))

    def _was_left_armed(self) -> bool:
        return Path(f"{self._path}.order").exists()

    def _try_connect(self, sock: socket.socket) -> bool:
        try:
            sock.connect(str(self._path))
        except (FileNotFoundError, ConnectionRefusedError):
            return False
        return True

    async def _start(self, sock: socket.socket) -> None:
        from cluster.node.availability.watchdog_devices import choose  # not needed at a start

        self._path.parent.mkdir(parents=True, exist_ok=True)
        choice = await asyncio.to_thread(choose, self._device)
        if choice.wants_softdog and not choice.softdog:
            with contextlib.suppress(Unavailable):  # the process then reports what is missing
                await aio.run("modprobe", *SOFTDOG, timeout_s=START_TIMEOUT_S, environment=ENVIRONMENT)
            choice = await asyncio.to_thread(choose, self._device)
        devices = (choice.device, choice.softdog) if choice.softdog else (choice.path,)
        launcher = UNIT if SYSTEMD.is_dir() else ("setsid", "--fork")
        async with time_limit(START_TIMEOUT_S):
            await aio.launch(*launcher, *PROGRAM, str(self._path), *devices, env=ENVIRONMENT, cwd="/")
            while not self._try_connect(sock):  # noqa: ASYNC110 - a detached process cannot be awaited
                await asyncio.sleep(POLL_S)


class SimulatedWatchdog:
    """For simulated guests, which end with the daemon."""

    def __init__(self, kill: Callable[[str], Awaitable[None]]) -> None:
        self._kill, self._settings = kill, SetWatchdog()
        self.problem = self.doubt = ""

    async def configure(self, settings: SetWatchdog) -> float:
        self._settings = settings
        return WATCHDOG_S

    async def enforce(self) -> None:
        if self._settings.until_s is not None and clock_s() >= self._settings.until_s:
            for sid in self._settings.guests:
                with contextlib.suppress(QuireError):  # a guest that is still starting is killed on the next call
                    await self._kill(sid)
