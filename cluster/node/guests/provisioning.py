"""Create, clone and delete VMs, and convert them to templates.

The locked config is written before the task starts. If a step fails, the earlier ones are rolled back; after a crash,
`recovery.py` does that.
"""

from __future__ import annotations

import os
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from functools import partial

from cluster.errors import Conflict, InvalidInput, TaskFailed
from cluster.guests import cloud_init, creation, schema, snapshots, unfinished
from cluster.guests.changes import check_removable
from cluster.guests.config import GuestConfig, Values
from cluster.guests.drives import DriveWish, Wish, is_base, owner_of, read_wish
from cluster.guests.firmware import STATE_DISKS
from cluster.guests.identifiers import Identifiers
from cluster.guests.keys import Kind, is_drive, series_name
from cluster.guests.layout import cloned_meta
from cluster.guests.machine import MEMORY_MIB
from cluster.guests.migration import rename_volumes
from cluster.guests.properties import parse_properties
from cluster.guests.volume_ids import file_of, on_pool, renamed
from cluster.message import Message
from cluster.node.guests.capacity import ANY_ROOM, Room
from cluster.node.guests.cloud_init import kept
from cluster.node.guests.deleted import DeletedGuests
from cluster.node.guests.disks import Disks
from cluster.node.guests.files import GuestFiles
from cluster.node.guests.images import Images
from cluster.node.guests.live_copies import LiveCopies
from cluster.node.guests.ownership import settings_of
from cluster.node.guests.power import PowerControl, undo_all
from cluster.node.guests.tasks import Task, Tasks
from cluster.storage import names, progress

NOT_CLONED = ("lock", "parent", "template", "smbios1", "vmgenid", "description", "protection")
TRIES = 50  # while other nodes take the free IDs


@dataclass(frozen=True, slots=True)
class OtherNode:
    """A clone's target node, and the storages that it shares with this one."""

    name: str
    shared: frozenset[str]

    def check_shares(self, storages: set[str]) -> None:
        if local := ", ".join(sorted(storages - self.shared)):
            reason = Message(
                "{node} does not share the storage {storage}: choose a shared one for the clone",
                node=self.name,
                storage=local,
            )
            raise InvalidInput(f"{reason}.", fields={"target": reason})


