"""What only ZFS volumes need: both ends of `zfs send`, for migration and replication.

The target keeps a replica as a dataset with a snapshot that is named after the generation that the store has committed.
The source sends the changes since its bookmark of that generation. It also keeps the snapshot, because only a snapshot
can receive the changes after the job has reversed.

The guest's own snapshots are sent one by one, so that no foreign snapshot is included. Their state volumes have
replicas without generations.

An administrator's clone, hold or open file can keep ZFS from destroying a dataset or a snapshot. Neither a sync nor a
failover depends on that: the dataset is set aside, and the snapshot expires.
"""

from __future__ import annotations

import contextlib
import json
from collections.abc import Iterator, Mapping, Sequence

from cluster.errors import Conflict, Unavailable
from cluster.formats.pool_names import pool_name
from cluster.storage import names
from cluster.storage.definition import Storage
from cluster.storage.pools import zfs_properties, zfs_snapshots
from cluster.storage.pools.volumes import PoolVolumes, flush_device, is_internal
from cluster.storage.pools.zfs import FILE_SYSTEM, ZfsPool, is_file_system
from cluster.storage.pools.zfs_names import (
    BOOKMARKS,
    FORMER,
    INCOMING,
    ORIGIN,
    RECEIVING,
    REPLICA,
    SNAPSHOTS,
    SNAPTIME,
    STATE,
    Demotion,
    bookmark_of,
    snapshot_of,
    volume_of,
)
from cluster.storage.pools.zfs_properties import DEFERRED, Properties
from cluster.storage.tools import run

Rewound = tuple[Sequence[str], Sequence[str], Sequence[str]]  # the newer snapshots that remain, deleted ones, warnings


