"""Decides whether daemons may stop or be destroyed. Ceph's answers can be seconds old, so one is never enough."""

from __future__ import annotations

import asyncio
import errno
from collections.abc import Awaitable, Callable, Collection

from cluster.ceph import safety
from cluster.ceph.maps import Daemon, Maps
from cluster.errors import Unavailable
from cluster.message import Message, clipped
from cluster.node.ceph.client import CephClient, CephRefusal
from cluster.node.ceph.lock import CephLock

PAUSE_S = 6.0  # OSDs report their placement groups every five seconds
REPORT_POLLS, POLLS_PER_PAUSE = 30, 6
QUORUM_CHECK_KEY = "quire/quorum-check"


class StopApproval:
    """An `obstacle` is one answer, for dialogs and early refusals. Only `approve...` permits the change."""

    def __init__(self, client: CephClient, lock: CephLock, pause_s: float) -> None:
        self._client, self._lock, self._pause_s = client, lock, pause_s

    async def obstacle(self, daemons: Collection[Daemon]) -> str:
        """Why these daemons must not stop together now, if so. An unreachable Ceph is an obstacle too."""
        if all(each.kind == "mgr" for each in daemons):
            return ""
        try:
            maps = await self._client.maps()
            if reason := safety.stop_obstacle(maps, daemons):
                return reason
            osds = [each.id for each in daemons if each.kind == "osd" and safety.is_up(maps, each)]
            if osds and maps.data_pools:
                await self._client.command("osd ok-to-stop", ids=osds)
        except (CephRefusal, Unavailable) as error:
            return _unconfirmed(daemons, error.message)
        return self._departure(maps)

    async def approve(self, daemons: Collection[Daemon], owner: str) -> None:
        """Raises Conflict with the reason. `owner` must hold the lock until the daemons are down, or up again."""
        if any(each.kind != "mgr" for each in daemons):
            await self._twice(lambda: self.obstacle(daemons), daemons, owner)

    async def destroy_obstacle(self, daemon: Daemon) -> str:
        """Raises Unavailable."""
        maps = await self._client.maps()
        return await self._removal_obstacle(maps, daemon) or self._departure(maps)

    async def _removal_obstacle(self, maps: Maps, daemon: Daemon) -> str:
        if daemon.kind != "osd":
            return safety.service_removal_obstacle(maps, daemon)
        is_drained = maps.has_manager and not maps.is_active and await self.is_drained(daemon)
        return safety.osd_removal_obstacle(maps, int(daemon.id), is_drained=is_drained)

    async def approve_destroy(self, daemon: Daemon, owner: str) -> None:
        """Raises Conflict or Unavailable."""
        if not await self.await_reports([daemon]):
            safety.refuse(
                await self.destroy_obstacle(daemon)
                or Message("Ceph has not confirmed that all data is available without {osd}. Try again.", osd=daemon)
            )
        await self._twice(lambda: self.destroy_obstacle(daemon), [daemon], owner)

    async def await_reports(self, stopped: Collection[Daemon]) -> bool:
        """Returns False if placement groups still list one of these OSDs. Raises CephRefusal and Unavailable.

        At first they always do. Then they are inactive while they peer, which the monitors report even later."""
        osds = {int(each.id) for each in stopped if each.kind == "osd"}
        if not osds or not (await self._client.maps()).data_pools:
            return True
        for _ in range(REPORT_POLLS):
            report = await self._client.command("pg dump", dumpcontents=["pgs_brief"])  # ls-by-osd needs it up
            groups, maps = report.get("pg_stats", ()), await self._client.maps()
            is_listed = any(osds.intersection(each["acting"]) for each in groups)
            if not is_listed and maps.is_active and all(each["state"] in maps.pg_states for each in groups):
                break
            await asyncio.sleep(self._pause_s / POLLS_PER_PAUSE)
        return not is_listed

    async def is_drained(self, osd: Daemon) -> bool:
        """Ceph's own verdict that no data depends on the OSD."""
        try:
            report = await self._client.command("osd safe-to-destroy", ids=[osd.id])
        except CephRefusal as error:
            if error.errno not in (errno.EAGAIN, errno.EBUSY):
                raise
            return False
        # With JSON output, the command succeeds even if the OSD is not safe.
        return isinstance(report, dict) and int(osd.id) in report.get("safe_to_destroy", ())

    async def pause(self) -> None:
        """Until Ceph's reports include what has happened so far."""
        await asyncio.sleep(self._pause_s)

    async def refresh_quorum(self) -> None:
        """A failed monitor stays in the quorum for a while, but a write needs every member or a new election."""
        await self._client.command("config-key set", key=QUORUM_CHECK_KEY, val="1")

    async def _twice(self, obstacle: Callable[[], Awaitable[str]], daemons: Collection[Daemon], owner: str) -> None:
        self._check_held(owner)
        safety.refuse(await obstacle())
        await asyncio.sleep(self._pause_s)
        if any(each.kind == "mon" for each in daemons):
            try:
                await self.refresh_quorum()
            except Unavailable as error:
                safety.refuse(_unconfirmed(daemons, error.message))
        safety.refuse(await obstacle())
        self._check_held(owner)

    def _departure(self, maps: Maps) -> str:
        """A host's daemons stop last, so the safety rules would still count on them."""
        node = next((node for daemon, node in self._lock.departing().items() if safety.is_up(maps, daemon)), "")
        return node and Message("{node} is rebooting or shutting down.", node=node)

    def _check_held(self, owner: str) -> None:
        self._lock.check(owner)
        if self._lock.holder() is None:
            safety.refuse(Message("The lock of this Ceph operation has expired. Try again."))


def _unconfirmed(daemons: Collection[Daemon], reason: str) -> str:
    return Message(
        "Ceph has not confirmed that {daemons} can stop: {reason}",
        daemons=safety.names(daemons),
        reason=clipped(reason, 300),
    )
