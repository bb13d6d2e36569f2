"""Removes all Ceph daemons of a node, or Ceph as a whole."""

from __future__ import annotations

import contextlib
import re
from collections.abc import Awaitable, Callable

from cluster.ceph import config, placement, safety
from cluster.ceph.maps import RESTART_ORDER, Maps
from cluster.errors import Conflict, Unavailable
from cluster.message import Message, joined
from cluster.node.ceph.components.configuration import Configuration
from cluster.node.ceph.components.context import Context
from cluster.node.ceph.components.monitors import Monitors
from cluster.node.ceph.components.osds import Osds
from cluster.node.ceph.components.services import Services
from cluster.node.ceph.host.interface import Log
from cluster.storage import definition

_IMAGE = re.compile(r"\b(?:vm|base)-([0-9]{1,9})-")


class Removal:
    def __init__(
        self, context: Context, configuration: Configuration, monitors: Monitors, services: Services, osds: Osds
    ) -> None:
        self._ceph, self._configuration = context, configuration
        self._monitors, self._services, self._osds = monitors, services, osds

    async def check_remove_node(self, node: str, *, owner: str = "") -> None:
        """All daemons of another node must be down; of this node, the OSDs."""
        for daemon in self._ceph.daemons_on(node, await self._ceph.client.maps()):
            await self._ceph.check_destroy(daemon, node, owner)

    async def remove_node(self, node: str, log: Log, *, owner: str = "", cleanup: bool = False) -> None:
        """Repeatable. If a dead node returns, it deletes its daemons' data, and with `cleanup` wipes their disks."""
        ceph = self._ceph
        async with ceph.lock.held(owner, Message("Remove {node} from Ceph", node=node)) as owner:
            await self.check_remove_node(node, owner=owner)
            if node != ceph.node:
                await self._identify_incomplete_osds(node, log)
            for daemon in reversed(ceph.daemons_on(node, await ceph.client.maps())):
                if daemon.kind == "osd":
                    await self._osds.destroy(int(daemon.id), log, cleanup=cleanup, owner=owner, node=node)
                elif daemon.kind == "mon":
                    await self._monitors.destroy(daemon.id, log, owner=owner, node=node)
                else:
                    await self._services.destroy(daemon, log, owner=owner, node=node)

    async def check_purge(
        self, describe_guest: Callable[[int], str] = str, *, owner: str = "", force: bool = False
    ) -> Maps | None:
        """Refuses while Ceph has a pool, an OSD or a storage. A refusal names the guests with `describe_guest`.

        Returns None if Ceph has never run, or with `force` if it does not respond."""
        ceph, maps = self._ceph, None
        safety.refuse(config.FOREIGN if config.is_foreign(ceph.store.tree) else "")
        ceph.lock.check_step(owner)
        if not config.is_established(ceph.store.tree):
            return None
        try:
            maps = await ceph.client.maps()
        except Unavailable as error:
            if obstacle := self._abandonment_obstacle(force):
                raise Conflict(joined([error.message, obstacle])) from None
        else:
            safety.refuse(safety.purge_obstacle(maps, [describe_guest(each) for each in await self._guests(maps)]))
        defined = definition.storages(ceph.store.tree.read(definition.PATH) or b"")
        used = (one.name for one in defined if one.kind in ("rbd", "cephfs") and not one.properties.get("monhost"))
        safety.refuse(safety.storage_obstacle(used))
        if maps and self._has_other_monitors(maps):
            await self.check_remove_node(ceph.node, owner=owner)
        return maps

    async def purge(
        self,
        log: Log,
        *,
        logs: bool = False,
        crashes: bool = False,
        owner: str = "",
        force: bool = False,
        connected_nodes: Callable[[], Awaitable[list[str]]] | None = None,
    ) -> None:
        """Deletes this node's daemons. With the last monitor, or without a quorum, Ceph is deleted on all nodes.

        `connected_nodes` returns the other nodes that reach Ceph, because this one may just be cut off."""
        ceph = self._ceph
        async with ceph.lock.held(owner, Message("Purge Ceph")) as owner:
            deployed, configured = config.deployment(ceph.store.tree), await self._configuration.configured_fsid()
            if force and deployed and deployed.is_established:
                log("Waiting for Ceph's monitors")
                with contextlib.suppress(Unavailable):  # an election must not count as a lost quorum
                    await ceph.wait.command("status")
                    force = False
                if force and connected_nodes and (nodes := safety.names(await connected_nodes())):
                    raise Conflict(
                        Message(
                            "Ceph still responds on {nodes}. Check this node's network and Ceph packages.", nodes=nodes
                        )
                    )
            maps = await self.check_purge(owner=owner, force=force)
            if maps and self._has_other_monitors(maps):
                await self.remove_node(ceph.node, log, owner=owner)
                log("The configuration and keys are kept, because other nodes still have monitors")
            elif deployed:
                log("Deleting Ceph's configuration and keys")
                await ceph.records.purge(deployed, abandon=force)
            for kind in reversed(RESTART_ORDER):
                async with ceph.changing(kind):
                    for entry in placement.entries_of(ceph.store.tree, ceph.node):
                        if (entry.kind, entry.state) == (kind, "removed"):
                            await ceph.discard(ceph.node, entry, log)
            if configured and await ceph.host.fsid() == configured:
                if left := safety.names(await ceph.host.daemons()):
                    safety.refuse(Message("/var/lib/ceph still has data of {daemons}. Delete it first.", daemons=left))
                await ceph.host.purge(logs=logs, crashes=crashes)
            await self._configuration.sync()

    def _abandonment_obstacle(self, force: bool) -> str:
        """A node without a monitor may only lack the packages or the network to reach a healthy Ceph."""
        hosts = {node for daemon, node in placement.all_daemons(self._ceph.store.tree).items() if daemon.kind == "mon"}
        if hosts and self._ceph.node not in hosts:
            return Message("Run the purge on a node with a monitor: {nodes}.", nodes=safety.names(sorted(hosts)))
        if force:
            return ""
        return Message(
            "Ceph may still hold data. Restore its quorum, or run 'pveceph purge --force' to delete Ceph and all of "
            "its data on every node."
        )

    def _has_other_monitors(self, maps: Maps) -> bool:
        own = {each.id for each in self._ceph.daemons_on(self._ceph.node, maps) if each.kind == "mon"}
        return any(each.name not in own for each in maps.monitors)

    async def _guests(self, maps: Maps) -> list[int]:
        """Listing the images would hang while data is unavailable."""
        pools = [each.name for each in maps.data_pools if "rbd" in each.applications and maps.is_active]
        images = [image for pool in pools for image in await self._ceph.client.images(pool)]
        return sorted({int(found[1]) for each in images if (found := _IMAGE.search(each))})

    async def _identify_incomplete_osds(self, node: str, log: Log) -> None:
        """The node may have died while it was creating an OSD, which then has no host in Ceph's maps."""
        ceph = self._ceph
        ids = {each.uuid: str(each.id) for each in (await ceph.client.maps()).osds}
        for entry in placement.entries_of(ceph.store.tree, node):
            if not entry.id and entry.uuid in ids:
                await ceph.records.put(node, placement.Entry("osd", ids[entry.uuid], uuid=entry.uuid))
            elif not entry.id:
                await ceph.discard(node, entry, log)
