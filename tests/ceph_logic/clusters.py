"""Ceph's maps for hosts with one-letter names."""

from msgspec.structs import replace

from cluster.ceph.maps import FileSystem, Maps, Osd, Pool, Rule, Service, Take

FILES = (FileSystem(name="files", metadata_pool="", data_pools=(), is_active=True),)


def services(hosts, *states, **more):
    """An upper-case host is down."""
    rows = zip(hosts, (*states, *["standby"] * len(hosts)), strict=False)
    return tuple(Service(name=h.lower(), host=h.lower(), is_up=h.islower(), state=state, **more) for h, state in rows)


def ceph(disks="abc", mons="abc", pool=None, **changes):
    """Each letter of `disks` is an OSD of 1000 bytes."""
    osds = tuple(
        Osd(id=n, host=host.lower(), is_up=host.islower(), size=1000, crush_weight=1) for n, host in enumerate(disks)
    )
    maps = Maps(fsid="f", osds=osds, monitors=services(mons), pools=(Pool(id=1, name="vms", **pool or {}),))
    return replace(maps, **{"managers": services("ab", "active"), "pg_states": {"active+clean": 8}} | changes)


def with_osd(maps, number, **changes):
    return replace(maps, osds=tuple(replace(each, **changes) if each.id == number else each for each in maps.osds))


def rule(domain="host", device_class=""):
    return Rule(1, f"by-{domain}", (Take("default", device_class, ((domain, 0),)),))
