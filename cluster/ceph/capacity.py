"""How much data fits on a set of OSDs, and which failures it survives.

A host holds at most one copy of an object, so a host that is much larger than the others cannot be filled. The figures
assume that the balancer has spread the data evenly.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Mapping
from functools import cached_property

from msgspec import Struct

from cluster.ceph import crush
from cluster.ceph.maps import Maps, Osd, Pool, Rule
from cluster.message import Message

NEARFULL_RATIO = 0.85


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


class Room:
    """Where the pools' data would be if Ceph restored all copies on those of these OSDs that accept data.

    If `maps` have a changed pool, `measured` are those in which the usage of the OSDs and the pools agree."""

    def __init__(self, maps: Maps, osd_ids: Collection[int], measured: Maps | None = None) -> None:
        self._maps, self._measured = maps, measured or maps
        self._osds = [each for each in maps.osds if each.id in osd_ids and each.accepts_data]

    def placed(self, pool: Pool) -> int:
        return crush.placed(pool, self._osds)

    @cached_property
    def fill(self) -> float:
        """The used fraction of the fullest OSDs. Every set of OSDs must hold the copies that fit nowhere else."""
        copy_bytes: Counter[tuple[Rule, int]] = Counter()
        for pool in self._maps.pools:
            copy_bytes[pool.rule, pool.size] += _raw(pool) // pool.size
        fill, everything = 0.0, {each.id for each in self._osds}
        for osds in (each for rule, size in copy_bytes for each in self._bottlenecks(rule, size)):
            others = everything.difference(each.id for each in osds)
            needed = sum(one * crush.copies(rule, size, self._osds, others) for (rule, size), one in copy_bytes.items())
            fill = max(fill, needed / max(sum(each.size for each in osds), 1))
        measured = self._measured
        overhead = sum(each.used for each in measured.osds) - sum(map(_raw, measured.pools))
        return fill + max(overhead, 0) / max(sum(each.size for each in measured.osds), 1)

    def shortage(self) -> str:
        """Why the OSDs could not hold all copies below the level at which Ceph warns. Empty if the data fits."""
        maps = self._maps
        for pool in sorted(maps.pools, key=lambda each: -each.stored):
            if (count := self.placed(pool)) < pool.size:
                return _too_few(pool, count)
        if maps.pools and not maps.has_manager:
            return Message("The usage of the OSDs is unknown, because no Ceph manager is responding.")
        if self.fill >= maps.nearfull_ratio:
            return Message(
                "The remaining OSDs would be {percent} % full, and the limit is {limit} %.",
                percent=f"{100 * self.fill:.0f}",
                limit=f"{100 * maps.nearfull_ratio:.0f}",
            )
        return ""

    def _bottlenecks(self, rule: Rule, size: int) -> Iterator[list[Osd]]:
        """The rule's OSDs, and what remains without its largest failure domains, which take only one copy each."""
        domains = crush.domains(rule.failure_domain, crush.candidates(rule, self._osds))
        domains.sort(key=lambda osds: -sum(each.size for each in osds))
        for largest in range(min(size, len(domains))):
            yield [each for osds in domains[largest:] for each in osds]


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


def host_sizes(osds: Iterable[Osd]) -> dict[str, int]:
    """Counts the OSDs that are meant to hold data, also if they are down."""
    sizes: Counter[str] = Counter()
    for each in osds:
        if each.is_in and not each.is_destroyed:
            sizes[each.host] += each.size
    return dict(sizes)


def _raw(pool: Pool) -> int:
    """`used` lacks the copies that are missing now."""
    return pool.used if pool.is_erasure else max(pool.used, pool.stored * pool.size)


def _too_few(pool: Pool, count: int) -> str:
    values, domain = {"pool": pool.name, "size": pool.size, "count": count}, pool.rule.failure_domain
    if domain == "osd":
        return Message("Pool {pool} needs {size} OSDs, and only {count} would remain.", **values)
    if domain == "host":
        return Message("Pool {pool} needs OSDs on {size} nodes, and only {count} would remain.", **values)
    return Message(
        "Pool {pool} needs OSDs in {size} buckets of type {type}, and only {count} would remain.", type=domain, **values
    )
