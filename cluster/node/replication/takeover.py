"""Turns a replica into the guest's volumes for a failover or migration, and back when a migration has ended."""

from __future__ import annotations

import contextlib
import logging
from collections.abc import Callable, Collection, Mapping, Sequence

from cluster.errors import Changed, Conflict, QuireError, TaskFailed
from cluster.guests.config_volumes import volumes_of
from cluster.guests.volume_ids import on_pool, storage_of, without_base
from cluster.hypervisor.base import Run
from cluster.message import Message
from cluster.node.guests.config.files import written
from cluster.node.migration.leftovers import Leftovers
from cluster.node.proposals import propose
from cluster.node.replication import states
from cluster.node.replication.local import LocalReplicas
from cluster.node.replication.replicas import of_snapshots, present_disks, shared
from cluster.replica.operations import AnyOperation, Remove
from cluster.replication import moves, records, snapshots, volumes
from cluster.replication.records import Copy
from cluster.replication.snapshots import Times
from cluster.storage.replicas import process

log = logging.getLogger(__name__)


class Takeover:
    def __init__(self, local: LocalReplicas, leftovers: Leftovers) -> None:
        self._leftovers = leftovers
        self._local, self._files, self._store, self._disks = local, local.files, local.store, local.disks

    async def take_over(self, guest_id: int, log_line: Callable[[str], None]) -> None:
        """The replica's record is removed by the change that completes this, or by a migration to this node. While it
        exists, the guest has not used disks here."""
        if self._files.find(guest_id).node != self._files.node or self._local.record(guest_id) is None:
            return
        self._local.cancel_transfer(guest_id)
        async with self._local.lock(guest_id):
            if (copy := self._local.record(guest_id)) is None:
                return
            needed = {disk.volume for disk in present_disks(self._store.tree, guest_id)}
            if (run := await self._local.run_of(guest_id)) is Run.PAUSED:  # possibly by an interrupted migration
                raise Conflict(
                    Message(
                        "Guest {guest_id} is paused on {node}. Stop it first.", guest_id=guest_id, node=self._files.node
                    )
                )
            if not needed or run is not None or copy == records.UNSYNCED:
                await propose(self._store, lambda: moves.moved(self._store.tree, guest_id, "", self._files.node))
                return
            surviving = await self._surviving(guest_id)
            if lacking := sorted(needed - copy.disks.keys() - surviving):
                raise Conflict(
                    Message(
                        "The replica on {node} does not include {names}.",
                        node=self._files.node,
                        names=", ".join(lacking),
                    )
                )
            replicated = needed & copy.disks.keys()
            others = of_snapshots(self._store.tree, guest_id)
            detached = copy.disks.keys() & others.detached
            rest = sorted((replicated | detached) & surviving)
            if rest and not self._local.is_simulated:  # `release` has not finished
                await self._local.demote(guest_id, rest, "migration", generation=copy.generation)
            await self.activate(guest_id, copy, replicated, log_line, force=True)
            held = await self._held_snapshots(guest_id, copy, replicated, detached, log_line)
            surviving |= await self.activate_states(guest_id, set(copy.states) & set(others.states))
            await self._discard_lost(guest_id, copy, surviving, held, log_line)
            for volume in sorted(needed - replicated):
                log_line(f"{volume} is not replicated. It is as it was when the guest left this node.")
            losses: list[str] = []
            await propose(self._store, lambda: self._recovering(guest_id, copy, surviving, held, losses))
            log_line(f"The guest now uses the replica from {copy.source}. Changes since the last replication are lost.")
            for line in losses:
                log_line(line)
            for storage in {storage_of(volume) for volume in (*copy.disks, *copy.states)}:
                self._local.track(storage, guest_id)

    async def _held_snapshots(
        self, guest_id: int, copy: Copy, active: set[str], detached: set[str], log_line: Callable[[str], None]
    ) -> dict[str, Times]:
        """Activates the detached disks, which the guest can start without. Returns the snapshots in each volume."""
        if self._local.is_simulated:
            return {}
        usable = set(filter(on_pool, active))
        for volume in sorted(detached):
            try:
                await self.activate(guest_id, copy, {volume}, log_line, force=True)
            except TaskFailed as error:
                log_line(f"WARN: {error.message}")
            else:
                usable.add(volume)
        return {volume: await self._disks.act(volume, "guest_snapshots") for volume in usable}

    async def _discard_lost(
        self, guest_id: int, copy: Copy, surviving: set[str], held: dict[str, Times], log_line: Callable[[str], None]
    ) -> None:
        """Deletes the replicated parts of the snapshots that the config is about to lose. This precedes the config
        change, so that an interrupted failover repeats it. The sweeper deletes the demoted state volumes."""
        if not held:
            return
        config = self._files.here(guest_id).config.copy()
        before = set(volumes_of(config))
        volumes.recover(config, shared(self._store.tree), surviving, held)
        for volume in held:
            for warning in await self._disks.act(volume, "prune_snapshots", times=snapshots.times(config)):
                log_line(f"WARN: {warning}")
        released = before - set(volumes_of(config))
        await self._local.demote_states(guest_id, sorted(released & surviving & set(copy.states)))

    async def activate_states(self, guest_id: int, volumes: Collection[str]) -> set[str]:
        """Returns those that exist afterwards."""
        if not self._local.is_simulated:
            return await states.activate(self._local, guest_id, volumes)
        for volume in volumes:
            with contextlib.suppress(Conflict):  # it exists
                await self._disks.empty(guest_id, volume, 0)
        return set(volumes)

    async def release(self, guest_id: int, replicated: Sequence[str]) -> None:
        """Cleans up after a migration over a replica. On the source, the volumes become the reversed job's replica.
        On the target of a failed migration, they become its replica again."""
        if self._files.is_here(guest_id):  # it has failed over, and must not see the migration's partial writes
            await self.take_over(guest_id, log.info)
            return
        self._local.cancel_transfer(guest_id)
        async with self._local.lock(guest_id):
            unused = [each for each in replicated if not self._disks.ownership.obstacle(guest_id, each)]
            copy = self._local.record(guest_id)
            if self._local.is_simulated or copy is None:
                await self._disks.free(guest_id, unused, log.info)
                return
            await self._local.demote_states(guest_id, [each for each in unused if each in copy.states])
            unused = [each for each in unused if each not in copy.states]
            if self._left_behind(guest_id):
                await self._local.demote(guest_id, unused, "migration", generation=copy.generation)
            elif any(map(on_pool, unused)):
                await self._local.demote(guest_id, unused, "lending")
            else:  # the files are hard links to the replica
                await self._disks.free(guest_id, unused, log.debug)

    def _left_behind(self, guest_id: int) -> Sequence[str]:
        """The volumes of a guest that has migrated away over its replica, until they are cleaned up."""
        left = self._leftovers.of(guest_id)
        return (*left.replicated, *left.volumes) if left and left.has_left and left.replicated else ()

    async def _surviving(self, guest_id: int) -> set[str]:
        return {volume for volume in self._left_behind(guest_id) if await self._local.has_volume(volume)}

    async def activate(
        self, guest_id: int, copy: Copy, needed: set[str], log_line: Callable[[str], None], *, force: bool = False
    ) -> None:
        """`force` is for a failover, which would rather lose snapshots than fail."""
        for moved in await self._place(guest_id, copy, needed, log_line, force):
            log_line(f"An older image of the same name was renamed to {moved}.")

    async def _place(
        self, guest_id: int, copy: Copy, needed: set[str], log_line: Callable[[str], None], force: bool
    ) -> list[str]:
        sizes = {volume: copy.disks[volume].size for volume in sorted(needed)}
        if self._local.is_simulated:
            for volume, size in sizes.items():
                with contextlib.suppress(Conflict):  # it exists
                    await self._disks.empty(guest_id, without_base(volume), size)
            return []
        try:
            if any(map(on_pool, sizes)):
                return await self._place_datasets(guest_id, sizes, copy.generation, log_line, force)
            moved: list[str] = await process.ask(
                "place", disks=self._local.images(guest_id, sizes), generation=copy.generation
            )
        except QuireError as error:
            raise TaskFailed(
                Message("The replica on {node} cannot be used. {message}", node=self._files.node, message=error.message)
            ) from None
        return moved

    async def _place_datasets(
        self, guest_id: int, sizes: Mapping[str, int], generation: str, report: Callable[[str], None], force: bool
    ) -> list[str]:
        """Returns the new names of the volumes that were in the way."""
        renamed, times = [], self._local.snapshot_times(guest_id)
        for volume, size in sizes.items():
            moved, warnings = await self._disks.act(
                volume, "activate_replica", generation=generation, size=size, times=times, force=force
            )
            renamed += [moved] if moved else []
            for warning in warnings:
                report(f"WARN: {warning}")
        return renamed

    def _recovering(
        self, guest_id: int, copy: Copy, surviving: set[str], held: dict[str, Times], losses: list[str]
    ) -> list[AnyOperation]:
        tree, node, found = self._store.tree, self._files.node, self._files.here(guest_id)
        if self._local.record(guest_id) != copy:
            raise Changed("The guest's replica was changed in the meantime. Try again.")
        before, replicated = found.config.copy(), of_snapshots(tree, guest_id).states
        disks = tuple(dict.fromkeys([*(disk.volume for disk in present_disks(tree, guest_id)), *held]))
        sources = (job.source for job in records.jobs_of(tree, guest_id) if job.source not in ("", node))
        source = next(sources, copy.source)
        losses[:] = volumes.recover(found.config, shared(tree), surviving, held)
        expendable = snapshots.expendable(before, found.config, copy.time_s) if held else {}
        their_states = (each for name in expendable for each in snapshots.states_of(before.snapshots[name]))
        stale = records.Stale(disks, expendable, tuple(each for each in their_states if each in replicated))
        noted = records.writing(records.stale_path(source, guest_id), stale) if tree.find(f"nodes/{source}") else []
        forgotten = Remove(records.stale_path(node, guest_id), missing_ok=True)
        return [*written(found, node), *moves.moved(tree, guest_id, source, node), *noted, forgotten]
