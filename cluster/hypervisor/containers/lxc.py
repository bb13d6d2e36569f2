"""Containers by LXC's own programs. Each has its id as its name, or the name it had when it was adopted.

Which run is read as liblxc reads it, from the sockets that their monitors listen at; so none needs the daemon.
"""

from __future__ import annotations

import asyncio
import contextlib
import json
import os
import re
import shutil
import sys
import time
from collections.abc import Callable
from dataclasses import asdict, dataclass, replace
from pathlib import Path
from typing import Any

import psutil

from cluster import message_table
from cluster.control.container_requests import Interface
from cluster.control.line import Line
from cluster.deadline import time_limit
from cluster.errors import NotFound, TaskFailed
from cluster.guests.config import GuestConfig, Values, render
from cluster.guests.keys import Kind
from cluster.guests.lxc_file import MARK, NIC_HOOK, START_LOG, limits
from cluster.guests.properties import is_true
from cluster.hypervisor.base import Abilities, Adopted, Run, RunEvent, Usage
from cluster.hypervisor.containers import cgroups, exits, nics
from cluster.hypervisor.containers.base import ForeignContainer, Paths, Seed
from cluster.hypervisor.terminal import run_at_terminal
from cluster.message import Message
from cluster.process.pool import ProcessPool
from cluster.storage.file_systems import RELEASE_S
from cluster.storage.images import COPY_S
from cluster.storage.worker_calls import ROOT

FOLDER = Path("/var/lib/lxc")
START_LOG_MAX = 256 * 1024
MISSING = Message("LXC is missing on this node: install the package lxc.")
CALL_S, START_S, WORK_S, LOOK_S = 30.0, 300.0, 3600.0, 0.02
NOT_RUNNING = 2  # lxc-stop's exit status if the container has ended by itself in the meantime
CALLS_AT_ONCE, WORKS_AT_ONCE = 16, 8
ENVIRONMENT = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL": "C.UTF-8", "TERM": "xterm-256color"}
_WORKER = (sys.executable, "-S", "-P", "-m", "cluster.hypervisor.containers.worker")
_LISTENING = re.compile(rf"(?m) 00010000 .* @{FOLDER}/([^/\n]+)/command$")


@dataclass(frozen=True, slots=True)
class _Running:
    """The monitor has its volumes mounted, and stays when the container reboots itself."""

    init: psutil.Process
    monitor: psutil.Process
    cgroups: cgroups.Cgroups


