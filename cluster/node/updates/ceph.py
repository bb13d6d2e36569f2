"""The conditions that Ceph sets for this node's turn in a rolling update.

A Ceph cluster that Quire did not deploy is only queried, with the host's own `ceph` command.
"""

from __future__ import annotations

from collections.abc import Collection
from typing import TYPE_CHECKING

from cluster.ceph import config, placement, safety
from cluster.ceph.maps import Daemon, Osd, Service
from cluster.errors import Conflict, QuireError, Unavailable
from cluster.message import Message
from cluster.node.ceph.loader import CephLoader
from cluster.node.host import ceph_daemons
from cluster.node.host.system import System

if TYPE_CHECKING:
    from cluster.node.ceph.components.context import Context
    from cluster.node.ceph.downtime.service import CephDowntime

SERVER_PACKAGES = frozenset({"ceph-base", "ceph-mon", "ceph-mgr", "ceph-osd", "ceph-mds"})


class CephUpdate:
    def __init__(self, loader: CephLoader, system: System) -> None:
        self._loader, self._system = loader, system

    async def restart(self, user: str, outdated_nodes: Collection[str]) -> str:
        """Returns a UPID, or "" if no daemon has to restart."""
        return await (await self._loader.load()).operations.finish_upgrade(user, outdated_nodes)

    def is_deployed(self) -> bool:
        return self._loader.loaded is not None and config.is_established(self._ceph.store.tree)

    def nodes(self) -> set[str]:
        return set(placement.nodes(self._ceph.store.tree))

    async def is_outdated(self) -> bool:
        """Whether Ceph's packages are pending, or an earlier update has left the old daemons running."""
        if not self._daemons():
            return False
        if any(each["Package"] in SERVER_PACKAGES for each in await self._system.updates()):
            return True
        maps, installed = await self._ceph.client.maps(), await self._ceph.host.installed_version()
        daemons: tuple[Service | Osd, ...] = (*maps.monitors, *maps.managers, *maps.osds, *maps.metadata_servers)
        running = {each.version for each in daemons if each.is_up and each.host == self._ceph.node}
        return bool(installed and running - {"", installed})

    async def running(self) -> list[str]:
        if not self._daemons():
            return await self._system.ceph_daemons()
        return sorted(str(daemon) for daemon, runs in (await self._ceph.host.daemons()).items() if runs)

    async def obstacle(self) -> str:
        if not self._daemons():
            return await ceph_daemons.obstacle(await self.running())
        # The turn cannot end without the recovery.
        return await self._downtime.obstacle(self._downtime.update_owner) or await self.recovery()

    async def approval_obstacle(self) -> str:
        """If there is none, the node has the lock and `noout`. A refusal frees the lock for the repair."""
        if not self._daemons():
            return await ceph_daemons.confirmed_obstacle(await self.running())
        try:
            safety.refuse(await self.obstacle())
            await self._downtime.begin_update()
        except (Conflict, Unavailable) as error:
            await self.release()
            return error.message
        return ""

    async def release(self) -> None:
        if self._loader.loaded:
            await self._ceph.lock.release(self._downtime.update_owner)

    async def reboot_deferral(self) -> str:
        """A reboot would start this node's daemons with a new release before all monitors run it."""
        if not self._daemons() or not (kind := await self._downtime.upgrade_prerequisite()):
            return ""
        if kind == "mds":
            return Message(
                "The node was not rebooted: Ceph's metadata servers must be upgraded first. "
                "Start another update afterwards."
            )
        return Message(
            "The node was not rebooted: Ceph's monitors must be upgraded first. Start another update afterwards."
        )

    async def missing(self, before: Collection[str]) -> str:
        """About the daemons that ran before the update, and those without which Ceph cannot recover."""
        down = set(before).difference(await self.running())
        if daemons := self._daemons():
            try:
                maps = await self._ceph.client.maps()
            except QuireError as error:
                return error.message
            down = {str(each) for each in daemons if str(each) in down or not safety.is_up(maps, each)} & {*before}
            down |= {f"osd.{each.id}" for each in maps.osds if each.is_in and not (each.is_up or maps.is_clean)}
        return Message("Waiting for Ceph's {daemons}.", daemons=safety.names(sorted(down))) if down else ""

    async def recovery(self) -> str:
        """Not HEALTH_OK, which `noout` and unrelated warnings prevent."""
        if not self._daemons():
            return ""
        try:
            maps = await self._ceph.client.maps()
        except QuireError as error:
            return error.message
        is_clean = maps.is_clean or not maps.data_pools
        return "" if is_clean else Message("Waiting for Ceph's placement groups to become clean.")

    async def busy(self) -> str:
        try:
            self._ceph.lock.check()
        except Conflict as error:
            return error.message
        return ""

    def _daemons(self) -> list[Daemon]:
        return self._downtime.daemons() if self._loader.loaded else []

    @property
    def _downtime(self) -> CephDowntime:
        return self._loader.load_now().integration.downtime

    @property
    def _ceph(self) -> Context:
        return self._downtime.context
