"""Calls the operations of `cluster/backup/archives/directory.py` in a worker process.

There is no time limit while data moves. A worker that moves none for `stall_s` is killed, or abandoned if it hangs in
the kernel.
"""

from __future__ import annotations

import asyncio
import contextlib
import json
import time
from collections.abc import Callable, Iterator, Mapping
from dataclasses import asdict
from pathlib import PurePosixPath
from typing import Any

import psutil

from cluster import message_table
from cluster.backup.archives.simulated import SimulatedArchives
from cluster.control.failures import from_wire
from cluster.deadline import within
from cluster.errors import Busy, InvalidInput, Unavailable
from cluster.message import Message
from cluster.node.signals import AsyncSignal
from cluster.node.storage.volumes import NodeVolumes, Simulation
from cluster.node.storage.watch import StorageWatch
from cluster.process import aio
from cluster.process.pool import LINE_BYTES_MAX
from cluster.storage.definition import REPOSITORY, Storage
from cluster.storage.names import place_of
from cluster.storage.worker_calls import command, environment

STALL_S, LOOK_S, POLL_S = 300.0, 12.0, 2.0
PROCESSES_MAX = 16  # of one storage
IDLE = 8  # of ionice
_COMMAND = command("cluster.backup.archives.worker")
Process = asyncio.subprocess.Process


class Archive:
    """The backups on one storage, opened for one task."""

    def __init__(
        self,
        storage: Storage,
        simulation: Simulation | None,
        known: set[Process],
        stall_s: float,
        ionice: int,
        freeing: AsyncSignal[[str]],
    ) -> None:
        self.storage, self._simulation, self._known = storage, simulation, known
        self.stall_s, self._ionice, self._freeing = stall_s, ionice, freeing
        self._process: Process | None = None

    @property
    def is_restic(self) -> bool:
        return REPOSITORY in self.storage.properties and self._simulation is None

    def volid(self, name: str) -> str:
        """The path, if the target is a plain directory."""
        is_folder = self.storage.name.startswith("/")
        return f"{self.storage.path}/{place_of(name).file}" if is_folder else f"{self.storage.name}:{name}"

    async def do(
        self,
        act: str,
        progress: Callable[[float], None] | None = None,
        filled: Mapping[str, str] | None = None,
        /,
        **given: Any,
    ) -> Any:
        """`filled` has, by directory, the error to raise when it runs out of space. Raises the operation's errors."""
        if self._simulation is not None:
            with self._simulation(self.storage) as volumes:
                assert volumes is not None
                return getattr(SimulatedArchives(volumes), act)(**given)
        if act == "free":
            await self._freeing.emit(self.volid(given["name"]))
        request = {"storage": asdict(self.storage), "act": act, "given": given, "filled": filled or {}}
        try:
            process = self._process = self._process or await self._start()
            assert process.stdin is not None
            process.stdin.write(json.dumps(request | message_table.table((filled or {}).values())).encode() + b"\n")
            while "progress" in (response := await self._next(process)):
                if progress is not None:
                    progress(response["progress"])
            if "error" in response:
                raise from_wire(response["error"])
        except BaseException:
            self.close()
            raise
        return response["answer"]

    def close(self) -> None:
        process, self._process = self._process, None
        if process is not None:
            aio.kill_group(process)

    async def _start(self) -> Process:
        self._known -= {each for each in self._known if each.returncode is not None}
        if len(self._known) >= PROCESSES_MAX:
            raise Busy(
                Message(
                    "Too many operations are waiting for {storage}. Check that it is responding.",
                    storage=self.storage.name,
                )
            )
        process = await aio.start(*_COMMAND, env=environment(), cwd="/", umask=0o077, limit=LINE_BYTES_MAX)
        self._known.add(process)
        how = (psutil.IOPRIO_CLASS_IDLE,) if self._ionice == IDLE else (psutil.IOPRIO_CLASS_BE, self._ionice)
        with contextlib.suppress(psutil.Error):
            psutil.Process(process.pid).ionice(*how)
        return process

    async def _next(self, process: Process) -> Any:
        assert process.stdout is not None
        moved, moved_s = -1, time.monotonic()
        while time.monotonic() - moved_s < self.stall_s:
            try:
                line = await within(process.stdout.readline(), POLL_S)
            except TimeoutError:
                if (now := await asyncio.to_thread(_bytes_moved, process.pid)) != moved:
                    moved, moved_s = now, time.monotonic()
                continue
            if not line:
                raise Unavailable(Message("The backup worker exited unexpectedly. See the daemon's log."))
            return json.loads(line)
        raise Unavailable(
            Message("{name} has not responded for {stall_s} s.", name=self.storage.name, stall_s=f"{self.stall_s:g}")
        )


class Archives:
    def __init__(self, storages: StorageWatch, volumes: NodeVolumes) -> None:
        self._storages, self._volumes = storages, volumes
        self._processes: dict[str, set[Process]] = {}

    def storage(self, name: str) -> Storage:
        """`name` may be the path of a directory. Raises NotFound, Unavailable, InvalidInput."""
        if name.startswith("/"):
            return Storage(name, "dir", name, ("backup",), (), False, False, {"content-dirs": "backup=."})
        found = self._storages.here(name)
        if "backup" not in found.content:
            reason = Message("Storage {name} does not allow backups.", name=name)
            raise InvalidInput(reason, fields={"storage": reason})
        return self._storages.with_secrets(found)

    def locate(self, volume: str) -> tuple[str, str]:
        """Splits a backup's volume ID or path into its storage or directory and its name. Raises InvalidInput."""
        storage, _, name = volume.partition(":")
        if volume.startswith("/"):
            storage, name = str(PurePosixPath(volume).parent), f"backup/{PurePosixPath(volume).name}"
        with contextlib.suppress(InvalidInput):
            if place_of(name).content == "backup":
                return storage, name
        raise InvalidInput(
            Message("This is not a backup."), fields={"volume": "must be like local:backup/vzdump-qemu-100-….disks"}
        )

    @contextlib.contextmanager
    def open(self, name: str, stall_s: float = STALL_S, ionice: int = 4) -> Iterator[Archive]:
        storage = self.storage(name)
        simulation = self._volumes.simulation if self._volumes.is_simulated(storage) else None
        archive = Archive(
            storage, simulation, self._processes.setdefault(name, set()), stall_s, ionice, self._volumes.freeing
        )
        try:
            yield archive
        finally:
            archive.close()

    async def look(self, storage: str, act: str, /, **given: Any) -> Any:
        """Runs one short operation."""
        with self.open(storage, LOOK_S) as archive:
            return await self._storages.while_responding(storage, lambda: archive.do(act, **given))

    async def check_responding(self, volume: str) -> None:
        await self._storages.check_responding(self.locate(volume)[0])


def _bytes_moved(pid: int) -> int:
    total = 0
    with contextlib.suppress(psutil.Error):
        for process in (leader := psutil.Process(pid), *leader.children(recursive=True)):
            with contextlib.suppress(psutil.Error):
                counted = process.io_counters()
                total += counted.read_chars + counted.write_chars
    return total
