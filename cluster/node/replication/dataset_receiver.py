"""The target's side of ZFS replication, which preserves the foreign snapshots of a replica where ZFS allows it."""

from __future__ import annotations

import logging
from functools import partial

from cluster.errors import TaskFailed
from cluster.guests.foreign_data import NAMED_MAX
from cluster.message import listed
from cluster.node.guests.volumes.disks import Disks
from cluster.node.migration.pool_copies import dataset_of
from cluster.node.migration.transfers import Transfers
from cluster.node.replication.messages import ReceiveDataset, VerifyDataset
from cluster.storage import streams
from cluster.storage.pools.zfs_names import INCOMING, RECEIVING, REPLICA, snapshot_of

log = logging.getLogger(__name__)


class DatasetReceiver:
    def __init__(self, disks: Disks, transfers: Transfers) -> None:
        self._disks, self._transfers = disks, transfers
        # Without force, ZFS rejects a stream if the replica is snapshotted or changed meanwhile. The retry is forced,
        # because frequent snapshots would otherwise stop the replication.
        self._rejected: set[str] = set()
        self._incompatible: set[str] = set()

    def needs_full_stream(self, volume: str) -> bool:
        """A dataset that has had large blocks rejects the changes of a copy that never had any (openzfs/zfs#18101)."""
        return volume in self._incompatible

    async def receive(self, request: ReceiveDataset) -> list[str]:
        """Returns lines for the job's log."""
        volume, act = request.volume, partial(self._disks.act, request.volume)
        prefix = REPLICA if request.is_incremental and request.into == "replica" else INCOMING
        if request.is_incremental and request.into != "clone":
            lost, kept, warnings = await self._append(request, prefix)
        else:  # the new dataset replaces the replica after the commit
            lost, kept, warnings = await act("replica_snapshots", after=request.base), [], []
            origin = f"{dataset_of(self._disks, volume, REPLICA)}@{request.base}" if request.is_incremental else ""
            await self._receive(request, prefix, force=False, origin=origin)
        if request.snapshot:
            warnings += await act(
                "name_received", prefix=prefix, snapshot=request.snapshot, properties=request.properties
            )
        else:
            warnings += await act("defer_properties", prefix=prefix, properties=request.properties)
        lines = [f"WARN: {each}" for each in warnings]
        if lost:
            lines.append(f"WARN: {volume}: this run deletes snapshots of the replica: {listed(lost, NAMED_MAX)}")
        if kept and not request.snapshot:
            lines.append(
                f"{volume}: a full transfer or removing the job deletes the replica "
                f"with its snapshots: {listed(kept, NAMED_MAX)}"
            )
        return lines

    async def _append(self, request: ReceiveDataset, prefix: str) -> tuple[list[str], list[str], list[str]]:
        """Returns the foreign snapshots that were deleted, those that remain, and warnings."""
        volume, act = request.volume, partial(self._disks.act, request.volume, prefix=prefix)
        before, force = await act("replica_snapshots"), True
        rewound, warnings = [], []
        if before:
            base = request.base or snapshot_of(request.counting or request.origin)
            newer, rewound, warnings = await act(
                "rewind_replica", snapshot=base, keep_newer=volume not in self._rejected
            )
            _log_deletion(volume, rewound)
            force = not newer
        if warnings:  # the newer snapshots were set aside
            log.warning("%s", " ".join(warnings))
            before = [*await act("replica_snapshots"), *rewound]
        try:
            await self._receive(request, prefix, force=force)
        except TaskFailed as error:
            if before and ("modified" in error.message or await act("replica_snapshots") != before):
                self._rejected.add(volume)
            raise
        kept = await act("replica_snapshots") if before else []
        lost = [each for each in before if each not in kept]
        if force:
            _log_deletion(volume, [each for each in lost if each not in rewound])
        return lost, kept, warnings

    async def _receive(self, request: ReceiveDataset, prefix: str, *, force: bool, origin: str = "") -> None:
        """A guest's snapshot gets its name only with its mark, or an interruption would make it look foreign."""
        volume = request.volume
        into = dataset_of(self._disks, volume, prefix) + (f"@{RECEIVING}" if request.snapshot else "")
        consume = partial(streams.receive_dataset, into, force=force, origin=origin)
        try:
            await self._transfers.receive(request.source, request.ticket, request.pickup, consume)
        except TaskFailed as error:
            if "--large-block" in error.message:
                self._incompatible.add(volume)
            raise
        if not request.snapshot:
            self._rejected.discard(volume)
            self._incompatible.discard(volume)

    async def verify(self, request: VerifyDataset) -> str:
        replica = dataset_of(self._disks, request.volume, REPLICA)
        last = request.snapshot or snapshot_of(request.generation)
        first = next(iter(await self._disks.act(request.volume, "guest_snapshots", prefix=REPLICA)), last)
        try:
            await streams.verify_dataset(f"{replica}@{first}")
            if first != last:
                await streams.verify_dataset(f"{replica}@{last}", f"@{first}")
        except TaskFailed as error:
            return error.message
        return ""


def _log_deletion(volume: str, snapshots: list[str]) -> None:
    """The next run replaces the job's log."""
    if snapshots:
        log.warning("Snapshots of the replica of %s are deleted: %s", volume, ", ".join(snapshots))
