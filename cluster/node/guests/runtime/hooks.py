"""Runs a guest's hook script, as root, with the guest's ID and the phase. Only a failing `pre-start` aborts."""

from __future__ import annotations

import asyncio
import contextlib
import logging
import os
import tempfile
from collections.abc import AsyncIterator, Awaitable, Callable, Container, Iterator
from pathlib import Path
from weakref import WeakValueDictionary

from cluster.errors import InvalidInput, QuireError, TaskFailed
from cluster.node.guests.config.files import GuestFiles
from cluster.node.guests.tasks import Account, Task
from cluster.node.guests.volumes.disks import Disks
from cluster.process import aio
from cluster.process.base import TimedOut

SCRIPT_S, POLL_S = 600.0, 2.0
OUTPUT_BYTES_MAX = 64 << 10

log = logging.getLogger(__name__)


class Hooks:
    """For one kind of guest. A file in `folder` marks each guest whose `post-stop` is due, also across a restart of
    the daemon."""

    def __init__(
        self, files: GuestFiles, disks: Disks, folder: Path, running: Callable[[], Awaitable[Container[int]]]
    ) -> None:
        self._files, self._disks, self._folder, self._running = files, disks, folder, running
        self._due = {int(each.name): each.read_text() for each in folder.glob("[0-9]*")}
        self._in_task: list[int] = []
        self._migrated: set[int] = set()
        self._locks: WeakValueDictionary[int, asyncio.Lock] = WeakValueDictionary()
        self._marked = asyncio.Event()

    @contextlib.asynccontextmanager
    async def starting(self, task: Task, guest_id: int) -> AsyncIterator[None]:
        """After a failed start, the watch runs `post-stop`, so that the script can undo its `pre-start`."""
        with self._held(guest_id):
            await self.before_start(task, guest_id)
            yield
            await self._notify(task, guest_id, "post-start")

    @contextlib.asynccontextmanager
    async def stopping(self, task: Task, guest_id: int) -> AsyncIterator[None]:
        with self._held(guest_id):
            if self._script(guest_id) and guest_id in await self._running():
                self._mark(guest_id)
                await self._notify(task, guest_id, "pre-stop")
            yield
            await self._after_stop(task, guest_id)

    async def before_start(self, task: Task, guest_id: int) -> None:
        """Raises TaskFailed."""
        await self._after_stop(task, guest_id)
        if script := self._script(guest_id):
            if failure := await self._run(task, script, guest_id, "pre-start"):
                raise TaskFailed(failure)
            self._mark(guest_id)

    def after_migration(self, guest_id: int) -> None:
        """The watch runs `post-start`. The source would count the script's time as downtime, and not wait for long."""
        if guest_id in self._due:
            self._migrated.add(guest_id)

    async def watch(self) -> None:
        """For guests that stop by themselves or have migrated. Never returns."""
        while True:
            self._marked.clear()
            if not self._due:
                await self._marked.wait()
            await asyncio.sleep(POLL_S)
            with contextlib.suppress(QuireError):  # the node's status reports a hypervisor that does not respond
                await self.poll()

    async def poll(self) -> None:
        running = await self._running()
        for guest_id in [each for each in self._due if each not in running or each in self._migrated]:
            if self._files.ids() and guest_id not in self._in_task and not self._files.is_migrating(guest_id):
                account = Account("")
                await (self._after_arrival if guest_id in running else self._after_stop)(account, guest_id)
                for line in account.lines:
                    log.info("Hook script of guest %d: %s", guest_id, line)

    async def _after_arrival(self, task: Task, guest_id: int) -> None:
        async with self._locks.setdefault(guest_id, asyncio.Lock()):
            if guest_id in self._migrated:
                self._migrated.remove(guest_id)
                await self._notify(task, guest_id, "post-start")

    async def _after_stop(self, task: Task, guest_id: int) -> None:
        async with self._locks.setdefault(guest_id, asyncio.Lock()):
            if guest_id in self._due and guest_id not in await self._running():
                self._migrated.discard(guest_id)
                await self._notify(task, guest_id, "post-stop", self._due.pop(guest_id))
                (self._folder / str(guest_id)).unlink(missing_ok=True)

    def _script(self, guest_id: int) -> str:
        return self._files.settings(guest_id).get("hookscript", "") if self._files.kind(guest_id) else ""

    def _mark(self, guest_id: int) -> None:
        self._due[guest_id] = self._script(guest_id)
        self._folder.mkdir(mode=0o700, parents=True, exist_ok=True)
        (self._folder / str(guest_id)).write_text(self._due[guest_id])
        self._marked.set()

    @contextlib.contextmanager
    def _held(self, guest_id: int) -> Iterator[None]:
        self._in_task.append(guest_id)
        try:
            yield
        finally:
            self._in_task.remove(guest_id)

    async def _notify(self, task: Task, guest_id: int, phase: str, script: str = "") -> None:
        if (script := script or self._script(guest_id)) and (failure := await self._run(task, script, guest_id, phase)):
            task.warn(failure)

    async def _run(self, task: Task, script: str, guest_id: int, phase: str) -> str:
        """Returns the error, or an empty string."""
        try:
            if not script.partition(":")[2].startswith("snippets/"):
                raise InvalidInput("it is not a snippet")
            status = await _execute(task, (await self._disks.source(script)).path, str(guest_id), phase)
            reason = f"exit status {status}" if status else ""
        except QuireError as error:
            reason = error.message
        return reason and f"hookscript error for {guest_id} on {phase}: {script}: {reason}"


async def _execute(task: Task, *command: str) -> int:
    """env opens the script, so a hanging storage cannot block the daemon. The output goes to a file, which a process
    that the script leaves running may keep open."""
    with tempfile.TemporaryFile() as output:
        environment = {name: value for name, value in os.environ.items() if name != "NOTIFY_SOCKET"}
        try:
            result = await aio.run(
                "env",
                *command,
                timeout_s=SCRIPT_S,
                environment=environment,
                stdout=output,
                stderr=output,
                cwd="/",
                umask=-1,  # inherited
            )
            return result.status
        except TimedOut:
            raise TimedOut(f"it did not finish within {SCRIPT_S:g} s") from None
        finally:
            for line in os.pread(output.fileno(), OUTPUT_BYTES_MAX, 0).decode(errors="replace").splitlines():
                task.log(line)
