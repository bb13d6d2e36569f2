"""Create, clone and delete VMs, and convert them to templates.

The locked config is written before the task starts. If a step fails, the earlier ones are rolled back; after a crash,
`recovery.py` does that.
"""

from __future__ import annotations

import contextlib
import logging
import os
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Mapping
from dataclasses import dataclass, replace
from functools import partial

from cluster.errors import Conflict, Forbidden, InvalidInput, QuireError, TaskFailed, wrong_field
from cluster.guests import creation, schema, snapshots, unfinished
from cluster.guests.config import GuestConfig, Values
from cluster.guests.drives import DriveWish, Wish, is_address, is_base, read_wish
from cluster.guests.firmware import STATE_DISKS
from cluster.guests.identifiers import Identifiers
from cluster.guests.keys import Kind, is_drive, is_mount
from cluster.guests.machine import MEMORY_MIB
from cluster.guests.ownership import record_of
from cluster.guests.properties import parse_properties
from cluster.guests.restrictions import Origin
from cluster.guests.vm_disks import disks_of
from cluster.message import Message
from cluster.node.guests.admission import Proposal, storages_of
from cluster.node.guests.config.files import GuestFiles
from cluster.node.guests.lifecycle import cloning
from cluster.node.guests.lifecycle.base_images import LOCK, BaseImages, template_volumes
from cluster.node.guests.lifecycle.deleted import DeletedGuests
from cluster.node.guests.operations import Operations
from cluster.node.guests.runtime.capacity import Room
from cluster.node.guests.runtime.cloud_init import kept
from cluster.node.guests.runtime.power import PowerControl
from cluster.node.guests.tasks import Task
from cluster.node.guests.volumes.disks import Disks
from cluster.node.guests.volumes.images import Images
from cluster.node.guests.volumes.live_copies import LiveCopies
from cluster.node.guests.volumes.ownership import settings_of
from cluster.storage import progress
from cluster.store_files.guest_lifecycle import Change

TRIES = 50  # while other nodes take the free IDs
Activate = Callable[[Task, int], Awaitable[None]]  # puts the finished VM into service, which includes starting it

log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class OtherNode:
    """A clone's target node, and the storages that it shares with this one."""

    name: str
    shared: frozenset[str]
    check_access: Callable[[Iterable[str]], Awaitable[None]]  # to volumes: a storage may be marked as shared by mistake

    def check_shares(self, storages: set[str]) -> None:
        if local := storages - self.shared:
            reason = not_shared(self.name, local)
            raise InvalidInput(reason, fields={"target": reason})


def not_shared(node: str, storages: Iterable[str]) -> str:
    names = ", ".join(sorted(storages))
    return Message(
        "Node {node} does not share the storage {storage}. Select a shared storage.", node=node, storage=names
    )


@dataclass(frozen=True, slots=True)
class Claim:
    """The ID of a new guest, and the change that reserved it."""

    guest_id: int
    change: Change


