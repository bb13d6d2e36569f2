"""What only ZFS volumes need: both ends of `zfs send`, for migration and replication.

The source keeps a bookmark of each job's last generation, which takes no space. The target keeps a replica as a dataset
with one snapshot, named after the generation that the store has committed.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from cluster.errors import Conflict
from cluster.formats.pool_names import pool_name
from cluster.storage import names
from cluster.storage.definition import Storage
from cluster.storage.pools.volumes import PoolVolumes
from cluster.storage.pools.zfs import FILE_SYSTEM, ZfsPool, is_file_system
from cluster.storage.pools.zfs_names import INCOMING, REPLICA, SNAPSHOTS, bookmark_of, snapshot_of
from cluster.storage.programs import run


class ZfsVolumes(PoolVolumes):
    def __init__(self, storage: Storage) -> None:
        self._zfs = ZfsPool(storage)
        super().__init__(storage, self._zfs)

    def finish_receiving(self, name: str, size: int) -> None:
        """Streams carry no properties, so the volume gets those of a new one."""
        dataset = self._zfs.dataset(own := self._existing(name).name)
        if is_file_system(own):
            run("zfs", "set", *FILE_SYSTEM, f"refquota={size or 'none'}", dataset)
        elif not self._storage.is_on("sparse"):
            run("zfs", "set", "refreservation=auto", dataset)

    def begin_replication(self, volumes: Sequence[str], job: str, current: str, generation: str) -> Sequence[str]:
        """Snapshot the volumes at one instant. Returns those that can be sent as the changes since `current`."""
        datasets, with_base = {name: self._zfs.dataset(self._existing(name).name) for name in volumes}, []
        for name, dataset in datasets.items():
            self.drop_snapshots(name, SNAPSHOTS)
            for bookmark in run("zfs", "list", "-H", "-t", "bookmark", "-d", "1", "-o", "name", dataset).splitlines():
                if bookmark == f"{dataset}#{bookmark_of(job, current)}":
                    with_base.append(name)
                elif bookmark.startswith(f"{dataset}#{bookmark_of(job, '')}"):
                    run("zfs", "destroy", bookmark)
        run("zfs", "snapshot", *(f"{each}@{snapshot_of(generation)}" for each in datasets.values()))
        for each in datasets.values():
            run("zfs", "bookmark", f"{each}@{snapshot_of(generation)}", f"{each}#{bookmark_of(job, generation)}")
        return with_base

    def settle_replicas(self, guest: int, generation: str) -> Sequence[str]:
        """Keep exactly this generation of the guest's replicas, and return the volumes that have it."""
        wanted, kept = snapshot_of(generation), {}
        for owner, dataset, name in self._replicas():
            if owner == guest and generation and wanted in self._zfs.snapshots(dataset):
                kept[name] = dataset
            elif owner == guest:
                self._zfs.delete(dataset)
        for name, dataset in kept.items():
            if dataset != REPLICA + name:
                self._zfs.rename(dataset, REPLICA + name)
            for each in self._zfs.snapshots(REPLICA + name):
                if each != wanted:
                    self._zfs.delete_snapshot(REPLICA + name, each)
        return sorted(kept)

    def activate_replica(self, name: str, generation: str, size: int) -> str:
        """Make the replica the guest's volume. Idempotent. Returns the new name of a volume that was in its way."""
        own, moved = self._own(name), ""
        if own in self.settle_replicas(names.parse(own).guest or 0, generation):
            moved = self.set_aside(own)
            run("zfs", "rollback", self._zfs.dataset(f"{REPLICA}{own}@{snapshot_of(generation)}"))
            self._zfs.rename(REPLICA + own, own)
        elif self._zfs.entry(own) is None or snapshot_of(generation) not in self._zfs.snapshots(own):
            raise Conflict(f"The replica of {self._id(own)} is missing.")
        self.finish_receiving(own, size)
        return moved

    def set_aside(self, name: str) -> str:
        """Rename an outdated volume, if it exists, and return its new name."""
        own = self._own(name)
        if self._zfs.entry(own) is None:
            return ""
        taken = {each.name for each in self._zfs.entries()}
        new = next(each for number in range(len(taken) + 1) if (each := f"{own}-stale-{number}") not in taken)
        self._zfs.rename(own, new)
        return self._id(new)

    def replica_guests(self) -> Sequence[int]:
        return sorted({guest for guest, _, _ in self._replicas()})

    def _replicas(self) -> Iterator[tuple[int, str, str]]:
        """The guest, the dataset and the volume of each."""
        for entry in self._zfs.entries():
            if entry.name.startswith((REPLICA, INCOMING)) and (found := pool_name(entry.name.partition("_")[2])):
                yield found.guest, entry.name, found.name
