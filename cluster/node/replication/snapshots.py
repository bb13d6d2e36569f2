"""Consistent snapshots of a running guest's disks: the hypervisor provides a VM's, and a container is frozen.

Each is noted in a file first, so that the guest is released after a daemon crash.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping
from pathlib import Path

from cluster.deadline import time_limit
from cluster.errors import Changed, NotFound, QuireError, TaskFailed, Unavailable
from cluster.guests.keys import Kind
from cluster.hypervisor.backups import Export
from cluster.hypervisor.base import Hypervisor, Run, has_disks_open, has_stopped
from cluster.hypervisor.containers.base import ContainerHost
from cluster.message import Message
from cluster.node.containers.volumes import images_of
from cluster.node.guests.config.files import Found, Store
from cluster.node.guests.volumes.disks import Disks
from cluster.node.guests.volumes.quiescing import quiesced
from cluster.node.storage.volumes import LOOK_S
from cluster.process.pool import SILENT
from cluster.replication import records
from cluster.shielding import shielded
from cluster.storage.replicas import process

OWNER = "quire-copy"  # of libvirt's job and of bitmaps; backups have their own
FREEZE_S = 90.0  # shorter than the idle timeout of the connection

log = logging.getLogger(__name__)


class Snapshots:
    def __init__(
        self, store: Store, hypervisor: Hypervisor, containers: ContainerHost, disks: Disks, folder: Path
    ) -> None:
        self._store, self._hypervisor, self._containers, self._disks = store, hypervisor, containers, disks
        self._folder, self._leftovers = folder, set[Path]()

    async def open_disks(self, guest_id: int, paths: Mapping[str, str], generation: str) -> dict[str, bool]:
        """The keys of the disks that the running VM writes, and whether each has a dirty bitmap for `generation`."""
        if not paths or (await self._hypervisor.abilities()).problem:
            return {}
        if not await has_disks_open(self._hypervisor, guest_id):
            return {}
        blocks = [each.get("inserted", {}) for each in await self._hypervisor.monitor(guest_id, "query-block")]
        marked = {
            block["file"]
            for block in blocks
            for bitmap in block.get("dirty-bitmaps", ())
            if bitmap.get("name") == f"{OWNER}/{generation}" and bitmap["recording"]
        }
        return {key: path in marked for key, path in paths.items()}

    @contextlib.asynccontextmanager
    async def of_machine(
        self, found: Found, paths: Mapping[str, str], base: str, generation: str, log_line: Callable[[str], None]
    ) -> AsyncIterator[tuple[dict[str, Export], str]]:
        """Yields the exports by key, and the directory for overwritten blocks. Raises Changed if the VM stops."""
        guest_id, backups, tree = found.guest_id, self._hypervisor.backups, self._store.tree
        current = records.generations_of(tree, guest_id)
        buffer = str(Path(next(iter(paths.values()))).parents[1] / "copy-buffers" / str(guest_id))
        try:
            async with self._noted(f"{guest_id}.machine", buffer):
                await backups.forget(guest_id, lambda mark: mark not in current, OWNER)
                await process.ask("make_buffer", timeout_s=LOOK_S, folder=buffer)
                async with quiesced(self._hypervisor, guest_id, found.config.main, log_line):
                    exports = await shielded(backups.begin(guest_id, paths, buffer, generation, [base], OWNER))
                yield exports, buffer
        except QuireError:
            if await has_stopped(self._hypervisor, guest_id):
                raise Changed("The VM stopped during the run.") from None
            raise

    @contextlib.asynccontextmanager
    async def held(self, found: Found, log_line: Callable[[str], None]) -> AsyncIterator[None]:
        """Freezes a running guest while its storage snapshots all volumes at once."""
        if found.kind is Kind.CONTAINER and await self._run_of(found.guest_id) is Run.RUNNING:
            async with self._noted(f"{found.guest_id}.container"):
                await shielded(self._containers.pause(found.guest_id))
                try:
                    async with time_limit(FREEZE_S):
                        yield
                except TimeoutError:
                    raise Unavailable(SILENT) from None
        elif found.kind is Kind.MACHINE and not (await self._hypervisor.abilities()).problem:
            async with quiesced(self._hypervisor, found.guest_id, found.config.main, log_line):
                yield
        else:
            yield

    async def flush(self, found: Found) -> bool:
        """Flushes a container's writes to its images. Returns whether it is running."""
        is_running = await self._run_of(found.guest_id) is not None
        if is_running:
            await self._containers.flush(found.guest_id, await self._disks.paths(images_of(found.config.main)))
        return is_running

    @contextlib.asynccontextmanager
    async def of_container(
        self, found: Found, log_line: Callable[[str], None]
    ) -> AsyncIterator[Callable[[str], Awaitable[None]]]:
        """Yields a function that freezes the container on the first call and resumes it on the second."""
        guest_id, since_s = found.guest_id, 0.0
        async with contextlib.AsyncExitStack() as still:
            limit = time_limit(None)

            async def serve(_request: str) -> None:
                nonlocal since_s
                if since_s:
                    has_stood = await self._run_of(guest_id) is Run.PAUSED
                    limit.reschedule(None)
                    await still.aclose()
                    log_line(f"The container was frozen for {time.monotonic() - since_s:.2f} s.")
                    if not has_stood:
                        raise Changed("The container was resumed or stopped during the run.")
                    return
                await self.flush(found)  # most of it, while it still runs
                since_s = time.monotonic()
                limit.reschedule(asyncio.get_running_loop().time() + FREEZE_S)
                if await self._run_of(guest_id) is Run.RUNNING:
                    await still.enter_async_context(self._noted(f"{guest_id}.container"))
                    await shielded(self._containers.pause(guest_id))
                await self.flush(found)

            try:
                async with limit:
                    yield serve
            except TimeoutError:
                raise TaskFailed(
                    Message(
                        "The container would be frozen for more than {still_s} s. Move its volumes to XFS or Btrfs.",
                        still_s=f"{FREEZE_S:g}",
                    )
                ) from None

    async def _run_of(self, guest_id: int) -> Run | None:
        has_none = (await self._containers.abilities()).problem
        return None if has_none else (await self._containers.running()).get(guest_id)

    def find_left(self) -> None:
        """Finds the notes of the previous daemon."""
        self._leftovers = {*self._folder.glob("*.machine"), *self._folder.glob("*.container")}

    async def release_left(self, is_held: Callable[[int], bool]) -> None:
        for note in sorted(self._leftovers):
            if not is_held(int(note.stem)):
                await self._release(note)

    @contextlib.asynccontextmanager
    async def _noted(self, name: str, text: str = "") -> AsyncIterator[None]:
        note = self._folder / name
        if note in self._leftovers:
            await self._release(note)
        self._folder.mkdir(mode=0o700, exist_ok=True)
        note.write_text(text)
        try:
            yield
        finally:
            await shielded(self._release(note))

    async def _release(self, note: Path) -> None:
        """A failure is retried in each round."""
        guest_id = int(note.stem)
        self._leftovers.add(note)
        try:
            if note.suffix == ".machine":
                with contextlib.suppress(NotFound):
                    await self._hypervisor.backups.end(guest_id, OWNER)
                if buffer := await asyncio.to_thread(note.read_text):
                    await process.ask("remove_buffer", timeout_s=LOOK_S, folder=buffer)
            elif await self._run_of(guest_id) is not None:
                await self._containers.resume(guest_id)
        except QuireError as error:
            log.warning("Cannot release guest %d after replication: %s", guest_id, error.message)
            return
        self._leftovers.discard(note)
        await asyncio.to_thread(note.unlink, missing_ok=True)
