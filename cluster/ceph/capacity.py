"""How much data fits on a set of hosts, which failures it survives, and what is left without some of them.

A host holds at most one copy of an object, so a host that is much larger than the others cannot be filled. The figures
assume that the balancer has spread the data evenly. A failure domain above the host, such as a rack, counts as a host.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable, Mapping

from msgspec import Struct

from cluster.ceph.maps import Maps, Osd, Pool
from cluster.message import Message, listed

NEARFULL_RATIO = 0.85
NAMES_MAX = 5
PAUSED = Message("All reads and writes are stopped, because the pause flag is set.")


class Resilience(Struct, frozen=True, kw_only=True):
    """Sizes are in bytes. The usable ones count one copy, up to the level at which Ceph warns."""

    raw: int
    usable: int
    usable_after_failure: int  # without the largest host; 0 if the others cannot hold all copies
    stranded: int  # raw space that cannot be used because the hosts are uneven
    failures_without_outage: int  # hosts, at the same time
    failures_without_loss: int

    @property
    def sentences(self) -> list[str]:
        if not self.failures_without_loss:
            return [Message("The failure of one node can lose data.")]
        if (count := self.failures_without_outage) > 1:
            outage = Message("The storage stays available if any {count} nodes fail.", count=count)
        elif count:
            outage = Message("The storage stays available if any one node fails.")
        else:
            outage = Message("The storage can become unavailable if one node fails.")
        if (count := self.failures_without_loss) > 1:
            loss = Message("A copy of all data remains if any {count} nodes are lost.", count=count)
        else:
            loss = Message("A copy of all data remains if any one node is lost.")
        if self.usable_after_failure:
            return [outage, loss, Message("After a node fails, Ceph restores its copies on the other nodes.")]
        return [outage, loss, Message("After a node fails, one copy is missing until the node returns or is replaced.")]


class Impact(Struct, frozen=True, kw_only=True):
    """The worst case of a sudden failure, together with whatever is down already. Pools are given by name."""

    has_quorum: bool
    is_paused: bool
    degraded: tuple[str, ...]  # they lack a copy
    blocked: tuple[str, ...]  # their I/O stops
    lost: tuple[str, ...]  # some of their data is only on the failed disks
    shortage: str  # why Ceph could not restore all copies, if so


def usable(host_sizes: Iterable[int], copies: int) -> int:
    """The data that fits if the disks are filled completely. 0 with fewer hosts than copies."""
    sizes = sorted(host_sizes, reverse=True)
    return min((sum(sizes[largest:]) // (copies - largest) for largest in range(copies)), default=0)


def resilience(
    host_sizes: Mapping[str, int], monitors: int, size: int = 3, min_size: int = 2, ratio: float = NEARFULL_RATIO
) -> Resilience:
    """Of a replicated pool. `host_sizes` has the total size of each host's OSDs."""
    sizes = sorted(filter(None, host_sizes.values()), reverse=True)
    copies = min(size, len(sizes))
    fitting = usable(sizes, copies)
    return Resilience(
        raw=sum(sizes),
        usable=int(fitting * ratio),
        usable_after_failure=int(usable(sizes[1:], size) * ratio),
        stranded=sum(max(each - fitting, 0) for each in sizes),
        failures_without_outage=max(min(copies - min_size, (monitors - 1) // 2), 0),
        failures_without_loss=max(copies - 1, 0),
    )


def host_sizes(osds: Iterable[Osd], device_class: str = "") -> dict[str, int]:
    """Counts the OSDs that are meant to hold data, also if they are down."""
    sizes: Counter[str] = Counter()
    for each in _of_class(osds, device_class):
        if each.is_in and not each.is_destroyed:
            sizes[each.host] += each.size
    return dict(sizes)


def shortage(maps: Maps, hosts: Collection[str] = (), osds: Collection[int] = ()) -> str:
    """Why the running OSDs could not hold all copies without these hosts and OSDs. Empty if the data fits."""
    remaining = _remaining(maps, hosts, osds)
    for pool in sorted(maps.pools, key=lambda each: -each.stored):
        if (count := len(_domains(remaining, pool))) < pool.size:
            values = {"pool": pool.name, "size": pool.size, "count": count}
            if pool.failure_domain == "osd":
                return Message("Pool {pool} needs {size} OSDs, and only {count} would remain.", **values)
            return Message("Pool {pool} needs OSDs on {size} nodes, and only {count} would remain.", **values)
    if maps.pools and not maps.has_manager:
        return Message("The usage of the OSDs is unknown, because no Ceph manager is responding.")
    if (fill := fullness(maps, hosts, osds)) >= maps.nearfull_ratio:
        return Message(
            "The remaining OSDs would be {percent} % full, and the limit is {limit} %.",
            percent=f"{100 * fill:.0f}",
            limit=f"{100 * maps.nearfull_ratio:.0f}",
        )
    return ""


def fullness(maps: Maps, hosts: Collection[str] = (), osds: Collection[int] = ()) -> float:
    """The used fraction of the fullest host, after Ceph has restored the copies that it has hosts for."""
    remaining, fill = _remaining(maps, hosts, osds), 0.0
    for device_class in {each.device_class for each in maps.pools}:
        pools = [each for each in maps.pools if device_class in ("", each.device_class)]
        sizes = sorted(filter(None, host_sizes(remaining, device_class).values()), reverse=True)
        for largest in range(len(sizes)):
            fill = max(fill, sum(_beyond(each, largest, len(sizes)) for each in pools) / sum(sizes[largest:]))
    overhead = sum(each.used for each in maps.osds) - sum(map(_raw, maps.pools))
    return fill + max(overhead, 0) / max(sum(each.size for each in maps.osds), 1)


def copies_left(maps: Maps, pool: Pool, hosts: Collection[str] = (), osds: Collection[int] = ()) -> int:
    """Of the pool's worst placement group, without these hosts and OSDs and those that are down."""
    # An OSD that is out still counts until its copies are restored elsewhere.
    is_degraded = any("degraded" in each or "undersized" in each for each in maps.pg_states)
    holding = [each for each in maps.osds if each.is_in or (each.pgs if each.is_up else is_degraded)]
    failed = [each for each in holding if not each.is_up or each.host in hosts or each.id in osds]
    return max(min(pool.size, len(_domains(holding, pool))) - len(_domains(failed, pool)), 0)


def copies_needed(pool: Pool) -> int:
    """To restore the data. The number of an erasure code's data chunks is at most min_size."""
    return pool.min_size if pool.is_erasure else 1


def impact(maps: Maps, hosts: Collection[str] = (), osds: Collection[int] = ()) -> Impact:
    monitors = sum(each.is_up and each.host not in hosts for each in maps.monitors)
    has_quorum = 2 * monitors > len(maps.monitors)
    left = {pool: copies_left(maps, pool, hosts, osds) for pool in maps.pools}
    return Impact(
        has_quorum=has_quorum,
        is_paused="pause" in maps.flags,
        degraded=tuple(pool.name for pool, count in left.items() if count < pool.size),
        blocked=tuple(pool.name for pool, count in left.items() if count < pool.min_size or not has_quorum),
        lost=tuple(pool.name for pool, count in left.items() if count < copies_needed(pool)),
        shortage=shortage(maps, hosts, osds),
    )


def tolerance(maps: Maps) -> str:
    """Whether the storage would stay available if one more host failed now. Empty without pools, and in an outage."""
    now = impact(maps)
    if now.is_paused:
        return PAUSED
    if not maps.pools or (now.blocked and not maps.is_active):
        return ""
    mds_hosts = {each.host for each in maps.metadata_servers if each.is_up and maps.file_systems}
    hosts = mds_hosts | {one.host for one in maps.osds if one.is_up} | {one.host for one in maps.monitors if one.is_up}
    if critical := [host for host in sorted(hosts) if host and (mds_hosts == {host} or impact(maps, (host,)).blocked)]:
        names = listed(critical, NAMES_MAX)
        return Message("The storage can become unavailable if one of these nodes fails: {names}.", names=names)
    is_intact = maps.is_clean and all(each.is_active for each in maps.file_systems)
    return Message("The storage stays available if any one node fails.") if is_intact else ""


def _of_class(osds: Iterable[Osd], device_class: str) -> list[Osd]:
    return [each for each in osds if device_class in ("", each.device_class)]


def _remaining(maps: Maps, hosts: Collection[str], osds: Collection[int]) -> list[Osd]:
    # An OSD with the CRUSH weight 0 is being drained, and accepts no data.
    has_weights = any(each.crush_weight for each in maps.osds)
    accepting = (each for each in maps.osds if each.is_up and each.is_in and (each.crush_weight or not has_weights))
    return [each for each in accepting if each.host not in hosts and each.id not in osds]


def _domains(osds: Iterable[Osd], pool: Pool) -> set[int | str]:
    return {each.id if pool.failure_domain == "osd" else each.host for each in _of_class(osds, pool.device_class)}


def _raw(pool: Pool) -> int:
    """`used` lacks the copies that are missing now."""
    return pool.used if pool.is_erasure else max(pool.used, pool.stored * pool.size)


def _beyond(pool: Pool, largest: int, hosts: int) -> float:
    """The bytes that the other hosts must hold, even if each of the largest ones has a whole copy."""
    if pool.failure_domain == "osd":
        return 0 if largest else _raw(pool)
    return _raw(pool) / pool.size * max(min(pool.size, hosts) - largest, 0)
