"""What the failure of nodes would do to Ceph, for the failure simulator and the Overview."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence

from cluster.ceph import changes
from cluster.ceph.forecast import Forecast
from cluster.ceph.maps import Maps
from cluster.ceph.safety import names
from cluster.message import Message, joined, listed

NAMES_MAX = 5
PAUSED = Message("All reads and writes are stopped, because the pause flag is set.")


def impact(maps: Maps, hosts: Collection[str] = ()) -> Forecast:
    """The worst case of a sudden failure, together with whatever is down already."""
    return Forecast(maps, changes.failed(maps, hosts))


def tolerance(maps: Maps) -> str:
    """Whether the storage would stay available if one more host failed now. Empty without pools, and in an outage."""
    if "pause" in maps.flags:
        return PAUSED
    if not maps.pools or any(each.is_full for each in maps.pools) or (impact(maps).blocked and not maps.is_active):
        return ""
    mds_hosts = {each.host for each in maps.metadata_servers if each.is_up and maps.file_systems}
    hosts = mds_hosts | {one.host for one in maps.osds if one.is_up} | {one.host for one in maps.monitors if one.is_up}
    if critical := [host for host in sorted(hosts) if host and (mds_hosts == {host} or impact(maps, (host,)).blocked)]:
        nodes = listed(critical, NAMES_MAX)
        return Message("The storage can become unavailable if one of these nodes fails: {names}.", names=nodes)
    is_intact = maps.is_clean and all(each.is_active for each in maps.file_systems)
    return Message("The storage stays available if any one node fails.") if is_intact else ""


def serving(maps: Maps, partitions: Sequence[set[str]]) -> set[str]:
    """The partition with the most monitors. Only that one can have Ceph's quorum."""
    return max(
        partitions, key=lambda nodes: sum(one.is_up and one.host in nodes for one in maps.monitors), default=set()
    )


def verdict(impact: Forecast, blocked_storages: Collection[str]) -> tuple[str, str]:
    """The level and the headline."""
    if not impact.has_quorum:
        return "bad", Message("Ceph would lose its quorum, and all I/O on its storages would stop.")
    if "pause" in impact.after.flags:
        return "bad", PAUSED
    if impact.blocked or blocked_storages:
        return "bad", Message("Some of Ceph's data would be unavailable.")
    if impact.degraded:
        return "warning", Message("Ceph stays available, with fewer copies of the data.")
    return "good", Message("Ceph stays available.")


def details(impact: Forecast) -> Iterator[str]:
    maps = impact.after
    yield Message(
        "Monitors: {count} of {total} connected; {needed} needed.",
        count=sum(each.is_up for each in maps.monitors),
        total=len(maps.monitors),
        needed=len(maps.monitors) // 2 + 1,
    )
    if impact.has_quorum and impact.blocked:
        yield Message("These pools would have too few copies for I/O: {pools}.", pools=names(impact.blocked))
    if maps.file_systems and not impact.has_metadata_server:
        yield Message("CephFS would have no metadata server.")
    if impact.lost:
        yield Message("Keep the disks of the failed nodes: they may have the only copy of some data.")
    elif impact.degraded and impact.shortage:
        yield joined([Message("Ceph could not restore the missing copies."), impact.shortage])
    elif impact.degraded:
        yield Message("The remaining OSDs have enough space to restore all copies.")
