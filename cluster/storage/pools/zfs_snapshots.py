"""The guest's own snapshots in a replicated ZFS volume. Blocking.

Each has its time from the guest's config in a property. That tells it from a foreign snapshot, which replication never
sends or prunes, and from an earlier one of the same name.
"""

from __future__ import annotations

import itertools
from collections.abc import Mapping

from cluster.errors import Conflict, Unavailable
from cluster.storage.pools.zfs import ZfsPool
from cluster.storage.pools.zfs_names import SNAPTIME
from cluster.storage.tools import run


def marked(zfs: ZfsPool, name: str) -> dict[str, str]:
    """The time of each, oldest first."""
    return {each[1:]: time for each, _, time in zfs.history(name, SNAPTIME) if time != "-"}


def guids(zfs: ZfsPool, name: str) -> dict[str, str]:
    """By `@SNAPSHOT`, and also of each `#BOOKMARK`. Oldest first."""
    return {each: guid for each, guid, time in zfs.history(name, SNAPTIME) if time != "-" or each.startswith("#")}


def mark(zfs: ZfsPool, name: str, times: Mapping[str, str]) -> None:
    """Marks exactly these."""
    for each, _, time in zfs.history(name, SNAPTIME):
        if each.startswith("#") or time == times.get(each[1:], "-"):
            continue
        if each[1:] in times:
            run("zfs", "set", f"{SNAPTIME}={times[each[1:]]}", zfs.dataset(name + each))
        else:
            run("zfs", "inherit", SNAPTIME, zfs.dataset(name + each))


def prune(zfs: ZfsPool, name: str, keep: Mapping[str, str]) -> list[str]:
    """Deletes the other marked snapshots. Returns a warning for each that has a clone or a hold."""
    warnings = []
    for each, time in marked(zfs, name).items():
        if keep.get(each) != time:
            try:
                zfs.delete_snapshot(name, each)
            except (Conflict, Unavailable) as error:
                warnings.append(f"The outdated snapshot {zfs.dataset(name)}@{each} was not deleted. {error.message}")
    return warnings


def vacate(zfs: ZfsPool, name: str, snapshot: str) -> list[str]:
    """Renames the snapshot, if it exists, because the guest now uses its name. Returns a warning if it is foreign."""
    taken = zfs.snapshots(name)
    if snapshot not in taken:
        return []
    new = next(each for number in itertools.count() if (each := f"{snapshot}-stale-{number}") not in taken)
    zfs.rename(f"{name}@{snapshot}", f"{name}@{new}")
    if new in marked(zfs, name):
        return []
    return [f"{zfs.dataset(name)}@{snapshot} was renamed to {new}, because the guest has a snapshot of that name."]
