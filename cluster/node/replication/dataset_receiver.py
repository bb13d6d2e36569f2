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
from cluster.storage.pools.zfs_names import INCOMING, REPLICA, snapshot_of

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
        volume, prefix = request.volume, REPLICA if request.is_incremental else INCOMING
        act, force = partial(self._disks.act, volume), request.is_incremental
        before = await act("replica_snapshots")
        rewound = []
        if before and request.is_incremental and volume not in self._rejected:
            newer, rewound = await act("rewind_replica", generation=request.counting or request.origin)
            _log_deletion(volume, rewound)
            force = not newer
        consume = partial(streams.receive_dataset, dataset_of(self._disks, volume, prefix), force=force)
        try:
            await self._transfers.receive(request.source, request.ticket, request.pickup, consume)
        except TaskFailed as error:
            if "--large-block" in error.message:
                self._incompatible.add(volume)
            if before and ("modified" in error.message or await act("replica_snapshots") != before):
                self._rejected.add(volume)
            raise
        self._rejected.discard(volume)
        self._incompatible.discard(volume)
        lines = [
            f"WARN: {each}" for each in await act("defer_properties", prefix=prefix, properties=request.properties)
        ]
        kept = await act("replica_snapshots") if before and request.is_incremental else []
        if lost := [each for each in before if each not in kept]:
            lines.append(f"WARN: {volume}: this run deletes snapshots of the replica: {listed(lost, NAMED_MAX)}")
        if force:
            _log_deletion(volume, [each for each in lost if each not in rewound])
        if kept:
            lines.append(
                f"{volume}: a full transfer or removing the job deletes the replica "
                f"with its snapshots: {listed(kept, NAMED_MAX)}"
            )
        return lines

    async def verify(self, request: VerifyDataset) -> str:
        replica = dataset_of(self._disks, request.volume, REPLICA)
        try:
            await streams.verify_dataset(f"{replica}@{snapshot_of(request.generation)}")
        except TaskFailed as error:
            return error.message
        return ""


def _log_deletion(volume: str, snapshots: list[str]) -> None:
    """The next run replaces the job's log."""
    if snapshots:
        log.warning("Snapshots of the replica of %s are deleted: %s", volume, ", ".join(snapshots))