class Provisioning:
    def __init__(
        self,
        files: GuestFiles,
        tasks: Tasks,
        machines: PowerControl,
        disks: Disks,
        ids: Identifiers,
        deleted: DeletedGuests,
        live_copies: LiveCopies,
        now_s: Callable[[], float] = time.time,
        random: Callable[[int], bytes] = os.urandom,
        room: Room = ANY_ROOM,
        images: Images | None = None,
    ) -> None:
        self._files, self._tasks, self._machines, self._disks, self._ids = files, tasks, machines, disks, ids
        self._deleted, self._now_s, self._random = deleted, now_s, random
        self._room, self._images, self._live_copies = room, images, live_copies

    async def create(
        self,
        given: Mapping[str, str],
        user: str,
        guest_id: int | None = None,
        start: bool = False,
        limit_kib_s: int | None = None,
    ) -> tuple[str, int]:
        """Returns the UPID and the guest ID. Raises InvalidInput, and Conflict if the ID is in use."""
        values = kept(creation.checked(Kind.MACHINE, given, cpu_models=self._files.cpu_models()))
        self._disks.ownership.check_attachable(guest_id, values)
        await self._machines.devices.resolver.check_settings(values)
        wishes = [read_wish(key, value) for key, value in values.items() if is_drive(key)]
        self._disks.check_formats(wishes)
        self._room.check_disks(wishes)
        if start and "hugepages" not in values:
            memory = parse_properties(values.get("memory", ""), "current")
            self._room.check_memory(int(memory.get("current", MEMORY_MIB)))
        whole = self._completed(values)
        plain = {key: value for key, value in whole.items() if not is_drive(key)}
        config = GuestConfig(Kind.MACHINE, plain)
        unfinished.begin(config, "create")
        guest_id = await self.claim(config, guest_id, user)

        async def work(task: Task) -> None:
            for warning in schema.warnings(Kind.MACHINE, values):
                task.warn(warning)
            await self._fill(task, guest_id, "create", wishes, limit_kib_s)
            if start:
                await self._machines.power_on(task, guest_id)

        return self._tasks.start("qmcreate", str(guest_id), user, work), guest_id

    def _completed(self, values: Values) -> Values:
        return creation.completed(values, self._random, int(self._now_s()), mac_prefix=self._files.mac_prefix())

    async def claim(self, config: GuestConfig, guest_id: int | None, user: str, model_id: int = 0) -> int:
        if guest_id is not None:
            with self._tasks.expect(guest_id):
                await self._files.create(guest_id, config, user, model_id)
            return guest_id
        for _ in range(TRIES):
            free = self._ids.next_free(self._files.ids(), self._now_s(), self._files.allowed_ids())
            try:
                with self._tasks.expect(free):
                    await self._files.create(free, config, user, model_id)
                return free
            except Conflict:
                continue  # another node took this ID
        raise Conflict("No guest ID could be reserved, because of concurrent requests. Try again.")

    async def _fill(
        self,
        task: Task,
        guest_id: int,
        lock: str,
        wishes: list[DriveWish],
        limit_kib_s: int | None,
        source_id: int = 0,
        node: str = "",
        snapshot: str = "",
    ) -> None:
        """Create the disks. Their names are recorded first, so that `take_back` finds them after an interruption.

        `source_id` is the VM being cloned, which may be running. `node` receives the new guest.
        """
        try:
            planned = await self._disks.planned(guest_id, wishes)
            await self._files.change(
                guest_id, lambda config: unfinished.begin(config, lock, planned.values(), task.upid), task.user
            )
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
                elif self._images is not None:
                    wish = await self._images.bring(task, wish)
                if wish.wish is Wish.COPY or wish.key in in_use:
                    limits[wish.key] = self._disks.limit(task, "clone", (wish.source, wish.storage), limit_kib_s)
                volume = planned.get(wish.key, "")
                with progress.listening(partial(_show_progress, task, wish.key, number, len(wishes))):
                    made[wish.key] = await self._disks.make(guest_id, wish, [], volume, limits.get(wish.key))
                if is_state:
                    await self._machines.firmware.copy(source_id, wish.key, snapshot, planned[wish.key])
                task.log(f"{wish.key}: {made[wish.key]}")
            if copies := {device: (planned[key], limits[key]) for key, device in in_use.items() if key in planned}:
                await self._live_copies.mirror(task, guest_id, source_id, copies)
            await self._live_copies.release_source(guest_id)
        except BaseException:
            task.log("Rolling back.")
            await undo_all([lambda: self.take_back(task, guest_id)], task.log)
            raise

        def finish(config: GuestConfig) -> None:
            config.main.update(made)
            unfinished.end(config)

        if node:
            await self._files.hand_over(guest_id, node, finish, task.user)
        else:
            await self._files.change(guest_id, finish, task.user)

    async def take_back(self, task: Task, guest_id: int) -> None:
        """Delete an incomplete guest. The config goes last: recovery retries as long as it exists."""
        await self._live_copies.release_source(guest_id)
        await self._disks.free(guest_id, unfinished.images(self._files.here(guest_id).config), task.log)
        await self._files.remove(guest_id, task.user)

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
    ) -> tuple[str, int]:
        """A template gets a linked clone unless `full` is set. Returns and raises like `create`."""
        source = self._files.here(source_id)
        snapshots.check_unlocked(source.config)
        is_template = source.config.main.get("template") == "1"
        if full is False and not is_template:
            fields = {"full": "only templates support linked clones"}
            raise InvalidInput("Linked clone feature is not supported for guests other than templates.", fields=fields)
        links = is_template and not full
        values = snapshots.settings_of(source.config, snapshot) if snapshot else source.config.main
        values = values | {"meta": cloned_meta(values, int(self._now_s()))}
        values = {key: value for key, value in values.items() if key not in NOT_CLONED and series_name(key) != "unused"}
        given = {"name": name or f"Copy-of-VM-{source.config.main.get('name', source_id)}"}
        values |= creation.checked(Kind.MACHINE, given | ({"description": description} if description else {}))
        for key in [key for key in values if series_name(key) == "net"]:
            values[key] = _without_mac(values[key])
        whole = self._completed(values)
        plain = {key: value for key, value in whole.items() if not is_drive(key)}
        drives = {key: value for key, value in values.items() if is_drive(key)}
        config = GuestConfig(Kind.MACHINE, plain)
        unfinished.begin(config, "clone")
        linked_id = source_id if links else None
        wishes = [replace(_copied(*each, storage, format, linked_id), snapshot=snapshot) for each in drives.items()]
        wishes = wishes if format else [self._disks.inheriting(wish) for wish in wishes]
        self._disks.check_formats(wishes)
        if target is not None:
            target.check_shares({wish.storage for wish in wishes if wish.wish is not Wish.THERE})
        guest_id = await self.claim(config, guest_id, user, source_id)

        async def work(task: Task) -> None:
            node = target.name if target else ""
            await self._fill(task, guest_id, "clone", wishes, limit_kib_s, source_id, node, snapshot)

        queued = work if is_template else self._disks.in_turn(source_id, work)
        return self._tasks.start("qmclone", str(source_id), user, queued, guest_id=guest_id), guest_id

    def make_template(self, guest_id: int, user: str) -> str:
        def check(config: GuestConfig) -> None:
            snapshots.check_unlocked(config)
            if config.snapshots:
                raise Conflict(Message("unable to create template, because VM contains snapshots"))
            for _, volume in snapshots.kept_volumes(config, config.main):
                if not is_base(volume):
                    self._disks.ownership.check("convert", guest_id, volume, settings_of(guest_id))

        check(self._files.here(guest_id).config)

        async def work(task: Task) -> None:
            def begin(config: GuestConfig) -> None:
                check(config)
                unfinished.begin(config, "template", task=task.upid)

            if await self._machines.is_up(guest_id):
                raise TaskFailed(
                    Message(
                        "VM {guest_id} is running. Shut it down before converting it to a template.", guest_id=guest_id
                    )
                )
            await self._machines.firmware.save(guest_id)
            await self._files.change(guest_id, begin, task.user)
            await self.finish_template(task, guest_id)

        return self._tasks.start("qmtemplate", str(guest_id), user, self._disks.in_turn(guest_id, work))

    async def finish_template(self, task: Task, guest_id: int) -> None:
        """Also recovers a conversion that was interrupted between two disks."""
        config = self._files.here(guest_id).config
        for volume in dict.fromkeys(volume for _, volume in snapshots.kept_volumes(config, config.main)):
            if is_base(volume):
                continue
            if reason := self._disks.ownership.obstacle(guest_id, volume, settings_of(guest_id)):
                task.warn(f"{volume} stays writable, so clones get a full copy of it: {reason}.")
                continue
            file = (await self._disks.act(volume, "become_base")).rpartition("/")[2]
            await self._files.change(
                guest_id, partial(rename_volumes, names={volume: renamed(volume, file)}), task.user
            )

        def finish(config: GuestConfig) -> None:
            config.main["template"] = "1"
            unfinished.end(config)

        await self._files.change(guest_id, finish, task.user)

    def destroy(self, guest_id: int, user: str, for_good: bool = False) -> str:
        found = self._files.here(guest_id)
        snapshots.check_unlocked(found.config)
        check_removable(found.config, f"VM {guest_id}")
        self._deleted.check_no_clones(guest_id, found.config, for_good=for_good)

        async def work(task: Task) -> None:
            if await self._machines.is_up(guest_id):
                raise TaskFailed(Message("VM {guest_id} is running - destroy failed", guest_id=guest_id))
            await self._machines.firmware.save(guest_id)
            await self._deleted.discard(task, guest_id, for_good=for_good)

        return self._tasks.start("qmdestroy", str(guest_id), user, work)


