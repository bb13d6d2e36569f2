"""One moment of all disks of a running guest: a machine's is held by its hypervisor, a container stands still for it.

What is held is noted in a file first, so that the daemon after a killed one lets the guest go.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping
from pathlib import Path
from typing import TypeVar

from cluster.deadline import time_limit
from cluster.errors import Changed, NotFound, QuireError, TaskFailed
from cluster.guests.agent import may_freeze
from cluster.hypervisor.backups import Export
from cluster.hypervisor.base import Hypervisor, Run, has_disks_open
from cluster.hypervisor.containers.base import ContainerHost
from cluster.message import Message
from cluster.node.containers.volumes import images_of
from cluster.node.guests.disks import Disks
from cluster.node.guests.files import Found, Store
from cluster.node.storage.volumes import LOOK_S
from cluster.replication import records
from cluster.storage.replicas import process

T = TypeVar("T")
OWNER = "quire-copy"  # of libvirt's job and of bitmaps; backups have their own
STILL_S = 90.0  # less than a line may be silent

log = logging.getLogger(__name__)


class Snapshots:
    def __init__(
        self, store: Store, hypervisor: Hypervisor, containers: ContainerHost, disks: Disks, folder: Path
    ) -> None:
        self._store, self._hypervisor, self._containers, self._disks = store, hypervisor, containers, disks
        self._folder, self._left = folder, set[Path]()

    # --- machines ---------------------------------------------------------------------------------------------------

    async def open_disks(self, guest_id: int, paths: Mapping[str, str], generation: str) -> dict[str, bool]:
        """Those of these keys that its running machine writes, and whether it knows what since that generation."""
        if not paths or (await self._hypervisor.abilities()).problem:
            return {}
        if not await has_disks_open(self._hypervisor, guest_id):
            return {}
        blocks = [each.get("inserted", {}) for each in await self._hypervisor.monitor(guest_id, "query-block")]
        marked = {
            block["file"] for block in blocks for bitmap in block.get("dirty-bitmaps", ())
            if bitmap.get("name") == f"{OWNER}/{generation}" and bitmap["recording"]
        }  # fmt: skip
        return {key: path in marked for key, path in paths.items()}

    @contextlib.asynccontextmanager
    async def of_machine(
        self, found: Found, paths: Mapping[str, str], base: str, generation: str, say: Callable[[str], None]
    ) -> AsyncIterator[tuple[dict[str, Export], str]]:
        """→ its disks by key, and the folder of what it overwrites meanwhile. Raises Changed when it has ended."""
        guest_id, backups, tree = found.guest_id, self._hypervisor.backups, self._store.tree
        held = (records.copy_on(tree, job.target, guest_id) for job in records.jobs_of(tree, guest_id))
        counting = {copy.generation for copy in held if copy}
        buffer = str(Path(next(iter(paths.values()))).parents[1] / "copy-buffers" / str(guest_id))
        try:
            async with self._noted(f"{guest_id}.machine", buffer):
                await backups.forget(guest_id, lambda mark: mark not in counting, OWNER)
                await process.ask("make_buffer", timeout_s=LOOK_S, folder=buffer)
                freezes = may_freeze(found.config.main)
                async with backups.frozen(guest_id, say) if freezes else contextlib.nullcontext():
                    exports = await _whole(backups.begin(guest_id, paths, buffer, generation, [base], OWNER))
                yield exports, buffer
        except QuireError:
            if guest_id not in await self._hypervisor.running():
                raise Changed("The machine has ended meanwhile.") from None
            raise

    # --- containers -------------------------------------------------------------------------------------------------

    async def flush(self, found: Found) -> bool:
        """What a container has written is in its images. → whether it runs."""
        is_running = await self._run_of(found.guest_id) is not None
        if is_running:
            await self._containers.flush(found.guest_id, await self._disks.paths(images_of(found.config.main)))
        return is_running

    @contextlib.asynccontextmanager
    async def of_container(
        self, found: Found, say: Callable[[str], None]
    ) -> AsyncIterator[Callable[[str], Awaitable[None]]]:
        """→ what makes it stand still, and lets it go on when it is called again."""
        guest_id, since_s = found.guest_id, 0.0
        async with contextlib.AsyncExitStack() as still:
            limit = time_limit(None)

            async def serve(_asked: str) -> None:
                nonlocal since_s
                if since_s:
                    has_stood = await self._run_of(guest_id) is Run.PAUSED
                    limit.reschedule(None)
                    await still.aclose()
                    say(f"The container stood still for {time.monotonic() - since_s:.2f} s.")
                    if not has_stood:
                        raise Changed("The container was resumed or stopped meanwhile.")
                    return
                await self.flush(found)  # most of it, while it still runs
                since_s = time.monotonic()
                limit.reschedule(asyncio.get_running_loop().time() + STILL_S)
                if await self._run_of(guest_id) is Run.RUNNING:
                    await still.enter_async_context(self._noted(f"{guest_id}.container"))
                    await _whole(self._containers.pause(guest_id))
                await self.flush(found)

            try:
                async with limit:
                    yield serve
            except TimeoutError:
                raise TaskFailed(
                    Message(
                        "The container would be frozen for more than {still_s} s. Move its volumes to XFS or Btrfs.",
                        still_s=f"{STILL_S:g}",
                    )
                ) from None

    async def _run_of(self, guest_id: int) -> Run | None:
        has_none = (await self._containers.abilities()).problem
        return None if has_none else (await self._containers.running()).get(guest_id)

    # --- letting go -------------------------------------------------------------------------------------------------

    def find_left(self) -> None:
        """By the daemon before this one."""
        self._left = {*self._folder.glob("*.machine"), *self._folder.glob("*.container")}

    async def release_left(self, is_held: Callable[[int], bool]) -> None:
        for note in sorted(self._left):
            if not is_held(int(note.stem)):
                await self._release(note)

    @contextlib.asynccontextmanager
    async def _noted(self, name: str, text: str = "") -> AsyncIterator[None]:
        note = self._folder / name
        if note in self._left:
            await self._release(note)
        self._folder.mkdir(mode=0o700, exist_ok=True)
        note.write_text(text)
        try:
            yield
        finally:
            await _whole(self._release(note))

    async def _release(self, note: Path) -> None:
        """What fails is tried again with every look."""
        guest_id = int(note.stem)
        self._left.add(note)
        try:
            if note.suffix == ".machine":
                with contextlib.suppress(NotFound):
                    await self._hypervisor.backups.end(guest_id, OWNER)
                if buffer := await asyncio.to_thread(note.read_text):
                    await process.ask("remove_buffer", timeout_s=LOOK_S, folder=buffer)
            elif await self._run_of(guest_id) is not None:
                await self._containers.resume(guest_id)
        except QuireError as error:
            log.warning("Guest %d is still held for a copy: %s", guest_id, error.message)
            return
        self._left.discard(note)
        await asyncio.to_thread(note.unlink, missing_ok=True)


async def _whole(work: Awaitable[T]) -> T:
    """A call that is under way is waited for, also by who is cancelled: else it could come after its undoing."""
    task = asyncio.ensure_future(work)
    try:
        return await asyncio.shield(task)
    finally:
        await asyncio.wait([task])