class LxcContainers:
    def __init__(self) -> None:
        self._calls, self._works = ProcessPool(CALLS_AT_ONCE), ProcessPool(WORKS_AT_ONCE)
        self._callbacks: list[Callable[[RunEvent], None]] = []
        self._known: dict[str, _Running] = {}
        self._adopted: Adopted = dict
        self._watched: dict[str, int] = {}  # the guest IDs of `_known`
        self._stopping_until_s: dict[int, float] = {}

    # --- what there is ----------------------------------------------------------------------------------------------

    async def abilities(self) -> Abilities:
        return Abilities("" if shutil.which("lxc-start", path=ENVIRONMENT["PATH"]) else MISSING)

    async def running(self) -> dict[int, Run]:
        return {guest_id: each.cgroups.run() if each else Run.RUNNING for guest_id, each in (await self._all()).items()}

    async def usage(self) -> list[Usage]:
        found = [(guest_id, each) for guest_id, each in (await self._all()).items() if each]
        return await asyncio.to_thread(lambda: [_usage(*each) for each in found]) if found else []

    async def interfaces(self, guest_id: int) -> list[Interface]:
        return list(json.loads(await self._run(*await self.entering(guest_id), "ip", "-json", "address")))

    async def entering(self, guest_id: int) -> list[str]:
        return ["nsenter", "--net", "--target", str((await self._one(guest_id)).init.pid)]

    def know(self, adopted: Adopted) -> None:
        self._adopted = adopted

    async def foreign(self) -> list[ForeignContainer]:
        files = {each.parent.name: _file_of(each.parent.name) for each in sorted(FOLDER.glob("*/config"))}
        running = _listening()
        return [
            ForeignContainer(name, Run.RUNNING if name in running else Run.STOPPED, text)
            for name, text in files.items()
            if text and not text.startswith(MARK) and name not in self._adopted().values()
        ]

    def subscribe(self, callback: Callable[[RunEvent], None]) -> Callable[[], None]:
        self._callbacks.append(callback)
        return lambda: self._callbacks.remove(callback)

    # --- its life ---------------------------------------------------------------------------------------------------

    async def start(self, guest_id: int, config: GuestConfig, paths: Paths) -> list[str]:
        folder = str(FOLDER / self._name(guest_id))
        self._forget_ended()  # before the log is replaced
        self._stopping_until_s.pop(guest_id, None)
        if guest_id in self._adopted():
            warnings = await self._work(
                "launch", START_S, folder=folder, command=[], debug=is_true(config.main.get("debug"))
            )
        else:
            warnings = await self._work("start", START_S, config=config, paths=paths, folder=folder)
        if (running := (await self._all()).get(guest_id)) is None:
            return [*warnings, "The container exited immediately after it started."]
        self._tell(guest_id, Run.RUNNING, running.init.pid)
        return list(warnings)

    async def start_log(self, guest_id: int) -> list[str]:
        path = FOLDER / self._name(guest_id) / START_LOG

        def read() -> list[str]:
            with contextlib.suppress(OSError), path.open(errors="replace") as file:
                return file.read(START_LOG_MAX).splitlines()
            return []

        return await asyncio.to_thread(read)

    async def shut_down(self, guest_id: int) -> None:
        self._expect_exit(guest_id)
        await self._ask("lxc-stop", guest_id, "--nowait", "--nokill", accepted=NOT_RUNNING)

    async def stop(self, guest_id: int) -> None:
        self._expect_exit(guest_id)
        await self._ask("lxc-stop", guest_id, "--kill", accepted=NOT_RUNNING)

    async def ended(self, guest_id: int, timeout_s: float) -> bool:
        name = self._name(guest_id)
        try:
            async with time_limit(timeout_s):
                while self._is_monitored(name) or name in _listening():  # noqa: ASYNC110 - it is no child of ours
                    await asyncio.sleep(LOOK_S)
        except TimeoutError:
            return False
        self._tell(guest_id, Run.STOPPED)
        return True

    async def pause(self, guest_id: int) -> None:
        await self._ask("lxc-freeze", guest_id)
        self._tell(guest_id, Run.PAUSED)

    async def resume(self, guest_id: int) -> None:
        await self._ask("lxc-unfreeze", guest_id)
        self._tell(guest_id, Run.RUNNING)

    async def limit(self, guest_id: int, values: Values) -> None:
        own, wanted = (await self._one(guest_id)).cgroups, limits(values, cgroups.is_unified(), cgroups.counts_swap())
        if own.usage(guest_id).memory_guest > int(next(iter(wanted.values()))):
            raise TaskFailed(Message("The container uses more memory than the new limit."))  # cgroup v2 would kill it
        try:
            await asyncio.to_thread(own.limit, wanted)
        except OSError as error:
            raise TaskFailed(f"The kernel rejected the limit: {error.strerror}.") from None

    async def update_nic(self, guest_id: int, values: Values, key: str) -> None:
        pid, name = (await self._one(guest_id)).init.pid, self._name(guest_id)
        if NIC_HOOK not in _file_of(name):
            raise TaskFailed(Message("The container was adopted, or started by an earlier release."))
        nics.write_table(FOLDER / name, guest_id, values)
        target = {"LXC_PID": str(pid), "QUIRE_PORT": Kind.CONTAINER.device(guest_id, int(key[3:]))}
        script = str(FOLDER / name / NIC_HOOK)
        if (await self._calls.run("sh", script, timeout_s=CALL_S, environment=ENVIRONMENT | target)).status:
            raise TaskFailed(nics.failure(FOLDER / name))

    async def console(self, guest_id: int, mode: str) -> Line:
        named = ("-P", str(FOLDER), "-n", self._name(guest_id))
        if mode == "shell":
            return await run_at_terminal(["lxc-attach", *named, "--clear-env", "--keep-var", "TERM"], ENVIRONMENT)
        return await run_at_terminal(["lxc-console", *named, "-t", str(int(mode == "tty")), "-e", "-1"], ENVIRONMENT)

    async def close(self) -> None:
        await self._calls.close()
        await self._works.close()

    # --- its volumes ------------------------------------------------------------------------------------------------

    async def flush(self, guest_id: int, paths: Paths) -> None:
        running = (await self._all()).get(guest_id)
        for key, path in paths.items():
            if running:
                await self._run("sync", "--file-system", _mounted(guest_id, running, key), timeout_s=START_S)
            elif path.startswith(("/dev/", "/run/")) and Path(path).is_block_device():  # noqa: ASYNC240 - in memory
                await self._work("release", START_S, image=path)
            else:
                await self._run("flock", "--verbose", "--shared", "-w", str(RELEASE_S), path, "true", timeout_s=START_S)

    async def format(self, config: GuestConfig, image: str) -> None:
        await self._work("format", WORK_S, config=config, image=image)

    async def protect(self, paths: Paths) -> list[str]:
        return list(await self._work("protect", START_S, paths=paths))

    async def unpack(self, config: GuestConfig, paths: Paths, seed: Seed) -> Values:
        return dict(await self._work("unpack", WORK_S, config=config, paths=paths, **asdict(seed)))

    async def renew_identity(self, config: GuestConfig, paths: Paths) -> None:
        await self._work("renew", START_S, config=config, paths=paths)

    async def copy_files(self, source: str, target: str, limit_kib_s: int) -> None:
        await self._work("copy", COPY_S, source=source, target=target, limit_kib_s=limit_kib_s)

    async def maintain(self, guest_id: int, act: str, config: GuestConfig, paths: Paths) -> Any:
        return await self._work(act, WORK_S, config=config, paths=paths, root=f"{FOLDER}/{guest_id}/rootfs")

    async def grow(self, guest_id: int, image: str) -> None:
        running = (await self._all()).get(guest_id)
        await self._work("grow", WORK_S, image=image, holder=running.monitor.pid if running else 0)

    # --- how --------------------------------------------------------------------------------------------------------

    def _name(self, guest_id: int) -> str:
        return self._adopted().get(guest_id, str(guest_id))

    def _is_monitored(self, name: str) -> bool:
        return name in self._known and _lives(self._known[name].monitor)

    def _expect_exit(self, guest_id: int) -> None:
        """Not for ever: the container may ignore a shutdown request, and crash later."""
        self._stopping_until_s[guest_id] = time.monotonic() + WORK_S

    def _forget_ended(self) -> None:
        for name in [name for name, each in self._known.items() if not _lives(each.monitor)]:
            del self._known[name]
            guest_id = self._watched.pop(name)
            is_requested = time.monotonic() < self._stopping_until_s.pop(guest_id, 0)
            if not is_requested and exits.has_crashed(FOLDER / name / START_LOG):
                self._tell(guest_id, Run.STOPPED, reason="crashed")

    async def _all(self) -> dict[int, _Running | None]:
        """None for one that is just starting."""
        self._forget_ended()
        if not (names := _listening() | self._known.keys()):
            return {}
        ids = {name: int(name) for name in names if name.isdecimal() and _file_of(name).startswith(MARK)}
        ids |= {name: guest_id for guest_id, name in self._adopted().items() if name in names}
        for name in ids:
            if name not in self._known or not _lives(self._known[name].init):
                with contextlib.suppress(TaskFailed, ValueError, OSError, psutil.Error):  # it has no first process now
                    init = psutil.Process(int(await self._run("lxc-info", "-P", str(FOLDER), "-n", name, "-pH")))
                    self._known[name], self._watched[name] = _found(init), ids[name]
        return {guest_id: self._known.get(name) for name, guest_id in ids.items()}

    async def _one(self, guest_id: int) -> _Running:
        if (found := (await self._all()).get(guest_id)) is None:
            raise NotFound(Message("CT {guest_id} not running", guest_id=guest_id))
        return found

    async def _ask(self, program: str, guest_id: int, *more: str, accepted: int = 0) -> None:
        await self._run(program, "-P", str(FOLDER), "-n", self._name(guest_id), *more, accepted=accepted)

    async def _run(self, *command: str, timeout_s: float = CALL_S, accepted: int = 0) -> bytes:
        ran = await self._calls.run(*command, timeout_s=timeout_s, environment=ENVIRONMENT)
        if ran.status not in (0, accepted):
            raise TaskFailed(ran.last_error or f"{command[0]} has failed.")
        return ran.output

    async def _work(self, act: str, timeout_s: float, **given: Any) -> Any:
        asked = json.dumps(given, default=lambda config: render(config).decode()).encode()
        environment = ENVIRONMENT | {"PYTHONPATH": str(ROOT)}
        ran = await self._works.run(*_WORKER, act, timeout_s=timeout_s, given=asked, environment=environment)
        if ran.status:
            report = message_table.restore(json.loads(ran.output)) if ran.output.startswith(b'{"error"') else {}
            raise TaskFailed(report.get("error") or ran.last_error)
        return json.loads(ran.output)

    def _tell(self, guest_id: int, run: Run, pid: int = 0, reason: str = "") -> None:
        for callback in list(self._callbacks):
            callback(RunEvent(guest_id, run, reason, pid))


