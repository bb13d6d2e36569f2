"""Ceph's maps as they would be after a change. `forecast.py` judges the result."""

from __future__ import annotations

from collections.abc import Collection

from msgspec.structs import replace

from cluster.ceph.maps import Daemon, Kind, Maps, Pool, Service


def stopped(maps: Maps, daemons: Collection[Daemon]) -> Maps:
    def services(kind: Kind, known: tuple[Service, ...]) -> tuple[Service, ...]:
        return tuple(replace(each, is_up=False) if Daemon(kind, each.name) in daemons else each for each in known)

    return replace(
        maps,
        monitors=services("mon", maps.monitors),
        metadata_servers=services("mds", maps.metadata_servers),
        osds=tuple(replace(each, is_up=False) if each.daemon in daemons else each for each in maps.osds),
    )


def failed(maps: Maps, hosts: Collection[str]) -> Maps:
    return stopped(maps, {daemon for host in hosts for daemon in maps.daemons_on(host)}) if hosts else maps


def deleted(maps: Maps, daemons: Collection[Daemon]) -> Maps:
    return replace(
        maps,
        monitors=tuple(each for each in maps.monitors if Daemon("mon", each.name) not in daemons),
        metadata_servers=tuple(each for each in maps.metadata_servers if Daemon("mds", each.name) not in daemons),
        osds=tuple(each for each in maps.osds if each.daemon not in daemons),
    )


def marked_out(maps: Maps, osd_ids: Collection[int]) -> Maps:
    """The OSDs keep running until their data has moved."""
    return replace(maps, osds=tuple(replace(each, is_in=False) if each.id in osd_ids else each for each in maps.osds))


def marked_in(maps: Maps, osd_ids: Collection[int]) -> Maps:
    osds = tuple(replace(each, is_in=True) if each.id in osd_ids else each for each in maps.osds)
    return replace(maps, osds=osds, pools=tuple(replace(each, placed=None) for each in maps.pools))


def with_pool(maps: Maps, pool: Pool) -> Maps:
    """Adds it, or replaces the pool of that name."""
    others = without_pool(maps, pool.name).pools
    return replace(maps, pools=(*others, pool))


def without_pool(maps: Maps, name: str) -> Maps:
    return replace(maps, pools=tuple(each for each in maps.pools if each.name != name))
