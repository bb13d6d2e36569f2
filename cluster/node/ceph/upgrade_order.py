"""Ceph's upgrade order, for the reboots and restarts that would start this host's daemons from new packages."""

from __future__ import annotations

from collections.abc import Collection

from cluster.ceph import file_systems, releases
from cluster.ceph.maps import Daemon, Kind
from cluster.errors import Unavailable
from cluster.message import Message
from cluster.node.ceph.components.context import Context


async def prerequisite(ceph: Context, daemons: Collection[Daemon]) -> Kind | None:
    """The type of daemon that a rolling restart must upgrade before these restart. Raises Unavailable."""
    if not (kinds := {each.kind for each in daemons} - {"mon"}):
        return None
    maps, installed = await ceph.client.maps(), await ceph.host.installed_version()
    outdated = {each.version for each in maps.metadata_servers if each.is_up} - {"", installed}
    if "mds" in kinds and outdated and file_systems.cooperative_settings(await ceph.client.command("fs dump")):
        return "mds"
    is_ahead = any(0 < releases.major_of(each.version) < releases.major_of(installed) for each in maps.monitors)
    return "mon" if is_ahead else None


async def obstacle(ceph: Context, daemons: Collection[Daemon]) -> str:
    """Empty if Ceph does not respond: the safety rules then decide, and a restart may be the repair."""
    try:
        kind = await prerequisite(ceph, daemons)
    except Unavailable:
        return ""
    if kind == "mds":
        return Message("Ceph's metadata servers must be upgraded first. Update all nodes, then run a rolling restart.")
    if kind == "mon":
        return Message("Ceph's monitors must be upgraded first. Update all nodes, then run a rolling restart.")
    return ""
