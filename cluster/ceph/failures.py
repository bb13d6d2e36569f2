"""The failure simulator's verdict on Ceph."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence

from cluster.ceph.capacity import PAUSED, Impact
from cluster.ceph.maps import Maps
from cluster.ceph.safety import names
from cluster.message import Message, joined


def serving(maps: Maps, partitions: Sequence[set[str]]) -> set[str]:
    """The partition with the most monitors. Only that one can have Ceph's quorum."""
    return max(
        partitions, key=lambda nodes: sum(one.is_up and one.host in nodes for one in maps.monitors), default=set()
    )


def verdict(impact: Impact, blocked_storages: Collection[str]) -> tuple[str, str]:
    """The level and the headline."""
    if not impact.has_quorum:
        return "bad", Message("Ceph would lose its quorum, and all I/O on its storages would stop.")
    if impact.is_paused:
        return "bad", PAUSED
    if impact.blocked or blocked_storages:
        return "bad", Message("Some of Ceph's data would be unavailable.")
    if impact.degraded:
        return "warning", Message("Ceph stays available, with fewer copies of the data.")
    return "good", Message("Ceph stays available.")


def details(maps: Maps, impact: Impact, failed: Collection[str]) -> Iterator[str]:
    yield Message(
        "Monitors: {count} of {total} connected; {needed} needed.",
        count=sum(each.is_up and each.host not in failed for each in maps.monitors),
        total=len(maps.monitors),
        needed=len(maps.monitors) // 2 + 1,
    )
    if impact.has_quorum and impact.blocked:
        yield Message("These pools would have too few copies for I/O: {pools}.", pools=names(impact.blocked))
    if maps.file_systems and not any(each.is_up and each.host not in failed for each in maps.metadata_servers):
        yield Message("CephFS would have no metadata server.")
    if impact.lost:
        yield Message("Keep the disks of the failed nodes: they may have the only copy of some data.")
    elif impact.degraded and impact.shortage:
        yield joined([Message("Ceph could not restore the missing copies."), impact.shortage])
    elif impact.degraded:
        yield Message("The remaining OSDs have enough space to restore all copies.")
