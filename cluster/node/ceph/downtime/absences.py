"""Records a host's reboot or shutdown, from the request until its Ceph daemons are up again."""

from __future__ import annotations

import time
from collections.abc import Callable

from cluster.ceph import downtime, placement, safety
from cluster.ceph.downtime import Absence
from cluster.node.ceph.components.context import Context
from cluster.node.ceph.downtime import record

BEGIN_S = 120.0  # for systemd to begin a requested shutdown
RETURN_S = 600.0  # for the daemons to start after the boot; one with a failed disk never does


def lock_owner(node: str) -> str:
    return f"power/{node}"


class Absences:
    def __init__(self, context: Context, boot_id: Callable[[], str], is_shutting_down: Callable[[], bool]) -> None:
        self._ceph, self._boot_id, self._is_shutting_down = context, boot_id, is_shutting_down
        self._returned_s: float | None = None

    def all(self) -> dict[str, Absence]:
        return downtime.read(self._ceph.store.tree).absences

    async def begin(self) -> None:
        local = await self._ceph.host.daemons()
        recorded = placement.daemons_of(self._ceph.store.tree, self._ceph.node)
        stopped = tuple(str(each) for each in recorded if not local.get(each))
        absence, self._returned_s = Absence(self._boot_id(), int(time.time()), stopped), None
        await record.change(self._ceph.store, lambda latest: latest.absences.update({self._ceph.node: absence}))

    async def end(self, node: str) -> None:
        await self._ceph.lock.release(lock_owner(node))
        await record.change(self._ceph.store, lambda latest: latest.absences.pop(node, None))

    async def review(self, node: str) -> None:
        """`node` is this node, or one that is offline."""
        absence, holder = self.all().get(node), self._ceph.lock.holder()
        if absence is None:
            return
        age_s = abs(time.time() - absence.since)
        if node == self._ceph.node:
            if await self._has_returned(absence, age_s) and self.all().get(node) == absence:
                await self.end(node)
        elif age_s > downtime.ABSENCE_S:
            await self.end(node)
        elif holder and holder.owner == lock_owner(node) and not any(await self.are_up(node)):
            await self._ceph.lock.release(holder.owner)  # from now on, the safety rules see that the host is missing

    async def _has_returned(self, absence: Absence, age_s: float) -> bool:
        if self._is_shutting_down() or (absence.boot_id == self._boot_id() and age_s < BEGIN_S):
            return False
        self._returned_s = self._returned_s or time.monotonic()
        return time.monotonic() > self._returned_s + RETURN_S or all(await self.are_up(self._ceph.node))

    async def are_up(self, node: str) -> list[bool]:
        if not (daemons := placement.daemons_of(self._ceph.store.tree, node)):
            return []
        maps = await self._ceph.client.maps()
        stopped = absence.stopped if (absence := self.all().get(node)) else ()
        return [safety.is_up(maps, each) for each in daemons if str(each) not in stopped]