class Provisioning:
    def __init__(
        self,
        files: GuestFiles,
        operations: Operations,
        machines: PowerControl,
        disks: Disks,
        ids: Identifiers,
        deleted: DeletedGuests,
        live_copies: LiveCopies,
        room: Room,
        images: Images,
        now_s: Callable[[], float] = time.time,
        random: Callable[[int], bytes] = os.urandom,
    ) -> None:
        self._files, self._operations, self._machines, self._disks, self._ids = files, operations, machines, disks, ids
        self._deleted, self._now_s, self._random = deleted, now_s, random
        self._room, self._images, self._live_copies = room, images, live_copies
        self._bases = BaseImages(files, operations, disks)

    async def create(
        self,
        given: Mapping[str, str],
        user: str,
        guest_id: int | None = None,
        start: bool = False,
        limit_kib_s: int | None = None,
        pool: str = "",
        activate: Activate | None = None,
    ) -> tuple[str, int]:
        """Returns the UPID and the guest ID. Raises InvalidInput, and Conflict if the ID is in use."""
        values = kept(creation.checked(Kind.MACHINE, given, None, self._files.cpu_models(), self._files.tag_style()))
        wishes = [read_wish(key, value) for key, value in values.items() if is_drive(key)]
        proposal = Proposal(
            user,
            guest_id,
            None,
            GuestConfig(Kind.MACHINE, self._completed(values)),
            requested=values,
            storages=storages_of(wishes),
            downloads={self._images.storage(each) for each in wishes if is_address(each.source)},
            pool=pool,
            start=start,
        )
        self._operations.admission.admit(proposal)
        await self._machines.devices.resolver.check_settings(values)
        self._disks.check_formats(wishes)
        self._room.check_disks(wishes)
        if start:
            self._check_memory(values)
        sources = self._operations.sources(wishes)
        claim = await self.reserve(proposal, "create")
        guest_id = claim.guest_id

        async def work(task: Task) -> None:
            for warning in schema.warnings(Kind.MACHINE, values):
                task.warn(warning)
            async with self.building(task, claim), self._operations.reading(task, guest_id, sources):
                await self._live_copies.check_importable(wishes, sources)
                planned = await self.plan_disks(task, guest_id, wishes)
                self._disks.ownership.check_attachable(guest_id, values)  # it may have waited
                made = await self._make_disks(task, guest_id, wishes, planned, limit_kib_s)
            await self._finish(task, guest_id, made)
            await self._bases.convert_new(task, guest_id, planned)
            if activate:
                await activate(task, guest_id)
            elif start:
                await self._machines.power_on(task, guest_id)

        return self._operations.start("qmcreate", guest_id, user, work, reads=sources), guest_id

    def _check_memory(self, values: Values) -> None:
        if "hugepages" not in values:
            memory = parse_properties(values.get("memory", ""), "current")
            self._room.check_memory(int(memory.get("current", MEMORY_MIB)))

    def _admit_custom(
        self, custom: cloning.Customization, source_id: int, user: str, guest_id: int | None, pool: str
    ) -> Values:
        """The normalized settings. They require the same permissions as those of any new VM."""
        if drives := sorted(key for key in custom.values if is_drive(key) or key.startswith(("unused", "cdrom"))):
            raise wrong_field(drives[0], "cannot be changed while cloning")
        given = {key: value for key, value in custom.values.items() if value}
        values = creation.checked(Kind.MACHINE, given, None, self._files.cpu_models(), self._files.tag_style())
        values = kept(values, self._files.find(source_id).config.main)
        config = GuestConfig(Kind.MACHINE, self._completed(values))
        tags = self._files.find(source_id).config.main.get("tags", "") if "tags" in custom.values else ""
        self._operations.admission.admit(
            Proposal(
                user, guest_id, None, config, requested=custom.values, pool=pool, start=custom.start, replaced_tags=tags
            )
        )
        return values

    def _completed(self, values: Values) -> Values:
        return creation.completed(values, self._random, int(self._now_s()), mac_prefix=self._files.mac_prefix())

    async def adopt(self, config: GuestConfig, guest_id: int | None, user: str) -> int:
        """Register a guest that already exists on the host."""
        self._operations.admission.admit(Proposal(user, guest_id, None, config))
        claim = await self.claim(config, guest_id, user)
        for warning in claim.change.warnings:
            log.warning("%s", warning)
        return claim.guest_id

    async def reserve(self, admitted: Proposal, lock: str) -> Claim:
        """Create the guest locked and without disks, so that its ID, addresses and pool membership are reserved."""
        values = {key: value for key, value in admitted.new.main.items() if not (is_drive(key) or is_mount(key))}
        config = GuestConfig(admitted.new.kind, values)
        unfinished.begin(config, lock)
        return await self.claim(config, admitted.guest_id, admitted.user, admitted.source_id or 0, admitted.pool)

    async def claim(
        self, config: GuestConfig, guest_id: int | None, user: str, model_id: int = 0, pool: str = ""
    ) -> Claim:
        async def create(new_id: int) -> Claim:
            with self._operations.tasks.expect(new_id):
                return Claim(new_id, await self._files.create(new_id, config, user, model_id, pool))

        foreign = await self._operations.admission.foreign_ids.of(user, guest_id)
        if guest_id in foreign:
            raise Forbidden(
                Message(
                    "ID {guest_id} is reserved, or still has the data of another guest. Choose another ID.",
                    guest_id=guest_id,
                )
            )
        if guest_id is not None:
            return await create(guest_id)
        for _ in range(TRIES):
            free = self._files.next_id(self._ids, foreign, time.monotonic())
            try:
                return await create(free)
            except Conflict:
                continue  # another node took this ID
        raise Conflict("No guest ID could be reserved, because of concurrent requests. Try again.")

    @contextlib.asynccontextmanager
    async def building(self, task: Task, claim: Claim) -> AsyncIterator[None]:
        """Deletes the new guest if the block fails."""
        for note in claim.change.notes:
            task.log(note)
        for warning in claim.change.warnings:
            task.warn(warning)
        try:
            await self._deleted.volumes.release(claim.guest_id, task.log)
            yield
        except BaseException:
            task.log("Rolling back.")
            try:
                await self.take_back(task, claim.guest_id)
            except QuireError as error:  # recovery tries again
                task.log(f"WARN: rollback failed: {error.message}")
            raise

    async def plan_disks(self, task: Task, guest_id: int, wishes: list[DriveWish]) -> dict[str, str]:
        """Choose and record the names of a new guest's volumes, so that `take_back` finds them."""
        planned, lock = (
            await self._disks.planned(guest_id, wishes),
            self._files.settings(guest_id).get("lock", "create"),
        )
        await self._operations.lock(task, guest_id, lock, planned.values(), record=record_of(wishes), despite=[lock])
        return planned

    async def _make_disks(
        self,
        task: Task,
        guest_id: int,
        wishes: list[DriveWish],
        planned: Mapping[str, str],
        limit_kib_s: int | None,
        source_id: int = 0,
        snapshot: str = "",
    ) -> Values:
        """Returns the drives' settings. `source_id` is the VM being cloned, which may be running."""
        in_use = await self._live_copies.in_use(source_id) if source_id and not snapshot else {}
        if in_use and (moment := await self._live_copies.hold_moment(task, guest_id, source_id)):
            in_use, wishes = {}, [replace(wish, snapshot=moment) for wish in wishes]
        made: Values = {}
        limits: dict[str, int] = {}
        for number, wish in enumerate(wishes):
            _show_progress(task, wish.key, number, len(wishes), 0)
            is_state = bool(source_id) and wish.key in STATE_DISKS
            if wish.key in in_use or is_state:
                wish = replace(wish, wish=Wish.NEW, size=await self._disks.size(wish.source))
            else:
                wish = await self._images.bring(task, wish)
            if wish.wish is Wish.COPY or wish.key in in_use:
                limits[wish.key] = self._disks.limit(task, "clone", (wish.source, wish.storage), limit_kib_s)
            volume = planned.get(wish.key, "")
            with progress.listening(partial(_show_progress, task, wish.key, number, len(wishes))):
                made[wish.key] = await self._disks.make(guest_id, wish, volume, limits.get(wish.key))
            if is_state:
                await self._machines.firmware.copy(source_id, wish.key, snapshot, planned[wish.key])
            task.log(f"{wish.key}: {made[wish.key]}")
        if copies := {device: (planned[key], limits[key]) for key, device in in_use.items() if key in planned}:
            await self._live_copies.mirror(task, guest_id, source_id, copies)
        await self._live_copies.release_source(guest_id)
        return made

    async def _finish(self, task: Task, guest_id: int, drives: Values, node: str = "") -> None:
        """`node` receives the new guest."""

        def finish(config: GuestConfig) -> None:
            config.main.update(drives)
            unfinished.end(config)

        if node:
            await self._files.hand_over(guest_id, node, finish, task.user)
        else:
            await self._files.change(guest_id, finish, task.user)

    async def take_back(self, task: Task, guest_id: int) -> None:
        """Delete an incomplete guest. The config goes last: recovery retries as long as it exists."""
        await self._live_copies.release_source(guest_id)
        await self._disks.free(guest_id, unfinished.images(self._files.here(guest_id).config), task.log)
        await self._files.remove(guest_id, task.user, incomplete=True)

    async def clone(
        self,
        source_id: int,
        user: str,
        guest_id: int | None = None,
        name: str = "",
        description: str = "",
        full: bool | None = None,
        storage: str = "",
        format: str = "",
        snapshot: str = "",
        target: OtherNode | None = None,
        limit_kib_s: int | None = None,
        pool: str = "",
        custom: cloning.Customization | None = None,
        activate: Activate | None = None,
    ) -> tuple[str, int]:
        """A template gets a linked clone unless `full` is set. Returns and raises like `create`."""
        overrides = self._admit_custom(custom, source_id, user, guest_id, pool) if custom else {}

        def admitted(new_id: int | None) -> tuple[Proposal, list[DriveWish]]:
            source = self._operations.find(source_id).config
            is_template = source.main.get("template") == "1"
            values = snapshots.settings_of(source, snapshot) if snapshot else source.main
            if full is False and not is_template and disks_of(values):
                fields = {"full": "only templates support linked clones"}
                raise InvalidInput(
                    "Linked clone feature is not supported for guests other than templates.", fields=fields
                )
            given = {"name": name or f"Copy-of-VM-{source.main.get('name', source_id)}"}
            given = creation.checked(Kind.MACHINE, given | ({"description": description} if description else {}))
            values = {key: value for key, value in values.items() if not custom or key not in custom.values}
            values = self._completed(cloning.settings(values, int(self._now_s())) | overrides | given)
            linked_id = source_id if is_template and not full else None
            drives = (cloning.drive(key, values[key], storage, format, linked_id) for key in values if is_drive(key))
            wishes = [replace(each if format else self._disks.inheriting(each), snapshot=snapshot) for each in drives]
            if custom and custom.disk_size:
                wishes = cloning.with_disk_size(wishes, values, custom.disk_size)
                self._room.check_disks(wishes)
            if custom and custom.start and target is None:
                self._check_memory(values)
            copied = {each.key: each.source for each in wishes if each.wish is not Wish.THERE}
            proposal = Proposal(
                user,
                new_id,
                None,
                GuestConfig(Kind.MACHINE, {key: value for key, value in values.items() if key not in copied}),
                Origin.CLONE,
                storages=storages_of(wishes),
                sources=[each for each in copied.values() if each],
                source_id=source_id,
                pool=pool,
            )
            self._operations.admission.admit(proposal)
            self._disks.check_formats(wishes)
            if target is not None:
                target.check_shares(storages_of(wishes))
            return proposal, wishes

        claim = await self.reserve(admitted(guest_id)[0], "clone")
        guest_id = claim.guest_id

        async def work(task: Task) -> None:
            # The source stays locked during a rollback, which removes the clone's snapshot from it.
            async with contextlib.AsyncExitStack() as locks, self.building(task, claim):
                await locks.enter_async_context(self._operations.reading(task, guest_id, [source_id]))
                _, wishes = admitted(guest_id)  # the source's disks may have changed while the task was queued
                if not full and self._files.settings(source_id).get("template") == "1":
                    _report_copies(task, source_id, wishes, was_asked_to_link=full is False)
                planned = await self.plan_disks(task, guest_id, wishes)
                made = await self._make_disks(task, guest_id, wishes, planned, limit_kib_s, source_id, snapshot)
                if target is not None:
                    await target.check_access(planned.values())
            await self._finish(task, guest_id, made, target.name if target else "")
            await self._bases.convert_new(task, guest_id, planned)
            if activate:
                await activate(task, guest_id)

        type_, subject = ("qmcreate", guest_id) if custom else ("qmclone", source_id)
        upid = self._operations.start(type_, guest_id, user, work, reads=[source_id], subject=str(subject))
        return upid, guest_id

    def make_template(self, guest_id: int, user: str, disk: str = "") -> str:
        def check(config: GuestConfig) -> None:
            if config.snapshots:
                raise Conflict(Message("unable to create template, because VM contains snapshots"))
            if disk and not template_volumes(config, disk):
                raise wrong_field("disk", "must be one of the VM's disks")
            for volume in template_volumes(config, disk):
                if not is_base(volume):
                    self._disks.ownership.check("convert", guest_id, volume, settings_of(guest_id))

        check(self._operations.find(guest_id).config)

        async def work(task: Task) -> None:
            async with self._operations.mutex(guest_id):
                if await self._machines.is_up(guest_id):
                    raise TaskFailed(
                        Message(
                            "VM {guest_id} is running. Shut it down before converting it to a template.",
                            guest_id=guest_id,
                        )
                    )
                await self._machines.firmware.save(guest_id)
                await self._operations.lock(task, guest_id, LOCK, record={unfinished.DISK: disk}, prepare=check)
            await self.finish_template(task, guest_id)

        return self._operations.start("qmtemplate", guest_id, user, work)

    async def finish_template(self, task: Task, guest_id: int) -> None:
        await self._bases.finish(task, guest_id)

    def destroy(
        self,
        guest_id: int,
        user: str,
        for_good: bool = False,
        purge: bool = False,
        *,
        despite: str = "",
        unreferenced: bool = False,
    ) -> str:
        """`purge` also removes the guest from backup jobs."""
        self._deleted.check_deletable(
            self._operations.find(guest_id, behind_copy=False, despite=despite), for_good=for_good, despite=despite
        )

        async def stopped() -> None:
            if await self._machines.is_up(guest_id):
                raise TaskFailed(Message("VM {guest_id} is running - destroy failed", guest_id=guest_id))
            await self._machines.firmware.save(guest_id)

        async def work(task: Task) -> None:
            await self._deleted.discard(
                task, guest_id, stopped, for_good=for_good, purge=purge, despite=despite, unreferenced=unreferenced
            )

        return self._operations.start("qmdestroy", guest_id, user, work)


def _report_copies(task: Task, template_id: int, wishes: list[DriveWish], *, was_asked_to_link: bool) -> None:
    for wish in (each for each in wishes if each.wish is Wish.COPY and each.key not in STATE_DISKS):
        (task.warn if was_asked_to_link else task.log)(
            f"{wish.key} is copied in full, because it is not a base image. "
            f"Run 'qm template {template_id}' to convert it."
        )


def _show_progress(task: Task, key: str, number: int, count: int, share: float) -> None:
    task.step(f"disk {key}", (number + share) / count)
