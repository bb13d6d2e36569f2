"""Ceph's state after an operation, and the failures that it then survives."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Sequence

from msgspec.structs import replace

from cluster.ceph import capacity, crush, failures, safety
from cluster.ceph.disks import OsdSpec
from cluster.ceph.maps import Kind, Maps, Osd, Pool, Service
from cluster.ceph.operations.record import Step


def after(maps: Maps, steps: Sequence[Step], without: Collection[int], leaving: str) -> Maps:
    """With the daemons that the steps create, and without these OSDs and the services of the node `leaving`."""

    def services(kind: Kind) -> tuple[Service, ...]:
        new = (Service(name=one.daemon.id, host=one.node) for one in steps if one.daemon and one.daemon.kind == kind)
        return *(each for each in safety.services(maps, kind) if not leaving or each.host != leaving), *new

    kept = (each for each in maps.osds if each.is_in and not each.is_destroyed and each.id not in without)
    specs = [(step.node, step.spec) for step in steps if step.action == "create-osd" and step.spec]
    return replace(
        maps,
        osds=(*kept, *(new_osd(maps, -index, node, spec) for index, (node, spec) in enumerate(specs, 1))),
        pools=tuple(replace(each, groups=frozenset(), placed=None) for each in maps.pools),
        monitors=services("mon"),
        metadata_servers=services("mds"),
    )


def new_osd(maps: Maps, number: int, node: str, spec: OsdSpec) -> Osd:
    """It joins the CRUSH bucket of its node, wherever that is."""
    size = spec.disk.size // max(len(spec.siblings), 1)
    return Osd(
        id=number,
        host=node,
        size=size,
        crush_weight=size / 2**40,
        device_class=spec.crush_class,
        location=next((each.location for each in maps.osds if each.bucket("host") == node), ()),
    )


def resilience(maps: Maps, copies: tuple[int, int] | None) -> capacity.Resilience:
    """The capacity is for `copies` (size and min_size), or else for those of the largest replicated pool.

    The failures are those that every pool survives, in addition to what is down."""
    pools = sorted(maps.data_pools, key=lambda each: -each.stored)
    size, min_size = copies or next(((each.size, each.min_size) for each in pools if not each.is_erasure), (3, 2))
    best = capacity.resilience(capacity.host_sizes(maps.osds), len(maps.monitors), size, min_size, maps.nearfull_ratio)
    spare = [best.failures_without_outage, sum(each.is_up for each in maps.monitors) - len(maps.monitors) // 2 - 1]
    spare += [_spare_hosts(maps, each, each.min_size) for each in pools]
    if maps.file_systems:
        spare.append(len({each.host for each in maps.metadata_servers if each.is_up}) - 1)
    is_short = any(failures.impact(maps, [host]).shortage for host in capacity.host_sizes(maps.osds))
    return replace(
        best,
        usable_after_failure=0 if is_short else best.usable_after_failure,
        failures_without_outage=max(min(spare), 0),
        failures_without_loss=min(
            (_spare_hosts(maps, each, each.copies_needed) for each in pools),
            default=best.failures_without_loss,
        ),
    )


def _spare_hosts(maps: Maps, pool: Pool, needed: int) -> int:
    """At worst, the hosts fail that are intact so far, and have the most OSDs."""
    osds = crush.candidates(pool.rule, maps.osds)
    damaged = {each.host for each in osds if not each.is_up and pool.rule.failure_domain != "osd"}
    counts = Counter(each.host for each in osds if each.is_up and each.host not in damaged)
    hosts = [host for host, _count in counts.most_common(pool.size)]
    return sum(failures.impact(maps, hosts[: index + 1]).copies[pool.name] >= needed for index in range(len(hosts)))
