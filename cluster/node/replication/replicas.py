"""Finds the nodes that have a replica from which a guest could start."""

from __future__ import annotations

from functools import lru_cache

from cluster.guests.config import parse
from cluster.guests.migration import Replica
from cluster.guests.volume_ids import storage_of
from cluster.node.guests.config.files import KINDS, path_of
from cluster.replica.tree import Tree
from cluster.replication import records
from cluster.replication.snapshots import SnapshotVolumes, snapshot_volumes
from cluster.replication.volumes import LocalDisk, local_disks
from cluster.storage import definition


def replica_times(tree: Tree, guest_id: int) -> dict[str, int]:
    """The time of each target's replica. Only replicas that include all local disks count."""
    held = {job.target: records.copy_on(tree, job.target, guest_id) for job in records.jobs_of(tree, guest_id)}
    needed = {disk.volume for disk in present_disks(tree, guest_id)} if held else set()
    return {node: copy.time_s for node, copy in held.items() if copy and needed and needed <= copy.disks.keys()}


def for_migration(tree: Tree, guest_id: int) -> dict[str, Replica]:
    """By node, for the guest's enabled jobs. A failing job is omitted, because it would fail the migration too."""
    found = {}
    for job in records.jobs_of(tree, guest_id):
        last = records.outcome_of(tree, job)
        if job.is_active and (not last.failures or last.was_offline):
            copy = records.copy_on(tree, job.target, guest_id)
            wanted = frozenset(disk.volume for disk in present_disks(tree, guest_id) if disk.is_wanted)
            others = of_snapshots(tree, guest_id)
            present = frozenset((*copy.disks, *copy.states) if copy else ())
            found[job.target] = Replica(wanted.union(others.detached), present, frozenset(others.states))
    return found


def present_disks(tree: Tree, guest_id: int) -> tuple[LocalDisk, ...]:
    """The guest's local disks; none if the guest does not exist."""
    guest = tree.guests.get(guest_id)
    if guest is None or guest.kind not in KINDS:
        return ()
    return _disks(tree.read(path_of(guest.node, KINDS[guest.kind], guest_id)) or b"", guest.kind, shared(tree))


def of_snapshots(tree: Tree, guest_id: int) -> SnapshotVolumes:
    """The further volumes that are replicated for the guest's snapshots; none unless its disks are on ZFS."""
    guest = tree.guests.get(guest_id)
    if guest is None or guest.kind not in KINDS:
        return SnapshotVolumes()
    data = tree.read(path_of(guest.node, KINDS[guest.kind], guest_id)) or b""
    return _of_snapshots(data, guest.kind, guest_id, tree.read(definition.PATH) or b"")


def shared(tree: Tree) -> frozenset[str]:
    return _shared(tree.read(definition.PATH) or b"")


@lru_cache(maxsize=2)
def _shared(data: bytes) -> frozenset[str]:
    return frozenset(each.name for each in definition.storages(data) if each.shared)


@lru_cache(maxsize=1024)
def _of_snapshots(data: bytes, kind: str, guest_id: int, definitions: bytes) -> SnapshotVolumes:
    storages = {each.name: each for each in definition.storages(definitions)}
    used = {storage_of(each.volume) for each in _disks(data, kind, _shared(definitions)) if each.is_wanted}
    pool = storages.get(used.pop()) if len(used) == 1 else None
    if pool is None or not (pool.can.is_pool and pool.can.replicates):
        return SnapshotVolumes()
    return snapshot_volumes(parse(data, KINDS[kind]), guest_id, pool.name, storages)


@lru_cache(maxsize=4096)
def _disks(data: bytes, kind: str, shared_storages: frozenset[str]) -> tuple[LocalDisk, ...]:
    return tuple(local_disks(parse(data, KINDS[kind]), shared_storages))
