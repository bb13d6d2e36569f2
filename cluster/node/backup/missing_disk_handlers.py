"""Finds this node's guests whose local disks are missing, and the replica or backup to recover each one from."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Callable, Collection, Iterable, Mapping
from dataclasses import dataclass
from typing import Any

from cluster.backup.contents import saved_disks
from cluster.control.backup_requests import (
    GuestWithoutDisks,
    ListMissingDisks,
    RecoverFromBackup,
    RecoverFromReplica,
    RestoreBackup,
)
from cluster.control.responses import TaskStarted
from cluster.errors import Conflict, QuireError, Unavailable
from cluster.formats.bounds import is_whole
from cluster.guests import cloud_init, snapshots
from cluster.guests.config import GuestConfig
from cluster.guests.properties import parse_properties
from cluster.guests.volume_ids import storage_of, without_base
from cluster.message import Message, joined, listed
from cluster.node.access import require
from cluster.node.backup.restore import Restores
from cluster.node.dispatch import handles
from cluster.node.guests.assembly import Guests
from cluster.node.guests.tasks import Task
from cluster.node.migration.calls import call
from cluster.node.polling import until
from cluster.node.replication.assembly import Replication
from cluster.node.replication.messages import ActivateCopy
from cluster.node.replication.replicas import present_disks, replica_times
from cluster.node.storage.volumes import NodeVolumes
from cluster.node.storage.watch import StorageWatch
from cluster.node.store.local_store import LocalStore
from cluster.replication import records

MEASURED_S = 30.0


@dataclass(frozen=True)
class _Contents:
    volumes: Mapping[str, Any]  # by volume ID
    errors: Mapping[str, str]  # by storage

    def lacking(self, volumes: Iterable[str]) -> set[str]:
        return {each for each in volumes if without_base(each) not in self.volumes}


@dataclass(frozen=True)
class MissingDiskHandlers:
    store: LocalStore
    guests: Guests
    storages: StorageWatch
    volumes: NodeVolumes
    restores: Restores
    replication: Replication
    online: Callable[[], Iterable[str]]

    @handles(ListMissingDisks, require.root)
    async def list_guests(self, request: ListMissingDisks) -> list[GuestWithoutDisks]:
        return await self._find(self.guests.files.own_ids())

    @handles(RecoverFromReplica, require.root)
    async def recover(self, request: RecoverFromReplica) -> TaskStarted:
        guests, guest_id, target = self.guests, request.vmid, request.target
        guests.files.here(guest_id)

        async def work(task: Task) -> None:
            await self._lost(guest_id)
            if await guests.power.is_up(guest_id) or await guests.containers.power.is_up(guest_id):
                raise Conflict(Message("Guest {guest_id} is running. Shut it down first.", guest_id=guest_id))
            if target not in self._replicas(guest_id):
                raise Conflict(Message("{node} is offline or has no complete replica of this guest.", node=target))
            await guests.files.hand_over(
                guest_id, target, lambda config: snapshots.check_unlocked(config, "suspended"), task.user
            )
            task.log(f"The guest is now on {target}.")
            for line in await call(guests.migration.transfers.open_line, target, ActivateCopy(guest_id)):
                task.log(line)

        return {"upid": guests.operations.start("replicarecover", guest_id, request.user, work)}

    @handles(RecoverFromBackup, require.root)
    async def restore(self, request: RecoverFromBackup) -> TaskStarted:
        found, lost = self.guests.files.here(request.vmid), await self._lost(request.vmid)
        if found.config.main.get("lock") == "suspended":
            raise Conflict(Message("The VM is hibernated. Stop it to discard its saved state, then restore it."))
        saved = (await self.restores.open(request.archive, found.kind)).config
        if not _is_same_guest(found.config, saved, request.vmid):
            raise Conflict(Message("This backup may be of another guest. Choose one in the guest's Backup section."))
        if not _has_lost_disk(found.config, saved, lost):
            raise Conflict(Message("This backup has none of the missing disks. Look for an older backup or a replica."))
        restore = RestoreBackup(request.archive, found.kind.value, request.vmid, force=True, user=request.user)
        return {"upid": (await self.restores.guest(restore, lost))[0]}

    async def _lost(self, guest_id: int) -> list[str]:
        """Raises unless some of the guest's volumes are certain to be missing."""
        if not (rows := await self._find([guest_id])):
            raise Conflict(Message("Guest {guest_id} has all of its disks.", guest_id=guest_id))
        if rows[0]["error"]:
            raise Unavailable(rows[0]["error"])
        return rows[0]["volumes"]

    async def report(self, task: Task) -> None:
        """For the end of a replacement, when the cluster's storages are new to this node."""
        storages, own = self.storages, self.guests.files.own_ids()
        task.step(Message("Look for the guests' disks"), 1.0)
        with contextlib.suppress(Unavailable):  # the rows name the storages that did not respond
            await until(lambda: all(storages.state(each.name) for each in storages.enabled()), MEASURED_S, "")
        await self.replication.forget_lost(task.warn)
        rows = await self._find(own)
        task.log(f"{len(own) - len(rows)} of {len(own)} guests have all of their local volumes.")
        for row in rows:
            task.warn(f"Guest {row['vmid']}: {row['error'] or _advice(row)}")

    async def _find(self, guest_ids: Iterable[int]) -> list[GuestWithoutDisks]:
        needed = {each: self._needed(each) for each in guest_ids}
        local = await self._contents({storage_of(volume) for each in needed.values() for volume in each}, "images")
        absent = {guest_id: rest for guest_id, each in needed.items() if (rest := local.lacking(each))}
        with_backups = [each.name for each in self.storages.enabled() if absent and "backup" in each.content]
        backups = (await self._contents(with_backups, "backup")).volumes
        whole = (each for each in backups.items() if not each[1]["damaged"])
        by_age = sorted(whole, key=lambda each: each[1]["made_s"])
        newest = {(each["guest"], each["kind"]): (volume, each["made_s"]) for volume, each in by_age}
        files, rows = self.guests.files, list[GuestWithoutDisks]()
        for guest_id, volumes in absent.items():
            if not files.is_here(guest_id) or self._needed(guest_id) != needed[guest_id]:
                continue  # changed while the storages were listed
            found, replicas = files.here(guest_id), self._replicas(guest_id)
            replica = max(replicas, key=replicas.__getitem__, default="")
            backup, backup_time = newest.get((guest_id, found.kind.value), ("", 0))
            created = parse_properties(found.config.main.get("meta", "")).get("ctime", "")
            if is_whole(created) and backup_time < int(created):  # of a deleted guest with the same ID
                backup, backup_time = "", 0
            attached = {
                each for _, each in snapshots.volumes(found.config, found.config.main) if not cloud_init.is_disc(each)
            }
            rows.append(
                GuestWithoutDisks(
                    vmid=guest_id,
                    type=found.kind.value,
                    name=found.config.main.get(found.kind.name_key, ""),
                    volumes=sorted(volumes),
                    surviving=sorted(attached - volumes),
                    error=joined(local.errors.get(each, "") for each in sorted(set(map(storage_of, volumes)))),
                    replica=replica,
                    replica_time=replicas.get(replica, 0),
                    partial_replica="" if replica else self._partial_replica(guest_id, needed[guest_id]),
                    backup=backup,
                    backup_time=backup_time,
                )
            )
        return rows

    def _needed(self, guest_id: int) -> set[str]:
        """None for a guest that is about to start from a replica here. A start recreates the cloud-init disc."""
        tree = self.store.tree
        disks = () if records.copy_on(tree, self.guests.files.node, guest_id) else present_disks(tree, guest_id)
        return {each.volume for each in disks if not cloud_init.is_disc(each.volume)}

    def _replicas(self, guest_id: int) -> dict[str, int]:
        online = set(self.online())
        return {node: time_s for node, time_s in replica_times(self.store.tree, guest_id).items() if node in online}

    def _partial_replica(self, guest_id: int, needed: set[str]) -> str:
        for job in records.jobs_of(self.store.tree, guest_id):
            copy = records.copy_on(self.store.tree, job.target, guest_id)
            if copy and (lacking := needed - copy.disks.keys()):
                return Message(
                    "To use the replica on {node}, detach {volumes}.", node=job.target, volumes=listed(sorted(lacking))
                )
        return ""

    async def _contents(self, storages: Iterable[str], content: str) -> _Contents:
        volumes, errors = {}, {}

        async def read(storage: str) -> None:
            try:
                if content == "images":
                    self.guests.disks.check_holds_disks(storage, "storage")
                for each in await self.volumes.look(storage, "list", content=content):
                    volumes[without_base(f"{storage}:{each['name']}")] = each
            except QuireError as error:
                errors[storage] = error.message

        await asyncio.gather(*map(read, storages))
        return _Contents(volumes, errors)


