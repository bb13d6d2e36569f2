"""Finds the node of each daemon. Ceph's maps decide, and the store's records add what Ceph does not know."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from msgspec.structs import replace

from cluster.ceph.maps import Daemon, Kind, Maps, Osd, Service
from cluster.ceph.placement import Entry

Records = Mapping[str, Sequence[Entry]]  # of every node, also of those without a daemon


def located(maps: Maps, records: Records, *, with_stopped: bool = False) -> Maps:
    """Ceph knows only host names, which need not be node names. It forgets managers and metadata servers that stop."""
    entries = [(node, each) for node, its in records.items() for each in its if each.state != "removed"]
    by_uuid = {each.uuid: node for node, each in entries if each.uuid}

    def services(kind: Kind, known: tuple[Service, ...]) -> tuple[Service, ...]:
        recorded = {each.id: node for node, each in entries if each.kind == kind}
        found = [replace(each, host=recorded.get(each.name, each.host)) for each in known]
        if with_stopped and kind != "mon":
            stopped = sorted(recorded.keys() - {each.name for each in known})
            found += [Service(name=name, host=recorded[name], is_up=False, state="stopped") for name in stopped]
        return tuple(found)

    def node_of(osd: Osd) -> str:
        """Its disk may have moved, and its CRUSH bucket may have any name."""
        reported = (each for each in (osd.hostname, osd.host) if each in records)
        return next(reported, by_uuid.get(osd.uuid, osd.host))

    return replace(
        maps,
        monitors=services("mon", maps.monitors),
        managers=services("mgr", maps.managers),
        metadata_servers=services("mds", maps.metadata_servers),
        osds=tuple(replace(each, host=node_of(each)) for each in maps.osds),
    )


def nodes_of(maps: Maps, records: Records) -> dict[Daemon, str]:
    """The node of each daemon, including those that are stopped or half changed. `maps` are `located`."""
    found = {
        each.daemon: node
        for node, entries in records.items()
        for each in entries
        if each.id and each.state != "removed" and (each.kind != "osd" or each.state != "ready")
    }
    return found | {each.daemon: each.host for each in maps.osds if each.host}


def daemons_on(node: str, maps: Maps, nodes: Mapping[Daemon, str]) -> set[Daemon]:
    """`nodes_of` has those that are down, and the maps have those that were created with Ceph's own tools."""
    return {each for each in (*nodes, *maps.daemons_on(node)) if nodes.get(each, node) == node}


def corrected(maps: Maps, records: Records) -> dict[str, list[Entry]]:
    """Without the OSDs that Ceph no longer has, and with each moved one on its new node. `maps` are `located`.

    An unfinished entry is left to its own node. That of a destroyed OSD stays, because only it identifies the disk."""
    osds = {each.uuid: each for each in maps.osds if not each.is_destroyed}
    destroyed = {(str(each.id), each.host) for each in maps.osds if each.is_destroyed}
    found: dict[str, dict[str, Entry]] = {node: {} for node in records}
    for node, entries in records.items():
        for each in entries:
            if each.kind != "osd" or each.state != "ready" or (each.id, node) in destroyed:
                found[node][each.key] = each
            elif osd := osds.get(each.uuid):
                found.get(osd.host, found[node]).setdefault(each.key, each)
    return {node: list(entries.values()) for node, entries in found.items()}
