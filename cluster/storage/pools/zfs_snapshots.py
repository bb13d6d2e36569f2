"""The guest's own snapshots in a replicated ZFS volume. Blocking.

Each has its time from the guest's config in a property. That tells it from a foreign snapshot, which replication never
sends or prunes, and from an earlier one of the same name.
"""

from __future__ import annotations

import contextlib
import itertools
import re
from collections.abc import Mapping, Sequence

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


def discard(zfs: ZfsPool, name: str, snapshots: Sequence[str]) -> list[str]:
    """Deletes them as far as ZFS allows. Returns those that have a clone or a hold, or are busy."""
    for each in snapshots:
        with contextlib.suppress(Conflict, Unavailable):
            zfs.expire_snapshot(name, each)
    return [each for each in zfs.snapshots(name) if each in snapshots] if snapshots else []


def prune(zfs: ZfsPool, name: str, keep: Mapping[str, str]) -> list[str]:
    """Deletes the other marked snapshots. One that remains gives up its name. Returns a warning for each of those."""
    left = discard(zfs, name, [each for each, time in marked(zfs, name).items() if keep.get(each) != time])
    renamed = (each if re.search(r"-stale-\d+$", each) else _rename_stale(zfs, name, each) for each in left)
    return [still_in_use(zfs, name, each) for each in renamed]


def still_in_use(zfs: ZfsPool, name: str, snapshot: str) -> str:
    return (
        f"The outdated snapshot {zfs.dataset(name)}@{snapshot} remains, because it has a clone or a hold, or is busy."
    )


def vacate(zfs: ZfsPool, name: str, snapshot: str) -> list[str]:
    """Renames the snapshot, if it exists, because the guest now uses its name. Returns a warning if it is foreign."""
    if snapshot not in zfs.snapshots(name):
        return []
    if (new := _rename_stale(zfs, name, snapshot)) in marked(zfs, name):
        return []
    return [f"{zfs.dataset(name)}@{snapshot} was renamed to {new}, because the guest has a snapshot of that name."]


def _rename_stale(zfs: ZfsPool, name: str, snapshot: str) -> str:
    taken = zfs.snapshots(name)
    new = next(each for number in itertools.count() if (each := f"{snapshot}-stale-{number}") not in taken)
    zfs.rename(f"{name}@{snapshot}", f"{name}@{new}")
    return new
