"""Completes Ceph's maps with the store's record of the node of each daemon."""

from __future__ import annotations

from collections.abc import Mapping

from msgspec.structs import replace

from cluster.ceph.maps import Daemon, Kind, Maps, Service


def located(maps: Maps, nodes: Mapping[Daemon, str], *, with_stopped: bool = False) -> Maps:
    """Ceph knows only host names, which need not be node names. It forgets managers and metadata servers that stop."""

    def services(kind: Kind, known: tuple[Service, ...]) -> tuple[Service, ...]:
        recorded = {daemon.id: node for daemon, node in nodes.items() if daemon.kind == kind}
        found = [replace(each, host=recorded.get(each.name, each.host)) for each in known]
        if with_stopped and kind != "mon":
            stopped = sorted(recorded.keys() - {each.name for each in known})
            found += [Service(name=name, host=recorded[name], is_up=False, state="stopped") for name in stopped]
        return tuple(found)

    return replace(
        maps,
        monitors=services("mon", maps.monitors),
        managers=services("mgr", maps.managers),
        metadata_servers=services("mds", maps.metadata_servers),
        osds=tuple(
            each if each.host else replace(each, host=nodes.get(Daemon("osd", str(each.id)), "")) for each in maps.osds
        ),
    )
