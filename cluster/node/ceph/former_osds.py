"""Finds and wipes the disks whose OSDs neither run nor belong to this cluster's Ceph."""

from __future__ import annotations

import contextlib
from collections.abc import Sequence

from cluster.ceph import config, placement, safety
from cluster.ceph.disks import Disk, LocalOsd
from cluster.ceph.maps import Maps
from cluster.errors import Conflict, QuireError
from cluster.message import Message
from cluster.node.ceph.components.context import Context
from cluster.node.ceph.host.interface import Log


class FormerOsds:
    def __init__(self, context: Context) -> None:
        self._ceph = context

    async def among(self, disks: Sequence[Disk]) -> dict[str, str]:
        """What each such disk holds, by path. While Ceph does not respond, its own OSDs count as current."""
        ceph = self._ceph
        if not (candidates := [each for each in disks if each.ceph_devices]):
            return {}
        osds, daemons = await ceph.host.osds(), await ceph.host.daemons()
        entries = [each for its in placement.all_entries(ceph.store.tree).values() for each in its]
        states = {each.uuid: each.state for each in entries}
        are_current = all(each.uuid in states and daemons.get(each.daemon) for each in osds)
        maps = None if are_current else await self._maps()

        def is_former(osd: LocalOsd) -> bool:
            successor = maps.osd(osd.id) if maps else None
            is_id_reused = successor and successor.uuid != osd.uuid and successor.is_up and successor.host == ceph.node
            if states.get(osd.uuid, "ready") != "ready" or (daemons.get(osd.daemon) and not is_id_reused):
                return False
            if maps is None:
                deployed = config.deployment(ceph.store.tree)
                return osd.uuid not in states and (deployed is None or osd.fsid not in ("", deployed.fsid))
            return all(each.uuid != osd.uuid or each.is_destroyed for each in maps.osds)

        # A new OSD's volumes exist before they name it.
        is_creating = any(each.state == "creating" for each in placement.entries_of(ceph.store.tree, ceph.node))
        found = {}
        for disk in candidates:
            own = [each for each in osds if each.devices.intersection(disk.ceph_devices)]
            if all(map(is_former, own)) and (own or not is_creating):
                found[disk.path] = _content(own)
        return found

    async def wipe(self, disk: Disk, log: Log) -> None:
        """Raises Conflict unless it is still such a disk."""
        ceph = self._ceph
        async with ceph.changing("osd"):
            now = await ceph.host.disk(disk.path)
            if now.identity != disk.identity:
                raise Conflict(Message("{device} was replaced meanwhile.", device=disk.path))
            if not await self.among([now]):
                raise Conflict(now.obstacle)
            await ceph.host.wipe_osds(now, log)

    async def _maps(self) -> Maps | None:
        if config.is_established(self._ceph.store.tree):
            with contextlib.suppress(QuireError):
                return await self._ceph.client.maps()
        return None


def _content(osds: Sequence[LocalOsd]) -> str:
    if not osds:
        return Message("It holds the remains of a Ceph OSD.")
    return Message(
        "It holds the former {osds} of the Ceph cluster {fsid}.",
        osds=safety.names(each.daemon for each in osds),
        fsid=safety.names(sorted({each.fsid or "?" for each in osds})),
    )
