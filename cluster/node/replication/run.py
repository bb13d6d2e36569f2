"""One run of a replication job: sends a snapshot of the disks to the target, and commits it with one store change."""

from __future__ import annotations

import asyncio
import base64
import contextlib
import secrets
import tempfile
import time
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, replace
from hashlib import sha256
from pathlib import Path
from typing import Any

from cluster.errors import Changed, Conflict, PeerError, QuireError, Unavailable
from cluster.formats.transport import read_transports
from cluster.guests.keys import Kind
from cluster.guests.volume_ids import is_verifiable
from cluster.hypervisor.backups import Export
from cluster.message import Message, joined
from cluster.node.guests.config.files import OPTIONS, GuestFiles, Store
from cluster.node.guests.volumes.disks import Disks
from cluster.node.migration.calls import call
from cluster.node.migration.outbound import Outbound
from cluster.node.migration.replica_transfer import Sync
from cluster.node.migration.transfers import Transfers
from cluster.node.migration.tunnel import Tunnel
from cluster.node.proposals import propose
from cluster.node.replication import messages
from cluster.node.replication.replicas import of_snapshots, shared
from cluster.node.replication.snapshots import Snapshots
from cluster.replica.operations import AnyOperation, Expect
from cluster.replication import records, volumes
from cluster.replication.jobs import Job
from cluster.replication.records import Copied, Copy, Outcome
from cluster.storage.replicas import chunks, process
from cluster.storage.replicas.chunks import SourceDisk

DIGESTS_AT_ONCE = 1 << 15  # 8 GiB of a disk; they fit one answer
PROGRESS_S = 10.0


@dataclass(frozen=True, slots=True)
class Source:
    """The services of a run."""

    files: GuestFiles
    store: Store
    disks: Disks
    snapshots: Snapshots
    transfers: Transfers
    now_s: Callable[[], float] = time.time
    is_simulated: bool = False


