"""What only ZFS volumes need: both ends of `zfs send`, for migration and replication.

The source keeps a bookmark of each job's last generation, which takes no space. The target keeps a replica as a dataset
with a snapshot that is named after the generation that the store has committed.
"""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping, Sequence

from cluster.errors import Conflict
from cluster.formats.pool_names import pool_name
from cluster.storage import names
from cluster.storage.definition import Storage
from cluster.storage.pools import zfs_properties
from cluster.storage.pools.volumes import PoolVolumes, is_internal
from cluster.storage.pools.zfs import FILE_SYSTEM, ZfsPool, is_file_system
from cluster.storage.pools.zfs_names import INCOMING, REPLICA, SNAPSHOTS, bookmark_of, snapshot_of
from cluster.storage.pools.zfs_properties import DEFERRED, Properties
from cluster.storage.programs import run


class ZfsVolumes(PoolVolumes):
    def __init__(self, storage: Storage) -> None:
        self._zfs = ZfsPool(storage)
        super().__init__(storage, self._zfs)

    def foreign_data(self, name: str, known: Sequence[str]) -> dict[str, Sequence[str]]:
        return super().foreign_data(name, known) | {
            "properties": sorted(self.properties(name).get("", ())),
            "children": self._zfs.children(own) if is_file_system(own := self._own(name)) else (),
        }

    def properties(self, name: str, with_snapshots: bool = False) -> Properties:
        return zfs_properties.read(self._zfs.dataset(self._own(name)), with_snapshots=with_snapshots)

    def finish_receiving(self, name: str, size: int, properties: Properties) -> Sequence[str]:
        """Set the properties of a new volume, and then those of the source.

        The data is complete, so a property that is rejected, such as a reservation, only returns a warning."""
        own, usual = self._existing(name).name, {}
        if is_file_system(own):
            run("zfs", "set", *FILE_SYSTEM, self._zfs.dataset(own))
            usual["refquota"] = str(size or "none")
        elif not self._storage.is_on("sparse"):
            usual["refreservation"] = "auto"
        present = {f"@{each}": properties.get(f"@{each}", {}) for each in self._zfs.snapshots(own)}
        return zfs_properties.apply(self._zfs.dataset(own), {"": {**usual, **properties.get("", {})}, **present})

    def defer_properties(self, name: str, prefix: str, properties: Mapping[str, str]) -> Sequence[str]:
        """A quota or mount point must not apply to the replica before a failover. Returns warnings."""
        replica, text = prefix + self._own(name), json.dumps(properties, sort_keys=True)
        if self._deferred(replica) == properties:
            return ()
        return zfs_properties.apply(self._zfs.dataset(replica), {"": {DEFERRED: text}})

    def replica_snapshots(self, name: str) -> Sequence[str]:
        """The foreign snapshots of the volume's replica."""
        replica = REPLICA + self._own(name)
        known = self._zfs.snapshots(replica) if self._zfs.entry(replica) else ()
        return [each for each in known if not is_internal(each)]

    def rewind_replica(self, name: str, generation: str) -> tuple[Sequence[str], Sequence[str]]:
        """Discard the changes since this generation. Returns the newer snapshots that remain, and the deleted ones."""
        replica, snapshot = REPLICA + self._own(name), snapshot_of(generation)
        newer = self._check_has(replica, snapshot)
        if newer and self._zfs.value(replica, f"written@{snapshot}") == "0":
            return newer, ()
        run("zfs", "rollback", "-r", self._zfs.dataset(f"{replica}@{snapshot}"))
        return (), newer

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

    def settle_replicas(self, guest: int, generation: str) -> tuple[Sequence[str], Sequence[str]]:
        """Keep exactly this generation of the guest's replicas. Returns the volumes that have it, and warnings."""
        wanted, kept, warnings = snapshot_of(generation), {}, []
        for owner, dataset, name in self._replicas():
            if owner == guest and generation and wanted in self._zfs.snapshots(dataset):
                kept[name] = dataset
            elif owner == guest:
                parts = self._delete(dataset)
                warnings += [f"{self._id(dataset)} is deleted, including {', '.join(parts)}"] if parts else []
        for name, dataset in kept.items():
            if dataset != REPLICA + name:
                self._zfs.rename(dataset, REPLICA + name)
            for each in self._zfs.snapshots(REPLICA + name):
                if each != wanted and is_internal(each):
                    self._zfs.delete_snapshot(REPLICA + name, each)
        return sorted(kept), warnings

    def activate_replica(self, name: str, generation: str, size: int) -> tuple[str, Sequence[str]]:
        """Make the replica the guest's volume. Idempotent.

        Returns the new name of a volume that was in its way, and warnings."""
        own, moved = self._own(name), ""
        kept, deletions = self.settle_replicas(names.parse(own).guest or 0, generation)
        warnings = [*deletions]
        if own in kept:
            moved = self.set_aside(own)
            if deleted := self.rewind_replica(own, generation)[1]:
                warnings.append(f"Snapshots that were newer than the replica were deleted: {', '.join(deleted)}.")
            self._zfs.rename(REPLICA + own, own)
        elif self._zfs.entry(own) is None or snapshot_of(generation) not in self._zfs.snapshots(own):
            raise Conflict(f"The replica of {self._id(own)} is missing.")
        return moved, [*warnings, *self.finish_receiving(own, size, {"": self._deferred(own)})]

    def set_aside(self, name: str) -> str:
        """Rename an outdated volume, if it exists, and return its new name."""
        own = self._own(name)
        if self._zfs.entry(own) is None:
            return ""
        taken = {each.name for each in self._zfs.entries()}
        new = next(each for number in range(len(taken) + 1) if (each := f"{own}-stale-{number}") not in taken)
        # Its successor needs the space and the mount point.
        run("zfs", "set", "refreservation=none", "reservation=none", self._zfs.dataset(own))
        if "mountpoint" in self.properties(own).get("", ()):
            run("zfs", "inherit", "mountpoint", self._zfs.dataset(own))
        self._zfs.rename(own, new)
        return self._id(new)

    def replica_guests(self) -> Sequence[int]:
        return sorted({guest for guest, _, _ in self._replicas()})

    def _delete(self, name: str) -> Sequence[str]:
        children = self._zfs.children(name) if is_file_system(name) else ()
        return [*children, *super()._delete(name)]

    def _deferred(self, name: str) -> Mapping[str, str]:
        text = self._zfs.value(name, DEFERRED)
        return {} if text == "-" else dict(json.loads(text))

    def _replicas(self) -> Iterator[tuple[int, str, str]]:
        """The guest, the dataset and the volume of each."""
        for entry in self._zfs.entries():
            if entry.name.startswith((REPLICA, INCOMING)) and (found := pool_name(entry.name.partition("_")[2])):
                yield found.guest, entry.name, found.name
