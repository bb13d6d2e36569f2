"""Create, delete and roll back to VM snapshots, with or without RAM.

QEMU snapshots the qcow2 images of a running VM, and the storage all other disks. The RAM is a separate volume. The
config records each step (`cluster/guests/snapshots.py`), so that any node can clean up.
"""

from __future__ import annotations

import os
import time
from collections.abc import Awaitable, Callable
from functools import partial
from typing import Any

from cluster.control.guest_requests import Snapshot
from cluster.errors import Changed, InvalidInput, NotFound, QuireError, TaskFailed
from cluster.guests import creation, snapshots, unfinished
from cluster.guests.config import GuestConfig, Values
from cluster.guests.host_resources import check_savable
from cluster.guests.keys import Kind
from cluster.guests.volume_ids import on_pool
from cluster.hypervisor.base import Hypervisor, Run, delete_snapshot, has_disks_open, nodes_of
from cluster.node.guests.config.files import GuestFiles
from cluster.node.guests.operations import Operations
from cluster.node.guests.runtime.hibernation import storage_for_memory
from cluster.node.guests.runtime.power import PowerControl
from cluster.node.guests.tasks import Task
from cluster.node.guests.volumes.disks import Disks
from cluster.node.guests.volumes.live_snapshots import snapshot_running
from cluster.node.guests.volumes.quiescing import reporter, resume_interrupted
from cluster.node.guests.volumes.snapshot_checks import SnapshotChecks
from cluster.node.guests.volumes.state_volumes import copy_state

# Runs when a queued task gets its turn, and raises to prevent it: the name may mean another snapshot by then.
Precondition = Callable[[GuestConfig], object]