def _listening() -> set[str]:
    return set(_LISTENING.findall(Path("/proc/net/unix").read_text(errors="replace")))


def _file_of(name: str) -> str:
    try:
        return (FOLDER / name / "config").read_text(errors="replace")
    except OSError:
        return ""


def _found(init: psutil.Process) -> _Running:
    return _Running(init, psutil.Process(init.ppid()), cgroups.Cgroups(Path(f"/proc/{init.pid}/cgroup").read_text()))


def _lives(process: psutil.Process) -> bool:
    try:
        return bool(process.is_running() and process.status() != psutil.STATUS_ZOMBIE)
    except psutil.Error:
        return False


def _mounted(guest_id: int, running: _Running, key: str) -> str:
    return f"/proc/{running.monitor.pid}/root{FOLDER}/{guest_id}/{key}"


def _usage(guest_id: int, running: _Running) -> Usage:
    usage = replace(running.cgroups.usage(guest_id), pid=running.init.pid)
    with contextlib.suppress(OSError):  # it has just ended, or is adopted and has no volume
        lines = Path(f"/proc/{running.init.pid}/net/dev").read_bytes().splitlines()[2:]
        cards = [line.rpartition(b":")[2].split() for line in lines if not line.lstrip().startswith(b"lo:")]
        usage = replace(usage, net_in=sum(int(one[0]) for one in cards), net_out=sum(int(one[8]) for one in cards))
        disk = os.statvfs(_mounted(guest_id, running, "rootfs"))
        usage = replace(
            usage, root_used=(disk.f_blocks - disk.f_bfree) * disk.f_frsize, root_free=disk.f_bavail * disk.f_frsize
        )
    return usage