def _is_same_guest(current: GuestConfig, saved: GuestConfig, guest_id: int) -> bool:
    """A container has no UUID, so a MAC address identifies it, or else a name that was chosen for it."""
    for prefix, option in ("smbios1", "uuid"), ("net", "hwaddr"):
        ours, theirs = (_options(each, prefix, option) for each in (current, saved))
        if ours and theirs:
            return bool(ours & theirs)
    name = current.main.get(current.kind.name_key)
    return name not in (None, f"CT{guest_id}") and name == saved.main.get(saved.kind.name_key)


def _options(config: GuestConfig, prefix: str, option: str) -> set[str]:
    settings = (parse_properties(value) for key, value in config.main.items() if key.startswith(prefix))
    return {each[option].lower() for each in settings if each.get(option)}


def _has_lost_disk(current: GuestConfig, saved: GuestConfig, lost: Collection[str]) -> bool:
    """Since the backup, a disk may have moved to another storage or to another key."""
    attached = dict(snapshots.volumes(current, current.main))
    return any(
        volume in lost or (attached.get(key, "") in lost and volume not in attached.values())
        for key, volume in saved_disks(saved).items()
    )


def _advice(row: GuestWithoutDisks) -> str:
    sources = [row["replica"] and f"the replica on {row['replica']}", row["backup"] and f"the backup {row['backup']}"]
    found = " or ".join(filter(None, sources))
    advice = f"Recover it from {found}: see Guests → Missing disks." if found else ""
    advice = joined([advice, row["partial_replica"]]) or "No replica on an online node and no backup was found."
    return f"missing {', '.join(row['volumes'])}. {advice}"