class GuestSnapshots:
    def __init__(
        self,
        files: GuestFiles,
        operations: Operations,
        machines: PowerControl,
        hypervisor: Hypervisor,
        disks: Disks,
        now_s: Callable[[], float] = time.time,
    ) -> None:
        self._files, self._operations, self._machines, self._hypervisor = files, operations, machines, hypervisor
        self._disks, self._now_s, self._checks = disks, now_s, SnapshotChecks(disks)

    def rows(self, guest_id: int, running: bool) -> list[Snapshot]:
        """For VMs and containers. Oldest first, with `current` at the end."""
        found = self._files.find(guest_id)
        rows = [_row(name, values, found.kind) for name, values in found.config.snapshots.items()]
        rows.sort(key=lambda row: (row["snaptime"], row["name"]))
        current = Snapshot(name="current", description="You are here!", digest=found.digest, running=int(running))
        if parent := found.config.main.get("parent"):
            current["parent"] = parent
        return [*rows, current]

    def take(
        self, guest_id: int, name: str, user: str, description: str = "", memory: bool = False, *, schedule: str = ""
    ) -> str:
        snapshots.prepare(
            self._operations.find(guest_id).config, name, 0, description
        )  # validate before the task starts

        async def work(task: Task) -> None:
            async with self._operations.mutex(guest_id):
                found = self._files.here(guest_id)  # it may have changed while the task was queued
                await self._checks.before_create(guest_id, found.config, name)
            disks = snapshots.data_disks(found.config, found.config.main)
            states = snapshots.state_disks(found.config, found.config.main)
            unique = f"{name}-{int(self._now_s())}"  # a deleted guest with this ID may have a snapshot of this name
            copies = {
                key: self._disks.state_volume(volume.partition(":")[0], guest_id, f"{unique}-{key}")
                for key, volume in states.items()
            }
            kept = {snapshots.COPY_KEYS[key]: copy for key, copy in copies.items()}
            run = (await self._hypervisor.running()).get(guest_id) if memory and disks else None
            if run is Run.RUNNING:
                check_savable(found.config.main)
                storage = storage_for_memory(self._disks, found.config, found.node)
                kept["vmstate"] = self._disks.state_volume(storage, guest_id, unique)
                kept["runningmachine"] = found.config.main.get("machine", "pc")
            elif run is not None:  # saving the RAM would leave its disks unusable until it is resumed
                task.warn("The snapshot has no RAM, because the VM is paused. Resume the VM to include its RAM.")
            elif memory:
                task.log("RAM is only saved for a running VM that has a disk.")

            def begin(config: GuestConfig) -> None:
                if snapshots.kept_volumes(config, config.main) != [*disks, *states.items()]:
                    raise Changed(f"The disks of VM {guest_id} were changed concurrently. Try again.")
                snapshots.prepare(config, name, int(self._now_s()), description, kept, schedule)

            await self._operations.lock(task, guest_id, "snapshot", snapshot=name, prepare=begin)
            try:
                if "vmstate" in kept:
                    await self._disks.empty(guest_id, kept["vmstate"], 0)
                    await self._hypervisor.pause(guest_id)
                await self._keep_disks(task, guest_id, name, disks)
                await self._machines.firmware.save(guest_id)
                for key, copy in copies.items():
                    await self._disks.empty(guest_id, copy, await self._disks.size(states[key]))
                    await copy_state(self._disks, states[key], copy)
                if "vmstate" in kept:
                    task.step("memory", 0.5)
                    await self._hypervisor.copy_memory(guest_id, (await self._disks.source(kept["vmstate"])).path)
                    await self._hypervisor.resume(guest_id)
            except BaseException:
                await self.forget(task, guest_id, name, force=True)
                raise

            def finish(config: GuestConfig) -> None:
                snapshots.commit(config, name)
                unfinished.end(config)

            await self._files.change(guest_id, finish, task.user)

        return self._operations.start("qmsnapshot", guest_id, user, work)

    async def _keep_disks(self, task: Task, guest_id: int, name: str, disks: list[tuple[str, str]]) -> None:
        if not await has_disks_open(self._hypervisor, guest_id):
            for number, (key, volume) in enumerate(disks):
                task.step(f"disk {key}", number / len(disks))
                await self._disks.act(volume, "snapshot", act="create", snapshot=name)
            return
        task.step("disks", 0.1)
        note_pause = partial(self._files.change, guest_id, unfinished.note_pause, task.user)
        values = self._files.settings(guest_id)
        await snapshot_running(self._hypervisor, self._disks, guest_id, disks, name, values, reporter(task), note_pause)

    def delete(
        self, guest_id: int, name: str, user: str, force: bool = False, *, precondition: Precondition | None = None
    ) -> str:
        self._files.here(guest_id)

        async def work(task: Task) -> None:
            if precondition:
                precondition(self._files.here(guest_id).config)
            await self.forget(task, guest_id, name, force)

        return self._operations.start("qmdelsnapshot", guest_id, user, work)

    async def forget(self, task: Task, guest_id: int, name: str, force: bool) -> None:
        """Delete a snapshot, even an incomplete one. `force` skips disks that do not have it."""
        config = self._files.here(guest_id).config
        snapshot = snapshots.find(config, name)
        is_own = partial(self._checks.is_own, guest_id)
        # Another guest's disk is left alone: a snapshot of this name in it may be its owner's.
        disks = [each for each in snapshots.internal_disks(config, snapshot) if is_own(each[1])]
        self._checks.warn_of_skipped(guest_id, name, snapshots.internal_disks(config, snapshot), task.warn)
        if not force:
            snapshots.begin_deletion(config.copy(), name)
            await self._checks.before_delete(name, disks)
        was_paused_for_it = snapshot.get("snapstate") == "prepare" and (
            "vmstate" in snapshot or unfinished.get(config, unfinished.PAUSE)
        )
        if was_paused_for_it:
            await resume_interrupted(self._hypervisor, guest_id, config.main)

        def begin(config: GuestConfig) -> None:
            snapshots.begin_deletion(config, name)
            snapshot = config.snapshots[name]
            for key, volume in snapshots.state_disks(config, snapshot).items():
                if snapshots.COPY_KEYS[key] in snapshot:
                    snapshots.volume_deleted(config, name, key, volume)
            for key in snapshots.STATE_KEYS:
                snapshot.pop(key, None)

        images = [*unfinished.images(config), *(snapshot[key] for key in snapshots.STATE_KEYS if key in snapshot)]
        await self._operations.lock(
            task,
            guest_id,
            "snapshot-delete",
            images,
            snapshot=name,
            despite=("snapshot", "snapshot-delete"),
            prepare=begin,
        )
        config = self._files.here(guest_id).config
        nodes = await nodes_of(self._hypervisor, guest_id) if await has_disks_open(self._hypervisor, guest_id) else {}
        in_use = {volume: nodes[key] for key, volume in snapshots.kept_volumes(config, config.main) if key in nodes}
        for volume in unfinished.images(config):
            await self._forget(task, self._disks.free(guest_id, [volume], task.log), force)
        for key, volume in disks:
            if volume in in_use and not on_pool(volume):
                deleting = delete_snapshot(self._hypervisor, guest_id, in_use[volume], name)
            else:
                deleting = self._disks.act(volume, "snapshot", act="delete", snapshot=name)
            await self._forget(task, deleting, force)
            deleted = partial(snapshots.volume_deleted, name=name, key=key, volume=volume)
            await self._files.change(guest_id, deleted, task.user)
        snapshot = self._files.here(guest_id).config.snapshots[name]
        released = [volume for key, volume in snapshot.items() if key.startswith("unused") and is_own(volume)]
        released = [volume for volume in released if not await self._checks.is_missing(volume)]

        def finish(config: GuestConfig) -> None:
            snapshots.finish_deletion(config, name)
            snapshots.keep_as_unused(config, released)
            unfinished.end(config)

        await self._files.change(guest_id, finish, task.user)

    async def _forget(self, task: Task, deleting: Awaitable[Any], force: bool) -> None:
        try:
            await deleting
        except QuireError as error:
            if not force:
                raise
            task.log(f"WARN: {error.message}")

    def roll_back(self, guest_id: int, name: str, user: str, start: bool = False) -> str:
        admission = self._operations.admission
        admission.admit_rollback(user, self._files.here(guest_id), name, start=start)

        async def work(task: Task) -> None:
            kept = admission.admit_rollback(user, self._files.here(guest_id), name, start=start)  # it may have waited
            await self.go_back(task, guest_id, name, start, record_kept(task, kept))

        return self._operations.start("qmrollback", guest_id, user, work)

    async def go_back(
        self, task: Task, guest_id: int, name: str, start: bool = False, record: Values | None = None
    ) -> None:
        """Idempotent, so recovery runs it again after an interruption."""

        def begin(config: GuestConfig) -> None:
            if unfinished.read(config) is not None and config.main.get("lock") == "rollback":
                del config.main["lock"]
            snapshots.begin_rollback(config, name)

        config = self._files.here(guest_id).config
        begin(config.copy())
        await self._checks.before_rollback(guest_id, config, name)
        if config.main.get("lock") != "rollback":  # an interrupted rollback may have changed some disks, so it must end
            await self._machines.hibernation.check_restorable(config.snapshots[name], name)
        record = record or {unfinished.KEPT: unfinished.get(config, unfinished.KEPT)}
        await self._operations.lock(
            task, guest_id, "rollback", snapshot=name, record=record, despite=["rollback"], prepare=begin
        )
        await self._machines.power_off(guest_id)
        await self._machines.firmware.save(guest_id)
        snapshot = config.snapshots[name]
        for key, volume in snapshots.kept_volumes(config, snapshot):
            task.step(f"disk {key}", 0.5)
            if copy := snapshot.get(snapshots.COPY_KEYS.get(key, "")):
                await copy_state(self._disks, copy, volume)
            else:
                await self._disks.act(volume, "snapshot", act="apply", snapshot=name)

        def finish(config: GuestConfig) -> None:
            snapshots.finish_rollback(config, name)
            if config.main.get("vmgenid", "0") != "0":  # a domain controller must notice that it was rolled back
                config.main["vmgenid"] = creation.new_uuid(os.urandom)

        await self._files.change(guest_id, finish, task.user)
        if "vmstate" in config.snapshots[name]:
            try:
                await self._machines.power_on(task, guest_id, memory=config.snapshots[name]["vmstate"])
            except (TaskFailed, InvalidInput, NotFound) as error:  # a retry could stop a VM that was started since
                await self._machines.power_off(guest_id)
                await self._files.change(guest_id, unfinished.end, task.user)
                raise TaskFailed(
                    f"The disks were rolled back to {name}, but the RAM was not: {error.message}"
                ) from None
        await self._files.change(guest_id, unfinished.end, task.user)
        if start and "vmstate" not in config.snapshots[name]:
            await self._machines.power_on(task, guest_id)

    async def describe(self, guest_id: int, name: str, text: str, user: str) -> None:
        def edit(config: GuestConfig) -> None:
            snapshot = snapshots.find(config, name)
            snapshot.pop("description", None)
            if text:
                snapshot["description"] = text

        await self._files.change(guest_id, edit, user)


def record_kept(task: Task, keys: list[str]) -> Values:
    """Report the settings that a rollback keeps, and return its record."""
    for key in keys:
        task.warn(f"{key} is kept, because you lack the privileges to change it.")
    return {unfinished.KEPT: ",".join(keys)}


def _row(name: str, values: dict[str, str], kind: Kind) -> Snapshot:
    row = Snapshot(name=name, description=values.get("description", ""), snaptime=int(values.get("snaptime", 0)))
    if kind is Kind.MACHINE:
        row["vmstate"] = int("vmstate" in values)
    for key in ("parent", "snapstate"):
        if key in values:
            row[key] = values[key]
    return row
