"""Restores a backup as a new guest, over an existing guest, or as a single disk.

An existing guest is replaced by one change of its config after all data is written, so a failed restore changes
nothing.
"""

from __future__ import annotations

import asyncio
import os
import time
from collections.abc import Collection
from dataclasses import replace
from functools import partial

from cluster.backup import contents
from cluster.backup.contents import Restored
from cluster.control.backup_requests import RestoreBackup, RestoreDisk
from cluster.errors import Busy, Conflict, InvalidInput, NotFound
from cluster.formats.bounds import is_whole
from cluster.guests import adoption, snapshots, unfinished
from cluster.guests.changes import cancel_deletion, check_protected
from cluster.guests.config import GuestConfig, Values
from cluster.guests.drives import Wish, owner_of, volume_in
from cluster.guests.keys import Kind, is_drive
from cluster.guests.machine import disk_size
from cluster.guests.ownership import own_volumes
from cluster.guests.properties import parse_properties
from cluster.guests.restrictions import Origin
from cluster.guests.volume_ids import storage_of
from cluster.message import Message
from cluster.node.access.rights import Rights
from cluster.node.backup.archives import Archive, Archives
from cluster.node.backup.locks import LOCK, RESTORING, BackupLocks
from cluster.node.backup.restore_volumes import Backup, RestoreVolumes, backup_of
from cluster.node.guests import permissions
from cluster.node.guests.admission import Proposal, disk_work, storages_of
from cluster.node.guests.assembly import Guests
from cluster.node.guests.config.files import Found, Store, firewall_path, written
from cluster.node.guests.lifecycle.activation import AddHaResource, enable
from cluster.node.guests.lifecycle.base_images import BaseImages
from cluster.node.guests.lifecycle.provisioning import Claim
from cluster.node.guests.tasks import Task
from cluster.node.guests.volumes.foreign_data import log_deletion
from cluster.replica.operations import AnyOperation, Mkdir, Remove, Write
from cluster.replica.tree import Tree
from cluster.replication import moves, records
from cluster.store_files import guest_lifecycle
from cluster.store_files.guest_lifecycle import Change

PULL_LOOK_S, AGAIN_S = 0.5, 300.0