class Run:
    """Runs while holding the lock on the guest's disks. `sent` is in bytes.

    A run for a `migration` uses its network and bandwidth limit."""

    def __init__(self, source: Source, job: Job, log: Callable[[str], None], migration: Sync | None = None) -> None:
        self._source, self._job, self._log = source, job, log
        self._migration = migration
        self._verify = migration is not None and migration.is_first and not job.skips_verification
        self._found = source.files.here(job.guest_id)
        self._before = records.copy_on(source.store.tree, job.target, job.guest_id)
        self._current = self._before.generation if self._before else ""
        self._generation, self._time_s = secrets.token_hex(8), source.now_s()
        self._header = (job.guest_id, source.files.node, self._current)
        limit = int(job.rate * 1_000_000)
        self._tunnel = migration.outbound.tunnel if migration else Tunnel(source.transfers.offers, limit)

    @property
    def sent(self) -> int:
        return self._tunnel.sent

    async def copy(self, outcome: Callable[[], Outcome]) -> None:
        """Raises Changed if the guest was started, stopped or changed in a way that invalidates this run."""
        job, source = self._job, self._source
        if job.target == source.files.node:
            raise Conflict(
                Message(
                    "{target} is the guest's own node. Remove the job, and add one for another node.", target=job.target
                )
            )
        wanted = volumes.copied_disks(self._found.config, job.guest_id, shared(source.store.tree))
        for reason in volumes.skipped_mounts(self._found.config):  # added after the job was created
            self._log(f"WARN: {reason}")
        pool = volumes.zfs_storage(wanted, source.disks.storage)
        try:
            await self._copy(wanted, outcome, is_zfs=bool(pool))
        finally:
            if pool and not source.is_simulated:
                keep = records.generations_of(source.store.tree, job.guest_id)
                with contextlib.suppress(QuireError):  # the next run deletes them
                    await source.disks.on_storage(pool, "prune_generations", guests=[job.guest_id], keep=keep)

    async def _copy(self, wanted: list[volumes.LocalDisk], outcome: Callable[[], Outcome], *, is_zfs: bool) -> None:
        job, source, disks = self._job, self._source, {}
        for each in wanted:
            where = await source.disks.source(each.volume)
            disks[each.volume] = SourceDisk(where.path, where.format, await source.disks.size(each.volume))
        stamps, others = [""] * len(disks), of_snapshots(source.store.tree, job.guest_id)
        if is_zfs and not source.is_simulated:
            from cluster.node.replication.datasets import Datasets  # most nodes never need it

            datasets = Datasets(
                source.disks,
                await self._outbound(),
                self._call,
                self._header,
                job.name,
                self._generation,
                self._log,
                self._found.config,
                is_for_migration=self._migration is not None,
            )
            frozen = source.snapshots.held(self._found, self._log)
            others = await datasets.send([*disks], others, frozen, verify=self._verify)
        elif not source.is_simulated:
            stamps = await self._transfer(disks, wanted)
        copied = {volume: Copied(disk.size, stamp) for (volume, disk), stamp in zip(disks.items(), stamps, strict=True)}
        copied |= {volume: Copied(await source.disks.size(volume)) for volume in others.detached}
        copy = Copy(self._generation, int(self._time_s), source.files.node, copied, others.states)
        await propose(source.store, lambda: self._committing(copy, outcome()))
        if not source.is_simulated:
            for line in await self._call(messages.SettleCopy(job.guest_id, source.files.node, self._generation)) or ():
                self._log(f"WARN: {line}")
            if not is_zfs and self._migration and self._migration.is_first:
                await self._prefetch_digests(disks)

    async def _prefetch_digests(self, disks: dict[str, SourceDisk]) -> None:
        """The target would otherwise read the whole replica while the container is down."""
        self._header = (*self._header[:2], self._generation)
        for volume, disk in disks.items():
            if path := self._prefetched(volume, self._generation):
                await self._fetch_digests(volume, self._generation, chunks.count(disk.size), path)

    def _prefetched(self, volume: str, generation: str) -> Path | None:
        folder = self._migration and self._migration.digests
        return Path(folder, sha256(f"{volume}@{generation}".encode()).hexdigest()) if folder else None

    def _committing(self, copy: Copy, outcome: Outcome) -> list[AnyOperation]:
        """The store refuses the operations if the guest has left this node."""
        job, tree = self._job, self._source.store.tree
        found = self._source.files.here(job.guest_id)
        is_wanted = any(each.target == job.target for each in records.jobs_of(tree, job.guest_id))
        if not is_wanted or records.copy_on(tree, job.target, job.guest_id) != self._before:
            raise Changed("The job was changed during the run.")
        return [
            Expect(found.path, found.file_digest),
            *records.backdating(tree, job, copy.time_s),
            *records.writing(records.copy_path(job.target, job.guest_id), copy),
            *records.writing(records.outcome_path(job), outcome),
        ]

    async def _transfer(self, disks: dict[str, SourceDisk], wanted: list[volumes.LocalDisk]) -> list[str]:
        """Returns the stamps of the disks."""
        found, snapshots, outbound = self._found, self._source.snapshots, await self._outbound()
        sizes = {volume: disk.size for volume, disk in disks.items()}
        bases = await self._call(messages.PrepareCopy(*self._header, self._generation, sizes))
        keys = {each.key: each.volume for each in wanted if each.is_written and found.kind is Kind.MACHINE}
        paths = {key: disks[volume].path for key, volume in keys.items()}
        tracked = await snapshots.open_disks(found.guest_id, paths, self._current)
        is_running = found.kind is Kind.CONTAINER and await snapshots.flush(found)
        stamps = await process.ask("stamps", paths=[disk.path for disk in disks.values()])
        trusted = None if self._verify else self._before
        if self._migration and self._migration.is_first:
            bases |= {volume: "" for volume in bases if not is_verifiable(volume)}
        async with contextlib.AsyncExitStack() as afterwards:
            folder = afterwards.enter_context(tempfile.TemporaryDirectory(prefix="quire-copy-"))
            for number, (each, stamp) in enumerate(zip(wanted, stamps, strict=True)):
                volume, base = each.volume, bases[each.volume]
                known = trusted.disks.get(volume) if trusted and base == self._current else None
                if known and trusted and trusted.source == found.node:
                    disks[volume] = replace(disks[volume], stamp=known.stamp)
                if not base:
                    self._log(f"{volume}: full transfer")
                elif known and tracked.get(each.key):
                    self._log(f"{volume}: incremental transfer (dirty bitmap)")
                    disks[volume] = replace(disks[volume], is_tracked=True)
                elif stamp == disks[volume].stamp and each.key not in tracked:
                    self._log(f"{volume}: unchanged")
                    disks[volume] = replace(disks[volume], is_unchanged=True)
                else:
                    self._log(f"{volume}: comparing with the replica on {self._job.target}")
                    disks[volume] = await self._with_digests(volume, disks[volume], bases, Path(folder, str(number)))
            if is_running and not all(disk.is_unchanged for disk in disks.values()):
                for number, (volume, disk) in enumerate(disks.items()):
                    if disk.is_unchanged:  # so far
                        disks[volume] = await self._with_digests(volume, disk, bases, Path(folder, str(number)))
                return await self._of_container(outbound, disks, bases)
            self._time_s = self._source.now_s()
            if tracked:
                snapshot = snapshots.of_machine(found, paths, self._current, self._generation, self._log)
                exports, buffer = await afterwards.enter_async_context(snapshot)
                disks |= {keys[key]: _exported(disks[keys[key]], key, one, buffer) for key, one in exports.items()}
            return await self._stream(outbound, disks, bases)

    async def _outbound(self) -> Outbound:
        """Raises Conflict if the replication network cannot be used."""
        if self._migration:
            return self._migration.outbound
        source, target = self._source, self._job.target
        transport = read_transports(source.store.tree.read(OPTIONS) or b"").replication
        routed = await source.transfers.routing(transport, target)
        if routed.hindrances:
            raise Conflict(joined(map(str, routed.hindrances)))
        outbound = Outbound(source.transfers, self._tunnel, target, routed.route, self._log)
        outbound.describe(transport)
        return outbound

    async def _of_container(self, outbound: Outbound, disks: dict[str, SourceDisk], bases: dict[str, str]) -> list[str]:
        async with self._source.snapshots.of_container(self._found, self._log) as hold_or_release:

            async def serve(request: str) -> None:
                self._time_s = self._source.now_s()  # the container is frozen until now
                await hold_or_release(request)

            return await self._stream(outbound, disks, bases, serve)

    async def _with_digests(self, volume: str, disk: SourceDisk, bases: dict[str, str], into: Path) -> SourceDisk:
        """The digests are fetched before the snapshot, to keep it short. Clears the base if it is unreadable."""
        path = self._prefetched(volume, bases[volume])
        if path is not None and await asyncio.to_thread(path.exists):
            return replace(disk, digests=str(path), is_unchanged=False)
        try:
            await self._fetch_digests(volume, bases[volume], chunks.count(disk.size), into)
        except PeerError:
            raise
        except Unavailable as error:
            first_error = error.message.partition("\n")[0]
            self._log(f"{volume}: full transfer, because the replica is damaged. {first_error}")
            bases[volume] = ""
            return replace(disk, stamp="", is_unchanged=False)
        return replace(disk, digests=str(into), is_unchanged=False)

    async def _fetch_digests(self, volume: str, base: str, count: int, into: Path) -> None:
        with await asyncio.to_thread(into.open, "wb") as file:
            for first in range(0, count, DIGESTS_AT_ONCE):
                request = messages.CopyDigests(*self._header, volume, base, first, min(DIGESTS_AT_ONCE, count - first))
                await asyncio.to_thread(file.write, base64.b64decode(await self._call(request)))

    async def _stream(
        self,
        outbound: Outbound,
        disks: dict[str, SourceDisk],
        bases: dict[str, str],
        serve: Callable[[str], Awaitable[None]] | None = None,
    ) -> list[str]:
        sizes, tunnel = {volume: disk.size for volume, disk in disks.items()}, self._tunnel
        given = {"disks": list(disks.values()), "generation": self._generation, "is_running": serve is not None}
        async with (
            outbound.stream() as stream,
            process.started("send", stream.sink, **given) as worker,
            contextlib.aclosing(tunnel),
        ):
            sending = tunnel.start(worker.answer(serve))
            tunnel.start(self._log_progress())
            request = messages.ReceiveCopy(*self._header, self._generation, sizes, bases, stream.ticket, stream.pickup)
            await tunnel.run(self._call(request))
            stamps: list[str] = await sending
            return stamps

    async def _log_progress(self) -> None:
        while True:
            await asyncio.sleep(PROGRESS_S)
            self._log(f"{self.sent >> 20} MiB sent")

    async def _call(self, request: messages.CopyCall) -> Any:
        return await call(self._source.transfers.open_line, self._job.target, request)


def _exported(disk: SourceDisk, key: str, export: Export, buffer: str) -> SourceDisk:
    if disk.is_tracked and not export.bitmap:
        raise Changed("The VM was restarted during the run.")
    return replace(disk, socket=export.socket, export=key, changes=export.changes, bitmap=export.bitmap, buffer=buffer)
