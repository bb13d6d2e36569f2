"""Makes the store's records follow the changes that were made with Ceph's own tools."""

from __future__ import annotations

from cluster.ceph import config, locating, placement, safety
from cluster.ceph.maps import Daemon, Maps
from cluster.ceph.placement import Entry
from cluster.formats.ceph_monitors import host_of
from cluster.node.ceph.components.context import Context


class Reconciler:
    """It only changes records. The data of a daemon that Ceph no longer has stays on its host."""

    def __init__(self, context: Context) -> None:
        self._ceph = context

    def is_due(self, maps: Maps) -> bool:
        """`maps` may be outdated."""
        records = placement.all_entries(self._ceph.store.tree)
        corrected = locating.corrected(maps, records)
        has_moved = any(set(corrected[node]) != set(entries) for node, entries in records.items())
        return has_moved or bool(self._unrecorded(maps) or self._former_monitors(maps))

    async def reconcile(self) -> None:
        """Any node corrects the OSDs of all nodes, because the node of an outdated record may be dead."""
        ceph = self._ceph
        records = placement.all_entries(ceph.store.tree)  # first: a newer record would contradict the maps
        maps = await ceph.client.maps()
        if maps.fsid != config.check_deployed(ceph.store.tree).fsid:
            return
        await ceph.records.correct(records, locating.corrected(maps, records))
        for entry in self._former_monitors(maps):
            await self._forget(entry)
        for daemon in self._unrecorded(maps):
            await self._adopt(daemon)

    def _entries(self) -> tuple[Entry, ...]:
        return placement.entries_of(self._ceph.store.tree, self._ceph.node)

    def _unrecorded(self, maps: Maps) -> list[Daemon]:
        keys = {each.key for each in self._entries()}
        daemons = (each for each in maps.daemons_on(self._ceph.node) if safety.is_up(maps, each))
        return [each for each in daemons if _entry_of(each, maps).key not in keys]

    def _former_monitors(self, maps: Maps) -> list[Entry]:
        monitors = (each for each in self._entries() if each.kind == "mon" and each.state == "ready")
        return [each for each in monitors if safety.service(maps, each.daemon) is None]

    async def _forget(self, entry: Entry) -> None:
        """While its data is on this host, the record stays, so that the monitor can be deleted or created again."""
        ceph = self._ceph
        if ceph.mutexes["mon"].locked():
            return
        async with ceph.mutexes["mon"]:
            has_data = entry.daemon in await ceph.host.daemons()
            if not has_data and entry in self._former_monitors(await ceph.client.maps()):
                await ceph.records.edit_conf(lambda conf: config.without_monitor(conf, entry.id, entry.address))
                await ceph.records.drop(ceph.node, entry)

    async def _adopt(self, daemon: Daemon) -> None:
        ceph = self._ceph
        if ceph.mutexes[daemon.kind].locked():
            return
        async with ceph.mutexes[daemon.kind]:
            if not (await ceph.host.daemons()).get(daemon):
                return
            if daemon not in self._unrecorded(maps := await ceph.client.maps()):
                return
            entry = _entry_of(daemon, maps)
            if entry.address:
                await ceph.records.edit_conf(lambda conf: config.with_monitor(conf, entry.id, entry.address))
            await ceph.records.put(ceph.node, entry)


def _entry_of(daemon: Daemon, maps: Maps) -> Entry:
    osd = maps.osd(int(daemon.id)) if daemon.kind == "osd" else None
    monitor = safety.service(maps, daemon) if daemon.kind == "mon" else None
    address = host_of(monitor.address) if monitor else ""
    return Entry(daemon.kind, daemon.id, address=address, uuid=osd.uuid if osd else "")
