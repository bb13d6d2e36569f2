"""The daemon's door to the backups on a storage: the acts of `cluster/backup/archives/directory.py`, in a process
apart.

Work may take as long as bytes move. Where none has moved for `stall_s` the process is killed, and left behind if it
hangs in the kernel.
"""

from __future__ import annotations

import asyncio
import contextlib
import json
import os
import signal
import sys
import time
from collections.abc import Callable, Iterator, Mapping
from dataclasses import asdict
from pathlib import PurePosixPath
from typing import Any

import psutil

from cluster.control.failures import from_wire
from cluster.deadline import within
from cluster.errors import Busy, InvalidInput, Unavailable
from cluster.message import Message
from cluster.node.storage.volumes import NodeVolumes
from cluster.node.storage.watch import StorageWatch
from cluster.storage.definition import Storage
from cluster.storage.names import place_of
from cluster.storage.subprocesses import LINE_BYTES_MAX
from cluster.storage.worker_calls import ROOT

STALL_S, LOOK_S, LOOK_EVERY_S = 300.0, 12.0, 2.0
PROCESSES_MAX = 16  # of one storage
IDLE = 8  # of ionice
_COMMAND = (sys.executable, "-S", "-P", "-m", "cluster.backup.archives.worker")
Process = asyncio.subprocess.Process


class Archive:
    """One storage, for one piece of work."""

    def __init__(self, storage: Storage, pretended: Any, known: set[Process], stall_s: float, ionice: int) -> None:
        self.storage, self._pretended, self._known = storage, pretended, known
        self.stall_s, self._ionice = stall_s, ionice
        self._process: Process | None = None

    def volid(self, name: str) -> str:
        """Of a folder that is no storage, the path."""
        is_folder = self.storage.name.startswith("/")
        return f"{self.storage.path}/{place_of(name).file}" if is_folder else f"{self.storage.name}:{name}"

    async def do(
        self, act: str, progress: Callable[[float], None] | None = None, filled: Mapping[str, str] | None = None, /,
        **given: Any,
    ) -> Any:  # fmt: skip
        """`filled`: by folder, what is said when it runs out of room. Raises what the act does, Unavailable, Busy."""
        if self._pretended is not None:
            return getattr(self._pretended, act)(**given)
        asked = {"storage": asdict(self.storage), "act": act, "given": given, "filled": filled or {}}
        try:
            process = self._process = self._process or await self._start()
            assert process.stdin is not None
            process.stdin.write(json.dumps(asked).encode() + b"\n")
            while "progress" in (told := await self._next(process)):
                if progress is not None:
                    progress(told["progress"])
            if "error" in told:
                raise from_wire(told["error"])
        except BaseException:
            self.close()
            raise
        return told["answer"]

    def close(self) -> None:
        process, self._process = self._process, None
        if process is not None:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)

    async def _start(self) -> Process:
        self._known -= {each for each in self._known if each.returncode is not None}
        if len(self._known) >= PROCESSES_MAX:
            raise Busy(f"Too much work waits for {self.storage.name}. Does it answer?")
        environment = {"PATH": os.environ.get("PATH", os.defpath), "PYTHONPATH": str(ROOT), "LC_ALL": "C.UTF-8"}
        process = await asyncio.create_subprocess_exec(
            *_COMMAND, env=environment, stdin=asyncio.subprocess.PIPE, stdout=asyncio.subprocess.PIPE, cwd="/",
            start_new_session=True, umask=0o077, limit=LINE_BYTES_MAX,
        )  # fmt: skip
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
                line = await within(process.stdout.readline(), LOOK_EVERY_S)
            except TimeoutError:
                if (now := await asyncio.to_thread(_bytes_moved, process.pid)) != moved:
                    moved, moved_s = now, time.monotonic()
                continue
            if not line:
                raise Unavailable("The work on the backup was cut off. The daemon's log may say why.")
            return json.loads(line)
        raise Unavailable(
            Message("{name} has not responded for {stall_s} s.", name=self.storage.name, stall_s=f"{self.stall_s:g}")
        )


class Archives:
    def __init__(self, storages: StorageWatch, volumes: NodeVolumes) -> None:
        self._storages, self._volumes = storages, volumes
        self._processes: dict[str, set[Process]] = {}

    def storage(self, name: str) -> Storage:
        """`name` may be the path of a folder. Raises NotFound, Unavailable, InvalidInput."""
        if name.startswith("/"):
            return Storage(name, "dir", name, ("backup",), (), False, False, {"content-dirs": "backup=."})
        found = self._storages.here(name)
        if "backup" not in found.content:
            reason = Message("Storage {name} does not allow backups.", name=name)
            raise InvalidInput(reason, fields={"storage": reason})
        return self._volumes.with_secrets(found)

    def locate(self, volume: str) -> tuple[str, str]:
        """A backup's id or path → its storage or folder, and its name there. Raises InvalidInput."""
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
        """Raises what `storage` does."""
        storage, pretended = self.storage(name), None
        if volumes := self._volumes.pretended(storage):
            from cluster.backup.archives.simulated import PretendedArchives

            pretended = PretendedArchives(volumes)
        archive = Archive(storage, pretended, self._processes.setdefault(name, set()), stall_s, ionice)
        try:
            yield archive
        finally:
            archive.close()

    async def look(self, storage: str, act: str, /, **given: Any) -> Any:
        """One short act."""
        with self.open(storage, LOOK_S) as archive:
            return await archive.do(act, **given)


def _bytes_moved(pid: int) -> int:
    total = 0
    with contextlib.suppress(psutil.Error):
        for process in (leader := psutil.Process(pid), *leader.children(recursive=True)):
            with contextlib.suppress(psutil.Error):
                counted = process.io_counters()
                total += counted.read_chars + counted.write_chars
    return total
