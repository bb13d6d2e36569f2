"""Ceph's state after an operation, and the failures that it then survives."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Sequence

from msgspec.structs import replace

from cluster.ceph import capacity, safety
from cluster.ceph.maps import Kind, Maps, Osd, Pool, Service
from cluster.ceph.operations.record import Step


def after(maps: Maps, steps: Sequence[Step], without: Collection[int], leaving: str) -> Maps:
    """With the daemons that the steps create, and without these OSDs and the services of the node `leaving`."""

    def services(kind: Kind) -> tuple[Service, ...]:
        new = (Service(name=one.daemon.id, host=one.node) for one in steps if one.daemon and one.daemon.kind == kind)
        return *(each for each in safety.services(maps, kind) if not leaving or each.host != leaving), *new

    kept = (each for each in maps.osds if each.is_in and not each.is_destroyed and each.id not in without)
    added = (
        Osd(id=-index, host=step.node, size=spec.disk.size, device_class=spec.device_class or spec.disk.device_class)
        for index, step in enumerate(steps, 1)
        if step.action == "create-osd" and (spec := step.spec)
    )
    return replace(maps, osds=(*kept, *added), monitors=services("mon"), metadata_servers=services("mds"))


def resilience(maps: Maps, copies: tuple[int, int] | None) -> capacity.Resilience:
    """The capacity is for `copies` (size and min_size), or else for those of the largest replicated pool.

    The failures are those that every pool survives, in addition to what is down."""
    pools = sorted(safety.data_pools(maps), key=lambda each: -each.stored)
    size, min_size = copies or next(((each.size, each.min_size) for each in pools if not each.is_erasure), (3, 2))
    best = capacity.resilience(capacity.host_sizes(maps.osds), len(maps.monitors), size, min_size, maps.nearfull_ratio)
    spare = [best.failures_without_outage, sum(each.is_up for each in maps.monitors) - len(maps.monitors) // 2 - 1]
    spare += [_spare_hosts(maps, each, each.min_size) for each in pools]
    if maps.file_systems:
        spare.append(len({each.host for each in maps.metadata_servers if each.is_up}) - 1)
    # The weights of the new OSDs are not known yet.
    unweighted = replace(maps, osds=tuple(replace(each, crush_weight=0.0) for each in maps.osds))
    is_short = any(capacity.shortage(unweighted, [host]) for host in capacity.host_sizes(maps.osds))
    return replace(
        best,
        usable_after_failure=0 if is_short else best.usable_after_failure,
        failures_without_outage=max(min(spare), 0),
        failures_without_loss=min(
            (_spare_hosts(maps, each, capacity.copies_needed(each)) for each in pools),
            default=best.failures_without_loss,
        ),
    )


def _spare_hosts(maps: Maps, pool: Pool, needed: int) -> int:
    """At worst, the hosts fail that are intact so far, and have the most OSDs."""
    osds = [each for each in maps.osds if pool.device_class in ("", each.device_class)]
    damaged = {each.host for each in osds if not each.is_up and pool.failure_domain != "osd"}
    counts = Counter(each.host for each in osds if each.is_up and each.host not in damaged)
    hosts = [host for host, _count in counts.most_common(pool.size)]
    return sum(capacity.copies_left(maps, pool, hosts[: index + 1]) >= needed for index in range(len(hosts)))