class Restores:
    def __init__(
        self,
        guests: Guests,
        store: Store,
        rights: Rights,
        archives: Archives,
        locks: BackupLocks,
        restore_volumes: RestoreVolumes,
    ) -> None:
        self._guests, self._files, self._store, self._rights = guests, guests.files, store, rights
        self._archives, self._locks, self._restore_volumes = archives, locks, restore_volumes
        self._bases = BaseImages(guests.files, guests.operations, guests.disks)
        self._resumed_s: dict[int, float] = {}

    async def open(self, volume: str, kind: Kind, disks: list[str] | None = None) -> Backup:
        """Raises TaskFailed for a damaged backup; with `disks`, only if its config or one of these is damaged."""
        storage, name = self._archives.locate(volume)
        backup = backup_of(storage, name, await self._archives.look(storage, "settings", name=name, disks=disks))
        if backup.config.kind is not kind:
            raise Conflict(
                "This is a container backup. Use pct restore."
                if kind is Kind.MACHINE
                else "This is a VM backup. Use qmrestore."
            )
        return backup

    async def guest(
        self, request: RestoreBackup, lost: Collection[str] = (), enable_ha: AddHaResource | None = None
    ) -> tuple[str, int]:
        """Returns the task's UPID and the guest's ID. A guest that has `lost` volumes keeps all its other disks."""
        kind, user = Kind(request.type), request.user
        is_there = request.vmid in self._files.ids()
        if is_there:
            self._rights.demand(user, f"/vms/{request.vmid}", "VM.Allocate", "VM.Backup", one_is_enough=True)
        else:
            permissions.create(self._rights, request)
        old = await self._replaced(request.vmid, kind, request.force, lost) if request.vmid and is_there else None
        backup = await self.open(request.volume, kind, [] if request.ignore_errors and kind is Kind.CONTAINER else None)
        before = {
            key: value for key, value in (old.config.main if old else {}).items() if volume_in(key, value) not in lost
        }
        plan = self._restore_volumes.plan(backup, request.storage, request.values, before, unique=request.unique)
        if enable_ha and plan.config.main.get("template") == "1":
            raise Conflict(Message("A template cannot be managed by HA."))
        proposal = await self._admitted(request, plan, old)
        self._keep_uuid_apart(plan, request.vmid)
        target: Found | Claim
        if old is None:  # its addresses are assigned at the end, and may be those of the original
            name = {key: value for key, value in plan.config.main.items() if key == kind.name_key}
            target = await self._guests.provisioning.reserve(replace(proposal, new=GuestConfig(kind, name)), "create")
        else:
            target = old
        guest_id = target.guest_id

        async def work(task: Task) -> None:
            for note in plan.notes:
                task.warn(note)
            is_live = await (
                self._replace(task, target, backup, plan, request, proposal, lost)
                if isinstance(target, Found)
                else self._create(task, target, backup, plan, request, proposal)
            )
            if is_live:
                try:
                    await self._locks.start(task, guest_id)
                finally:
                    await self._complete(task, guest_id)
            elif plan.config.main.get("template") == "1":
                await self._bases.convert_new(task, guest_id, plan.config.main, despite=unfinished.IDLE_LOCK)
            elif request.start or request.live:
                power = self._guests.power if kind is Kind.MACHINE else self._guests.containers.power
                await power.power_on(task, guest_id)
            if enable_ha:
                sid = f"{'vm' if kind is Kind.MACHINE else 'ct'}:{guest_id}"
                await enable(task, sid, enable_ha, is_started=request.start or request.live)

        type_ = "qmrestore" if kind is Kind.MACHINE else "vzrestore"
        return self._guests.operations.start(type_, guest_id, user, work), guest_id

    async def _admitted(self, request: RestoreBackup, plan: Restored, old: Found | None) -> Proposal:
        """Settings in the backup that the user may not make are skipped. Those in the request are refused."""
        requested = {"ide2" if key == "cdrom" else key for key in request.values}
        if old and request.pool:
            self._rights.demand_existing_pool(request.pool)
        is_member = (
            old
            and request.pool
            and not guest_lifecycle.joined_pool(self._store.tree, old.guest_id, request.pool, request.user)
        )
        proposal = Proposal(
            request.user,
            request.vmid,
            old.config if old else None,
            plan.config,
            Origin.BACKUP,
            requested,
            storages_of(plan.wishes),
            pool="" if is_member else request.pool,
            start=request.start or request.live,
        )
        for key in self._guests.admission.trim(proposal):
            plan.notes.append(Message("{key} is skipped because you lack the required privileges.", key=key))
        self._guests.admission.admit(proposal)
        given = {key: value for key, value in plan.config.main.items() if key in requested}
        await self._guests.power.devices.resolver.check_settings(given)
        return proposal

    async def _replaced(self, guest_id: int, kind: Kind, force: bool, lost: Collection[str]) -> Found:
        found = self._files.find(guest_id)
        if not force or (found.node, found.kind) != (self._files.node, kind):
            raise Conflict(f"{found.kind.title} {guest_id} already exists on node '{found.node}'")
        snapshots.check_unlocked(found.config)
        adoption.check_native(found.config)
        if not lost:
            check_protected(found.config, f"restore {kind.title} {guest_id}")
        if found.config.main.get("template") == "1" and not lost:
            raise Conflict(Message("A template cannot be overwritten. Restore it with another ID."))
        await self._check_stopped(guest_id)
        return found

    async def _check_stopped(self, guest_id: int) -> None:
        if await self._guests.power.is_up(guest_id) or await self._guests.containers.power.is_up(guest_id):
            raise Conflict(Message("Guest {guest_id} is running. Shut it down first.", guest_id=guest_id))

    def _keep_uuid_apart(self, plan: Restored, guest_id: int | None) -> None:
        """libvirt refuses to run two VMs with the same UUID."""
        uuid = parse_properties(plan.config.main.get("smbios1", "")).get("uuid")
        others = (self._files.settings(each).get("smbios1", "") for each in self._files.ids() if each != guest_id)
        if uuid and any(uuid in each for each in others):
            contents.with_new_uuid(plan.config.main, os.urandom)

    async def _create(
        self, task: Task, claim: Claim, backup: Backup, plan: Restored, request: RestoreBackup, proposal: Proposal
    ) -> bool:
        guest_id, provisioning = claim.guest_id, self._guests.provisioning
        async with provisioning.building(task, claim):
            volumes = await provisioning.plan_disks(task, guest_id, plan.wishes)
            live = await self._fill(task, guest_id, backup, plan, volumes, request)
        await self._commit(task, guest_id, proposal, backup, live)
        return bool(live)

    async def _replace(
        self,
        task: Task,
        old: Found,
        backup: Backup,
        plan: Restored,
        request: RestoreBackup,
        proposal: Proposal,
        lost: Collection[str],
    ) -> bool:
        """Deletes the snapshots and the disks that the backup contains. Other disks stay, as unused disks if needed."""
        guest_id, main = old.guest_id, old.config.main
        for warning in contents.unrecovered(old.config, backup.config, lost):
            task.warn(warning)
        volumes = await self._guests.disks.planned(guest_id, plan.wishes)
        attached = dict(snapshots.volumes(old.config, main))
        kept = [
            *(volume for key, volume in attached.items() if (volume not in lost if lost else key not in volumes)),
            *(volume for _, volume in snapshots.volumes(old.config, old.config.pending)),
            *(value for key, value in main.items() if key.startswith("unused")),
        ]
        if (replica := records.copy_on(self._store.tree, old.node, guest_id)) and replica.disks.keys() & kept:
            raise Conflict(Message("The guest's replica has disks that the backup lacks. Start the guest once first."))
        going = {*own_volumes(old.config, guest_id), *volumes.values()} - set(kept)
        async with self._locks.locked(task, guest_id, {unfinished.BACKUP: RESTORING}, sorted(going), old.digest):
            await self._check_stopped(guest_id)
            await log_deletion(task, self._guests.disks, old.config, going - {*volumes.values()})
            live = await self._fill(task, guest_id, backup, plan, volumes, request)
            named = {volume for _, volume in snapshots.volumes(plan.config, plan.config.main)}
            for volume in dict.fromkeys(each for each in kept if each not in named and owner_of(each) == guest_id):
                plan.config.main[snapshots.free_unused(plan.config.main)] = volume
            await self._commit(task, guest_id, proposal, backup, live)
        return bool(live)

    async def _fill(
        self, task: Task, guest_id: int, backup: Backup, plan: Restored, volumes: dict[str, str], request: RestoreBackup
    ) -> Values:
        """Returns the record of a live restore, which is empty unless some disks still read from the backup."""
        await self._restore_volumes.make(guest_id, plan, volumes)
        with self._archives.open(backup.storage) as archive:
            wants_live = request.live and plan.config.main.get("template") != "1"
            lent = await self._lend(archive, guest_id, backup, plan, volumes) if wants_live else []
            if wants_live and not lent:
                task.log(
                    "Starting after the restore: live restore needs qcow2 disks without preallocation and backup "
                    "storage with hard links, and cannot use a .vma file."
                )
            rest = replace(plan, wishes=[each for each in plan.wishes if each.key not in lent])
            await self._restore_volumes.fill(
                task, archive, backup, rest, volumes, request.limit_kib_s, request.ignore_errors
            )
        if not lent:
            return {}
        # A retry runs as root, so the record has the limit that applies to this user.
        storages = (backup.storage, *(storage_of(volumes[key]) for key in lent))
        limit = self._guests.disks.limits.kib_s("restore", storages, request.limit_kib_s, task.user)
        return {unfinished.BACKUP: unfinished.LIVE, unfinished.ARCHIVE: backup.storage, unfinished.LIMIT: str(limit)}

    async def _lend(
        self, archive: Archive, guest_id: int, backup: Backup, plan: Restored, volumes: dict[str, str]
    ) -> list[str]:
        keys = [each.key for each in plan.wishes if (each.wish, each.format) == (Wish.NEW, "qcow2")]
        targets = await self._guests.disks.paths({key: volumes[key] for key in keys})
        return keys if keys and await archive.do("lend", name=backup.name, guest=guest_id, targets=targets) else []

    async def _commit(self, task: Task, guest_id: int, proposal: Proposal, backup: Backup, live: Values) -> None:
        made, firewall = proposal.new.copy(), self._firewall(task, guest_id, proposal, backup.firewall.encode())
        if proposal.old or live:
            record = self._files.here(guest_id).config.special[unfinished.SECTION] | live
            requested = {unfinished.SKIPPED: made.main["lock"]} if "lock" in made.main else {}
            made.main["lock"], made.special[unfinished.SECTION] = LOCK, record | requested

        def change(tree: Tree) -> Change:
            found = replace(self._files.here(guest_id), config=made)
            pool = (
                guest_lifecycle.joined_pool(tree, guest_id, proposal.pool, task.user)
                if proposal.old and proposal.pool
                else []
            )
            replica = moves.copy_dropped(tree, found.node, guest_id)  # the next start would activate it
            return Change([*written(found, found.node), *firewall, *pool, *replica])

        for shortage in (await self._files.commit(guest_id, made, change, task.user)).notes:
            task.warn(shortage)

    def _firewall(self, task: Task, guest_id: int, proposal: Proposal, rules: bytes) -> list[AnyOperation]:
        path = firewall_path(guest_id)
        if rules == (self._files.read(path) or b""):
            return []
        if not self._guests.admission.may_replace_firewall(proposal):
            task.warn(Message("The current firewall rules are kept, because you lack VM.Config.Network."))
            return []
        return (
            [Mkdir(path.rpartition("/")[0], parents=True), Write(path, rules)]
            if rules
            else [Remove(path, missing_ok=True)]
        )

    def resume(self, guest_id: int, user: str) -> None:
        """Resumes an interrupted live restore in a new task. Raises Busy."""
        if time.monotonic() < self._resumed_s.get(guest_id, -AGAIN_S) + AGAIN_S:
            raise Busy("The restore will be resumed in a few minutes.")
        self._resumed_s[guest_id] = time.monotonic()
        self._guests.operations.start("qmrestore", guest_id, user, lambda task: self._complete(task, guest_id))

    async def _complete(self, task: Task, guest_id: int) -> None:
        """QEMU copies the remaining data while the VM runs; otherwise the storage worker does."""
        config, hypervisor = self._files.here(guest_id).config, self._guests.hypervisor
        new = unfinished.get(config, unfinished.IMAGES).split(",")
        lent = {
            key: one for key, one in snapshots.volumes(config, config.main) if one in new and one.endswith(".qcow2")
        }
        paths, storage = await self._guests.disks.paths(lent), unfinished.get(config, unfinished.ARCHIVE)
        recorded = int(text) if is_whole(text := unfinished.get(config, unfinished.LIMIT)) else None
        limit = self._guests.disks.limit(task, "restore", (storage, *lent.values()), recorded)
        sizes, done = {key: disk_size(config.main[key]) or 1 for key in paths}, 0
        try:
            for key, path in paths.items():  # in turn, so that each gets the whole bandwidth limit
                while (share := await hypervisor.backups.pull(guest_id, path, limit)) < 1:
                    task.step(Message("Copying disks"), (done + share * sizes[key]) / sum(sizes.values()))
                    await asyncio.sleep(PULL_LOOK_S)
                done += sizes[key]
            left = {} if hypervisor.opens_disks else paths
        except NotFound:
            task.log("The VM is not running, so its disks are copied without it.")
            if limit:
                task.warn(Message("The bandwidth limit does not apply while the VM is stopped."))
            left = paths
        with self._archives.open(storage) as archive:
            for key, path in left.items():
                await archive.do("take_in", guest=guest_id, key=key, target=path)
            await archive.do("check_taken_in", targets=paths)
            await self._locks.release(task, guest_id)  # first, because a resumed restore needs the backup's files
            await archive.do("end_loan", guest=guest_id)

    async def disk(self, request: RestoreDisk) -> str:
        guest_id, key = request.vmid, request.disk
        backup, found = await self.open(request.volume, Kind.MACHINE, [key]), self._files.here(guest_id)
        if key not in backup.sizes or key not in backup.config.main or not is_drive(key):
            raise InvalidInput(
                Message("The backup has no disk {key}.", key=key),
                fields={"disk": f"must be one of {', '.join(contents.saved_disks(backup.config))}"},
            )
        if found.kind is not Kind.MACHINE:
            raise Conflict("Single disks can only be restored to a VM.")
        adoption.check_native(found.config)
        snapshots.check_unlocked(found.config)
        storage_for = partial(self._restore_volumes.storage_for, Kind.MACHINE, request.storage)
        wish = contents.disk_wish(key, backup.config.main[key], backup.sizes[key], storage_for)
        wish = self._guests.disks.inheriting(wish)
        self._guests.admission.admit(disk_work(request.user, found, [wish.storage]))
        if request.replace:
            await self._check_stopped(guest_id)

        async def work(task: Task) -> None:
            plan, volumes = Restored(GuestConfig(), [wish], []), await self._guests.disks.planned(guest_id, [wish])

            def finish(config: GuestConfig) -> None:
                unused = volumes[key]
                if request.replace:
                    unused = dict(snapshots.volumes(config, config.main)).get(key, "")
                    cancel_deletion(config, key)
                    config.main[key] = plan.config.main[key]
                if unused:
                    config.main[snapshots.free_unused(config.main)] = unused

            async with self._locks.locked(task, guest_id, {unfinished.BACKUP: RESTORING}, volumes.values()):
                if request.replace:
                    await self._check_stopped(guest_id)
                await self._restore_volumes.make(guest_id, plan, volumes)
                with self._archives.open(backup.storage) as archive:
                    await self._restore_volumes.fill(task, archive, backup, plan, volumes)
                await self._files.change(guest_id, finish, task.user)

        return self._guests.operations.start("qmrestore", guest_id, request.user, work)