def _show_progress(task: Task, key: str, number: int, count: int, share: float) -> None:
    task.step(f"disk {key}", (number + share) / count)


def _copied(key: str, value: str, storage: str, format: str, template_id: int | None) -> DriveWish:
    """Only the read-only images of `template_id` are linked to: any other could change under the clone."""
    given = parse_properties(value, "file")
    volume = given.pop("file", "none")
    is_disc = given.get("media") == "cdrom"
    if is_disc and cloud_init.is_disc(volume):
        return read_wish(key, f"{storage or volume.partition(':')[0]}:cloudinit")
    if is_disc:
        return DriveWish(key, Wish.THERE, source=volume, options=given, storage=volume.partition(":")[0])
    links = template_id is not None and owner_of(volume) == template_id and is_base(volume)
    given.pop("size", None)
    source_format = given.pop("format", "raw")
    links = links and key not in STATE_DISKS  # the firmware reads these two as plain files
    format = format or ("raw" if on_pool(volume) else names.format_of_image(file_of(volume)))
    if links:
        return DriveWish(key, Wish.LINK, volume.partition(":")[0], source=volume, options=given)
    return DriveWish(
        key, Wish.COPY, storage or volume.partition(":")[0], 0, volume, format, given, source_format=source_format
    )


def _without_mac(value: str) -> str:
    model, _, rest = value.partition(",")
    return ",".join(filter(None, [model.partition("=")[0], rest]))