class ZfsVolumes(PoolVolumes):
    def __init__(self, storage: Storage) -> None:
        self._zfs = ZfsPool(storage)
        super().__init__(storage, self._zfs)

    def snapshot_sizes(self, name: str) -> dict[str, int]:
        return self._zfs.snapshot_sizes(self._existing(name).name)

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

    def replica_snapshots(self, name: str, prefix: str = REPLICA, after: str = "") -> Sequence[str]:
        """The foreign snapshots of the volume's replica, optionally only those that are newer than `after`."""
        replica = prefix + self._own(name)
        if not self._zfs.entry(replica):
            return []
        known = self._check_has(replica, after) if after else self._zfs.snapshots(replica)
        marked = zfs_snapshots.marked(self._zfs, replica)
        return [each for each in known if not is_internal(each) and each not in marked]

    def guest_snapshots(self, name: str, prefix: str = "") -> Mapping[str, str]:
        """The time of each replicated snapshot, oldest first."""
        return zfs_snapshots.marked(self._zfs, prefix + self._own(name))

    def name_received(self, name: str, prefix: str, snapshot: str, properties: Mapping[str, str]) -> Sequence[str]:
        """Make the snapshot that was just received one of the guest's. Returns warnings."""
        replica, others = prefix + self._own(name), dict(properties)
        run("zfs", "set", f"{SNAPTIME}={others.pop(SNAPTIME)}", self._zfs.dataset(f"{replica}@{RECEIVING}"))
        warnings = zfs_properties.apply(self._zfs.dataset(replica), {f"@{RECEIVING}": others})
        warnings += zfs_snapshots.vacate(self._zfs, replica, snapshot)
        self._zfs.rename(f"{replica}@{RECEIVING}", f"{replica}@{snapshot}")
        return warnings

    def rewind_replica(self, name: str, prefix: str, snapshot: str, keep_newer: bool = True) -> Rewound:
        """Discard the changes since this snapshot. With `keep_newer`, snapshots without changes remain."""
        return self._rewind(prefix + self._own(name), snapshot, keep_newer=keep_newer)

    def _rewind(self, replica: str, snapshot: str, *, keep_newer: bool = True, force: bool = False) -> Rewound:
        newer = self._check_has(replica, snapshot)
        if newer and keep_newer and self._zfs.value(replica, f"written@{snapshot}") == "0":
            return newer, (), ()
        try:
            run("zfs", "rollback", "-r", self._zfs.dataset(f"{replica}@{snapshot}"))
        except (Conflict, Unavailable):
            left = self._zfs.snapshots(replica)
            return (), [each for each in newer if each not in left], self._branch(replica, snapshot, force=force)
        return (), newer, ()

    def _branch(self, replica: str, snapshot: str, *, force: bool) -> Sequence[str]:
        """A rollback that destroys nothing: a clone replaces the dataset, which keeps the newer snapshots.

        `settle_replicas` completes or undoes an interrupted one. Returns warnings."""
        clone, warnings = INCOMING + volume_of(replica), list[str]()
        if clone != replica and self._zfs.entry(clone):
            warnings += self._delete_replica(clone)
        self._zfs.clone(replica, snapshot, clone)
        warnings += self.defer_properties(volume_of(replica), INCOMING, self._deferred(replica))
        warnings += self._promote(clone, replica, force=force)
        if snapshot not in self._zfs.snapshots(clone):  # with its new GUID, the next sync cannot build on it
            self._zfs.create_snapshot(clone, snapshot)
        stale = self._set_aside(replica)
        self._zfs.force_rename(clone, replica)
        return [*warnings, f"The newer part of {self._id(replica)} cannot be deleted, and is kept as {stale}."]

    def replication_base(self, volumes: Sequence[str], job: str, current: str) -> tuple[str, str, Mapping[str, str]]:
        """The generation that the next one can build on, its bookmark, and its GUID for each volume that has it.

        Until the job has run on this node, that is the generation at which the guest moved here."""
        bookmarks = {name: self._zfs.bookmarks(self._existing(name).name) for name in volumes}
        known, prefix = [each for own in bookmarks.values() for each in own], bookmark_of(ORIGIN, "")
        base = current or next((each.removeprefix(prefix) for each in known if each.startswith(prefix)), "")
        bookmark = bookmark_of(job if bookmark_of(job, base) in known else ORIGIN, base)
        return base, bookmark, {name: own[bookmark] for name, own in bookmarks.items() if bookmark in own}

    def replication_history(self, name: str, times: Mapping[str, str]) -> tuple[Mapping[str, str], int]:
        """Mark the guest's snapshots. Returns their GUIDs and those of the bookmarks, and the bytes of a full copy."""
        own = self._own(name)
        zfs_snapshots.mark(self._zfs, own, times)
        size = sum(int(self._zfs.value(own, each)) for each in ("referenced", "usedbysnapshots")) if times else 0
        return zfs_snapshots.guids(self._zfs, own), size

    def replica_histories(self, guest: int) -> Mapping[str, Mapping[str, str]]:
        """The GUIDs of the guest's snapshots, for each volume whose replica has no known damage."""
        replicas = {name: dataset for owner, dataset, name in self._replicas() if owner == guest}
        found = {
            name: zfs_snapshots.guids(self._zfs, each) for name, each in replicas.items() if each == REPLICA + name
        }
        return {name: guids for name, guids in found.items() if guids and not self._zfs.is_damaged(REPLICA + name)}

    def matching_replicas(self, guids: Mapping[str, str], generation: str) -> Sequence[str]:
        """The volumes whose replica has no known damage, and the source's snapshot rather than one of its name."""
        snapshots = {name: f"{REPLICA}{self._own(name)}@{snapshot_of(generation)}" for name in guids}
        matching = (name for name, guid in guids.items() if self._zfs.value(snapshots[name], "guid") == guid)
        return [name for name in matching if not self._zfs.is_damaged(REPLICA + self._own(name))]

    def begin_replication(self, volumes: Sequence[str], job: str, current: str, generation: str) -> None:
        """Snapshot the volumes at one instant."""
        snapshot, owned = snapshot_of(generation), [self._own(name) for name in volumes]
        for name in owned:
            self._zfs.delete_bookmarks(name, bookmark_of(job, ""), keep=bookmark_of(job, current))
            flush_device(self._zfs.path(name))
        run("zfs", "snapshot", *(self._zfs.dataset(f"{name}@{snapshot}") for name in owned))
        for name in owned:
            self._zfs.create_bookmark(name, snapshot, bookmark_of(job, generation))

    def prune_generations(self, guests: Sequence[int], keep: Sequence[str]) -> None:
        """Delete the other replication snapshots of these guests' volumes. Replicas are not affected."""
        wanted = set(map(snapshot_of, keep))
        for name, snapshot in self._zfs.all_snapshots():
            found = pool_name(name)
            if found and found.guest in guests and snapshot.startswith(SNAPSHOTS) and snapshot not in wanted:
                self._zfs.expire_snapshot(name, snapshot)

    def prune_snapshots(self, name: str, times: Mapping[str, str]) -> Sequence[str]:
        """Delete the volume's replicated snapshots, except these. Returns warnings."""
        return zfs_snapshots.prune(self._zfs, self._own(name), times)

    def settle_replicas(
        self,
        guest: int,
        generation: str,
        keep_former: bool = False,
        times: Mapping[str, str] | None = None,
        force: bool = False,
    ) -> tuple[Sequence[str], Sequence[str]]:
        """Keep exactly this generation of the guest's replicas. Returns the volumes that have it, and warnings.

        `times` are the snapshots in the guest's config. Its other snapshots are deleted. With `force`, which is for a
        failover, the replica does without its older snapshots if ZFS cannot move them to it."""
        wanted, kept, outdated, warnings = snapshot_of(generation), dict[str, str](), [], list[str]()
        for owner, dataset, name in sorted(self._replicas(), key=lambda each: each[1].startswith(INCOMING)):
            if owner == guest and generation and name not in kept and wanted in self._zfs.snapshots(dataset):
                kept[name] = dataset
            elif owner == guest and not (keep_former and self._zfs.snapshots_with(dataset, FORMER)):
                outdated.append(dataset)
        for name, dataset in kept.items():
            old = REPLICA + name
            if dataset != old and self._zfs.value(dataset, "origin").startswith(f"{self._zfs.dataset(old)}@"):
                warnings += self._promote(dataset, old, force=force)
        for dataset in sorted(outdated, key=lambda each: not self._is_clone_of_replica(each)):
            warnings += self._delete_replica(dataset)
        for name, dataset in kept.items():
            if dataset != REPLICA + name:
                self._zfs.force_rename(dataset, REPLICA + name)
            warnings += self._prune(REPLICA + name, wanted, times, force=force)
        return sorted(kept), warnings

    def _is_clone_of_replica(self, name: str) -> bool:
        return self._zfs.value(name, "origin").startswith((self._zfs.dataset(REPLICA), self._zfs.dataset(INCOMING)))

    def _promote(self, clone: str, replica: str, *, force: bool) -> Sequence[str]:
        """Move the snapshots up to the clone's origin into it, so that the old replica can be deleted."""
        origin, known = self._zfs.value(clone, "origin").partition("@")[2], self._zfs.snapshots(replica)
        taken = set(known[: known.index(origin) + 1]) & set(self._zfs.snapshots(clone))
        warnings = [line for each in sorted(taken) for line in zfs_snapshots.vacate(self._zfs, replica, each)]
        try:
            self._zfs.promote(clone)
        except (Conflict, Unavailable) as error:
            if not force:
                raise
            warnings.append(f"The snapshots up to {origin} stay in the outdated {self._id(replica)}. {error.message}")
        return warnings

    def _prune(self, replica: str, generation: str, times: Mapping[str, str] | None, *, force: bool) -> Sequence[str]:
        """The guest's snapshots after the `generation` snapshot are from an interrupted sync or a failed node."""
        known, marked, warnings = self._zfs.snapshots(replica), zfs_snapshots.marked(self._zfs, replica), list[str]()
        newer = [each for each in known[known.index(generation) + 1 :] if each in marked or is_internal(each)]
        left = zfs_snapshots.discard(self._zfs, replica, newer)
        if deleted := [each for each in newer if each not in left and not is_internal(each)]:
            warnings.append(f"Snapshots of {self._id(replica)} since its last sync were deleted: {', '.join(deleted)}.")
        if left:  # they would block the next stream
            warnings += self._branch(replica, generation, force=force)
            known = self._zfs.snapshots(replica)
        older = [each for each in known[: known.index(generation)] if is_internal(each)]
        for each in zfs_snapshots.discard(self._zfs, replica, older):
            run("zfs", "inherit", FORMER, self._zfs.dataset(f"{replica}@{each}"))
            warnings.append(zfs_snapshots.still_in_use(self._zfs, replica, each))
        if marked and times is not None:
            warnings += zfs_snapshots.prune(self._zfs, replica, times)
        return warnings

    def _delete_replica(self, name: str) -> list[str]:
        """Or else sets it aside. Returns warnings, which name its foreign snapshots and child datasets."""
        parts = self._foreign_parts(name)
        try:
            self._zfs.delete(name)
        except (Conflict, Unavailable) as error:
            left, stale = self._foreign_parts(name), self._set_aside(name)
            warnings = [f"The outdated {self._id(name)} cannot be deleted, and is kept as {stale}. {error.message}"]
            if deleted := [each for each in parts if each not in left]:  # ZFS stops at the first obstacle
                warnings.append(f"Parts of {stale} are deleted: {', '.join(deleted)}")
            return warnings
        return [f"{self._id(name)} is deleted, including {', '.join(parts)}"] if parts else []

    def _foreign_parts(self, name: str) -> list[str]:
        children, own = self._zfs.children(name) if is_file_system(name) else (), zfs_snapshots.marked(self._zfs, name)
        foreign = (each for each in self._zfs.snapshots(name) if not is_internal(each) and each not in own)
        return [*children, *(f"@{each}" for each in foreign)]

    def prune_states(self, guest: int, keep: Sequence[str]) -> tuple[Sequence[str], Sequence[str]]:
        """Delete the replicas of the guest's other state volumes. Returns those that remain, and warnings."""
        held = [name for owner, name in self._states() if owner == guest]
        warnings = [line for name in held if name not in keep for line in self._delete_replica(STATE + name)]
        return [name for name in held if name in keep], warnings

    def activate_states(self, volumes: Sequence[str]) -> Sequence[str]:
        """Give their replicas the names of these state volumes. Returns those that exist afterwards. Idempotent."""
        existing = {each.name for each in self._zfs.entries()}
        for name in map(self._own, volumes):
            if STATE + name in existing:
                if name in existing:
                    self.set_aside(name)
                self._zfs.rename(STATE + name, name)
        return [name for name in volumes if existing & {name, STATE + name}]

    def demote_states(self, volumes: Sequence[str]) -> None:
        """The reverse of `activate_states`."""
        existing = {each.name for each in self._zfs.entries()}
        for name in existing & set(map(self._own, volumes)):
            if STATE + name in existing:
                self.set_aside(name)
            else:
                self._zfs.rename(name, STATE + name)

    def activate_replica(
        self, name: str, generation: str, size: int, times: Mapping[str, str] | None = None, force: bool = False
    ) -> tuple[str, Sequence[str]]:
        """Make the replica the guest's volume. Idempotent.

        Returns the new name of a volume that was in its way, and warnings. `force` is as in `settle_replicas`."""
        own, moved = self._own(name), ""
        kept, deletions = self.settle_replicas(names.parse(own).guest or 0, generation, times=times, force=force)
        warnings = [*deletions]
        if own in kept:
            moved = self.set_aside(own)
            self._zfs.force_rename(REPLICA + own, own)
        elif self._zfs.entry(own) is None or snapshot_of(generation) not in self._zfs.snapshots(own):
            raise Conflict(f"The replica of {self._id(own)} is missing.")
        # A volume that already had its name may contain writes of an interrupted migration.
        _, deleted, obstacles = self._rewind(own, snapshot_of(generation), force=force)
        warnings += obstacles
        if deleted:
            warnings.append(f"Snapshots that were newer than the replica were deleted: {', '.join(deleted)}.")
        self._zfs.delete_bookmarks(own, BOOKMARKS)
        self._zfs.create_bookmark(own, snapshot_of(generation), bookmark_of(ORIGIN, generation))
        return moved, [*warnings, *self.finish_receiving(own, size, {"": self._deferred(own)})]

    def demote(self, name: str, after: Demotion, expendable: Mapping[str, str] | None = None) -> str:
        """Turn an unused volume into a replica, or else set it aside and return its new name. Idempotent.

        Its data is unchanged until the next sync rolls it back, which would delete newer snapshots. After a failover,
        it may therefore have only the guest's `expendable` snapshots, which are given with their times."""
        own = self._own(name)
        if self._zfs.entry(own) is None:
            return ""
        if not self._can_demote(own, after, expendable or {}):
            return self.set_aside(own)
        if expendable:
            zfs_snapshots.mark(self._zfs, own, expendable)
        if after != "lending":
            self._save_settings(own)
        dataset, limits = self._zfs.dataset(own), ["refreservation=none"]
        if is_file_system(own):
            limits.append("refquota=none")
            if self._zfs.value(own, "mounted") == "yes":
                if after == "failover":  # an administrator may be rescuing its data
                    run("zfs", "unmount", dataset)
                else:
                    self._zfs.force(own, "unmount", dataset)
        for each in self.properties(own).get("", ()):
            with contextlib.suppress(Unavailable):  # a few, such as keylocation, cannot be reset
                run("zfs", "inherit", "-S", each, dataset)
        run("zfs", "set", *limits, dataset)
        self._zfs.delete_bookmarks(own, BOOKMARKS)
        self._zfs.rename(own, REPLICA + own)
        return ""

    def _save_settings(self, name: str) -> None:
        """For an activation before the next sync. The mark keeps a repeated demotion from saving the reset values."""
        generations = [each for each in self._zfs.snapshots(name) if each.startswith(SNAPSHOTS)]
        if generations[-1] not in self._zfs.snapshots_with(name, FORMER):
            (batch,), _ = zfs_properties.batched(name, self.properties(name))  # each sync has warned about long ones
            quota = self._zfs.value(name, "refquota") if is_file_system(name) else "0"
            self.defer_properties(name, "", batch.get("", {}) | ({} if quota == "0" else {"refquota": quota}))
            run("zfs", "set", f"{FORMER}=1", *(self._zfs.dataset(f"{name}@{each}") for each in generations))

    def restore_former(self, guest: int, times: Mapping[str, str] | None = None) -> Sequence[str]:
        """Undo `demote` for the volumes that no sync has replaced. Returns lines for the log.

        `times` is as in `settle_replicas`."""
        report: list[str] = []
        for dataset, name in [(dataset, name) for owner, dataset, name in self._replicas() if owner == guest]:
            if self._zfs.entry(dataset) and (marked := self._zfs.snapshots_with(dataset, FORMER)):
                # An interrupted sync may have updated only some of the volumes.
                _, deleted, obstacles = self._rewind(dataset, marked[-1], force=True)
                report += obstacles
                if deleted:
                    report.append(f"Newer snapshots of {self._id(dataset)} were deleted: {', '.join(deleted)}.")
                report += [] if times is None else zfs_snapshots.prune(self._zfs, dataset, times)
                self._zfs.force_rename(dataset, new := self._stale_name(name) if self._zfs.entry(name) else name)
                report.append(f"A former disk of guest {guest} was restored as {self._id(new)}.")
                if new == name:
                    report += self.finish_receiving(name, 0, {"": self._deferred(name)})
        return report

    def _can_demote(self, name: str, after: Demotion, expendable: Mapping[str, str]) -> bool:
        snapshots = self._zfs.snapshots(name)
        generations = [each for each in snapshots if each.startswith(SNAPSHOTS)]
        others = set(snapshots) - set(generations) - expendable.keys()
        if not generations or (others and after == "failover") or self._zfs.entry(REPLICA + name):
            return False
        if after != "failover":  # the store already records it as a replica
            return True
        has_children = is_file_system(name) and self._zfs.children(name)
        return not (has_children or self._zfs.clones(name) or self._zfs.value(name, "origin") != "-")

    def set_aside(self, name: str) -> str:
        """Rename an outdated volume, if it exists, and return its new name."""
        own = self._own(name)
        return "" if self._zfs.entry(own) is None else self._set_aside(own)

    def _set_aside(self, name: str) -> str:
        new, dataset = self._stale_name(volume_of(name)), self._zfs.dataset(name)
        # Its successor needs the space and the mount point.
        run("zfs", "set", "refreservation=none", "reservation=none", dataset)
        if "mountpoint" in zfs_properties.read(dataset).get("", ()):
            self._zfs.force(name, "inherit", "mountpoint", dataset)
        self._zfs.force_rename(name, new)
        return self._id(new)

    def _stale_name(self, name: str) -> str:
        taken = {each.name for each in self._zfs.entries()}
        return next(each for number in range(len(taken) + 1) if (each := f"{name}-stale-{number}") not in taken)

    def replica_guests(self) -> Sequence[int]:
        return sorted({guest for guest, _, _ in self._replicas()} | {guest for guest, _ in self._states()})

    def _delete(self, name: str) -> Sequence[str]:
        children = self._zfs.children(name) if is_file_system(name) else ()
        return [*children, *super()._delete(name)]

    def _deferred(self, name: str) -> Mapping[str, str]:
        text = self._zfs.value(name, DEFERRED)
        return {} if text == "-" else dict(json.loads(text))

    def _states(self) -> Iterator[tuple[int, str]]:
        """The guest and the name of each state volume that has a replica."""
        for entry in self._zfs.entries():
            if entry.name.startswith(STATE) and (found := pool_name(entry.name.removeprefix(STATE))):
                yield found.guest, found.name

    def _replicas(self) -> Iterator[tuple[int, str, str]]:
        """The guest, the dataset and the volume of each."""
        for entry in self._zfs.entries():
            if entry.name.startswith((REPLICA, INCOMING)) and (found := pool_name(entry.name.partition("_")[2])):
                yield found.guest, entry.name, found.name
