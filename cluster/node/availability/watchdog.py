"""The door to the watchdog's process (`cluster/watchdog/`), which is started when it is first needed."""

from __future__ import annotations

import asyncio
import contextlib
import json
import socket
import subprocess
import sys
import time
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Protocol

from cluster import watchdog
from cluster.availability.effects import Guard
from cluster.availability.timing import WATCHDOG_S
from cluster.corosync.service import SYSTEMD
from cluster.deadline import time_limit
from cluster.errors import QuireError, Unavailable
from cluster.message import Message
from cluster.storage.subprocesses import Subprocesses

PROGRAM = (sys.executable, "-I", "-S", str(Path(watchdog.__file__).with_name("__main__.py")))
ANSWER_S, START_S, LOOK_S = 2.0, 10.0, 0.05
STANDARD = "/dev/watchdog"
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
    problem: str  # why there is no device, when it was last asked

    async def tell(self, order: Guard) -> float:
        """→ the device's time, 0 without one. Raises Unavailable."""


class HostWatchdog:
    """`mark` says by what a guest's process is known."""

    def __init__(self, path: Path, device: str, mark: Callable[[str], str]) -> None:
        self._path, self._device, self._mark, self.problem = path, device, mark, ""

    async def tell(self, order: Guard) -> float:
        marks = sorted(map(self._mark, order.guests))
        data = json.dumps({"until_s": order.until_s, "marks": marks, "reset": order.reset}).encode()
        loop = asyncio.get_running_loop()
        try:
            with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK) as line:
                line.bind("")
                if not self._connects(line):
                    if order.until_s is None and not self._was_left_armed():
                        return 0.0
                    await self._start(line)
                async with time_limit(ANSWER_S):
                    await loop.sock_sendall(line, data)
                    answer = json.loads(await loop.sock_recv(line, 4096))
        except OSError as error:
            raise Unavailable(f"The watchdog process is not responding: {error.strerror or 'timeout'}.") from None
        problem = answer.get("problem", "")
        self.problem = NOT_CONFIGURED if problem == NOT_CONFIGURED else problem
        return float(answer.get("watchdog_s", 0))

    def _was_left_armed(self) -> bool:
        return Path(f"{self._path}.order").exists()

    def _connects(self, line: socket.socket) -> bool:
        try:
            line.connect(str(self._path))
        except (FileNotFoundError, ConnectionRefusedError):
            return False
        return True

    async def _start(self, line: socket.socket) -> None:
        self._path.parent.mkdir(parents=True, exist_ok=True)
        if self._device == STANDARD and not Path(STANDARD).exists():
            with contextlib.suppress(Unavailable):  # the process says that there is none
                await Subprocesses().run("modprobe", "softdog", timeout_s=START_S, environment=ENVIRONMENT)
        apart = UNIT if SYSTEMD.is_dir() else ("setsid", "--fork")
        quiet = subprocess.DEVNULL
        async with time_limit(START_S):
            started = await asyncio.create_subprocess_exec(
                *apart, *PROGRAM, str(self._path), self._device, env=ENVIRONMENT, cwd="/", stdin=quiet, stdout=quiet
            )
            await started.wait()
            while not self._connects(line):  # noqa: ASYNC110 - it is no child of ours
                await asyncio.sleep(LOOK_S)


class SimulatedWatchdog:
    """For simulated guests, which end with the daemon. `kill` ends one."""

    def __init__(self, kill: Callable[[str], Awaitable[None]]) -> None:
        self._kill, self.problem, self._order = kill, "", Guard()

    async def tell(self, order: Guard) -> float:
        self._order = order
        return WATCHDOG_S

    async def look(self) -> None:
        if self._order.until_s is not None and clock_s() >= self._order.until_s:
            for sid in self._order.guests:
                with contextlib.suppress(QuireError):  # one that is just starting goes at the next look
                    await self._kill(sid)
