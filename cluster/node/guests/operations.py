"""Runs operations on guests: queued, locked, and recorded so that `recovery.py` can finish or undo them.

Three mechanisms work together (docs/decisions/guests.md):

- The queue orders long operations on this node.
- The lock in the config refuses everything else on every node, and survives a crash together with the record.
- The mutex covers short steps that need no record, such as an edit or a start. Taking the lock needs it too.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import AsyncIterator, Awaitable, Callable, Collection, Iterable, Mapping
from weakref import WeakValueDictionary

from cluster.deadline import time_limit
from cluster.errors import Changed, Conflict, QuireError
from cluster.guests import snapshots, unfinished
from cluster.guests.config import GuestConfig
from cluster.guests.drives import DriveWish, Wish, owner_of
from cluster.message import Message
from cluster.node.guests.admission import Admission
from cluster.node.guests.config.files import Found, GuestFiles
from cluster.node.guests.queues import GuestQueues
from cluster.node.guests.tasks import Task, Tasks, Work
from cluster.node.guests.volumes.disks import Disks

DISK_LOCK = "disk"
MUTEX_S = 25.0  # less than an API call's timeout
BRIEF_S, POLL_S = 10.0, 0.02  # Proxmox VE waits this long for a guest's lock
LONG_LOCKS = ("backup", "migrate")  # not worth waiting for

Settle = Callable[[Task, int], Awaitable[None]]


async def wait_briefly(is_held: Callable[[], bool]) -> bool:
    """Returns whether the condition has ended in time."""
    with contextlib.suppress(TimeoutError):
        async with time_limit(BRIEF_S):
            while is_held():  # noqa: ASYNC110 - the store, the queues and the tasks have no common signal
                await asyncio.sleep(POLL_S)
    return not is_held()


class Operations:
    """`check_current` refuses a guest whose RAM is older than its disks, so that no operation saves or resumes it."""

    def __init__(
        self, files: GuestFiles, tasks: Tasks, disks: Disks, admission: Admission, check_current: Callable[[int], None]
    ) -> None:
        self._check_current = check_current
        self._files, self._disks, self.tasks, self.admission = files, disks, tasks, admission
        self._queues = GuestQueues()
        self._mutexes: WeakValueDictionary[int, asyncio.Lock] = WeakValueDictionary()
        self._mutex_owners: dict[int, object] = {}

    def find(self, guest_id: int, *, behind_copy: bool = True, despite: str = "") -> Found:
        """The guest for planning an operation, which may queue behind a short change, or behind a copy of the guest.

        Raises Conflict for any other lock."""
        found = self._files.here(guest_id)
        is_short = guest_id in self._mutex_owners and found.config.main.get("lock") in (DISK_LOCK, "cleanup")
        if is_short or (behind_copy and unfinished.get(found.config, unfinished.FOR_GUEST)):
            unfinished.end(found.config)
        snapshots.check_unlocked(found.config, despite)
        return found

    def brief_lock(self, guest_id: int) -> str:
        """The lock of an operation that may end soon; empty for any other."""
        if (lock := self._lock_of(guest_id)) in ("", *LONG_LOCKS):
            return ""
        return "" if unfinished.read(self._files.here(guest_id).config) is None else lock

    def is_busy(self, guest_id: int) -> bool:
        """Whether an operation that may end soon has locked the guest, or is about to."""
        return bool(self.brief_lock(guest_id)) or (self._queues.is_held(guest_id) and not self._lock_of(guest_id))

    def identity(self, guest_id: int) -> int | None:
        """Differs for a later guest with the same ID. None unless the guest is on this node."""
        return self._disks.ownership.store.tree.guests[guest_id].inode if self._files.is_here(guest_id) else None

    def _lock_of(self, guest_id: int) -> str:
        return self._files.settings(guest_id).get("lock", "") if self._files.is_here(guest_id) else ""

    def sources(self, wishes: Iterable[DriveWish], but: int | None = None) -> set[int]:
        """The guests whose disks are imported. Raises Conflict for one that cannot be locked."""
        volumes = [each.source for each in wishes if each.wish is Wish.COPY and owner_of(each.source)]
        references = (each for volume in volumes for each in self._disks.ownership.references(volume))
        found = set()
        for guest_id in {each.guest_id for each in references if not (each.trash or each.as_base)} - {but}:
            if self._files.is_here(guest_id):
                found.add(self.find(guest_id).guest_id)
            elif self._files.settings(guest_id).get("template") != "1":
                raise Conflict(
                    Message(
                        "The disk belongs to guest {guest_id} on node {node}. Import it on that node.",
                        guest_id=guest_id,
                        node=self._files.ids()[guest_id][0],
                    )
                )
        return found

    def start(
        self,
        type_: str,
        guest_id: int,
        user: str,
        work: Work,
        *,
        also: Collection[int] = (),
        reads: Collection[int] = (),
        subject: str = "",
    ) -> str:
        """Queue `work` on the guest, on those that it `also` locks, and on those that it `reads`. Returns the UPID."""
        identity = self.identity(guest_id)

        async def queued(task: Task) -> None:
            async with self.turn(task, guest_id, *also, reads=reads):
                async with self.mutex(guest_id):
                    pass  # a short change that was running has ended
                if identity is not None and self.identity(guest_id) not in (None, identity):
                    raise Changed(Message("detected modified configuration - file changed by other user? Try again."))
                await work(task)

        return self.tasks.start(type_, subject or str(guest_id), user, queued, guest_id)

    def turn(
        self, task: Task, *guest_ids: int, reads: Collection[int] = ()
    ) -> contextlib.AbstractAsyncContextManager[None]:
        """For work that has its own task. Any number of operations may read a template at once."""
        for guest_id in *guest_ids, *reads:
            self._check_current(guest_id)
        templates = set(filter(self._is_template, reads))
        return self._queues.turn(task.log, {*guest_ids, *(set(reads) - templates)}, templates)

    @contextlib.asynccontextmanager
    async def mutex(self, guest_id: int) -> AsyncIterator[None]:
        """Reentrant. Raises Conflict after `MUTEX_S`."""
        if self._mutex_owners.get(guest_id) is asyncio.current_task():
            yield
            return
        mutex = self._mutexes.setdefault(guest_id, asyncio.Lock())
        try:
            async with time_limit(MUTEX_S):
                await mutex.acquire()
        except TimeoutError:
            snapshots.check_unlocked(self._files.here(guest_id).config)
            raise Conflict(
                Message("Guest {guest_id} is busy with another change. Try again.", guest_id=guest_id)
            ) from None
        self._mutex_owners[guest_id] = asyncio.current_task()
        try:
            yield
        finally:
            del self._mutex_owners[guest_id]
            mutex.release()

    async def lock(
        self,
        task: Task,
        guest_id: int,
        name: str,
        images: Iterable[str] = (),
        *,
        snapshot: str = "",
        record: Mapping[str, str] | None = None,
        digest: str = "",
        despite: Collection[str] = (),
        prepare: Callable[[GuestConfig], object] | None = None,
    ) -> GuestConfig:
        """Lock the guest and record the operation in one change. Returns the locked config.

        `images` are deleted afterwards, unless the config then refers to them. `prepare` checks or edits the config in
        the same change. Raises Conflict for a lock that is not in `despite`, and Changed for another `digest`."""
        images = list(images)

        def begin(config: GuestConfig) -> GuestConfig:
            snapshots.check_unlocked(config, *despite)
            is_skipped = unfinished.IDLE_LOCK in despite and unfinished.has_idle_lock(config)
            note = {**(record or {}), unfinished.SKIPPED: config.main["lock"] if is_skipped else ""}
            if prepare is not None:
                prepare(config)
            unfinished.begin(config, name, images, task.upid, snapshot)
            config.special[unfinished.SECTION] |= {key: value for key, value in note.items() if value}
            return config.copy()

        async with self.mutex(guest_id):
            return await self._files.change(guest_id, begin, task.user, digest)

    @contextlib.asynccontextmanager
    async def locked(
        self,
        task: Task,
        guest_id: int,
        name: str = DISK_LOCK,
        images: Iterable[str] = (),
        *,
        snapshot: str = "",
        record: Mapping[str, str] | None = None,
        digest: str = "",
        prepare: Callable[[GuestConfig], object] | None = None,
        settle: Settle | None = None,
        despite: Collection[str] = (),
    ) -> AsyncIterator[GuestConfig]:
        """Like `lock`, and settles the guest afterwards in the same way as after a crash."""
        settle = settle or self.settle
        with self.tasks.expect(guest_id):
            config = await self.lock(
                task,
                guest_id,
                name,
                images,
                snapshot=snapshot,
                record=record,
                digest=digest,
                despite=despite,
                prepare=prepare,
            )
            try:
                yield config
            except BaseException:
                try:
                    await settle(task, guest_id)
                except QuireError as error:  # the first error is the one to report
                    task.warn(f"The guest stays locked until the cleanup succeeds. {error.message}")
                raise
            await settle(task, guest_id)

    @contextlib.asynccontextmanager
    async def reading(self, task: Task, reader_id: int, source_ids: Iterable[int]) -> AsyncIterator[None]:
        """Lock the guests whose disks are copied to `reader_id`. A template never runs, so its turn is enough."""
        record = {unfinished.FOR_GUEST: str(reader_id)}
        async with contextlib.AsyncExitStack() as locks:
            for each in sorted(source_ids):
                if self._is_template(each):
                    snapshots.check_unlocked(self._files.here(each).config)
                else:
                    await locks.enter_async_context(self.locked(task, each, record=record))
            yield

    async def settle(self, task: Task, guest_id: int) -> None:
        """Delete the recorded volumes that the config does not use, and unlock the guest."""
        if images := await self._files.change(guest_id, unfinished.close, task.user):
            await self._disks.free(guest_id, images, task.log)
        await self._files.change(guest_id, unfinished.end, task.user)

    def _is_template(self, guest_id: int) -> bool:
        return self._files.is_here(guest_id) and self._files.settings(guest_id).get("template") == "1"
