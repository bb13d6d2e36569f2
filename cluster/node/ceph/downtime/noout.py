"""Keeps each host's `noout` flag in line with the store.

No operation clears the flag itself. It is set while the store has a reason for it, so no failure can leave it behind.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable

from cluster.ceph import config, downtime, placement
from cluster.node.ceph.components.context import Context
from cluster.node.ceph.downtime import record


class HostNoout:
    def __init__(self, context: Context) -> None:
        self._ceph, self._mutex = context, asyncio.Lock()
        self._reasons: list[Callable[[str], bool]] = []

    def wanted_by(self, reason: Callable[[str], bool]) -> None:
        """`reason` gets a node's name. It may depend only on the store, so that all nodes agree."""
        self._reasons.append(reason)

    def is_wanted(self, node: str) -> bool:
        return any(reason(node) for reason in self._reasons) and any(
            each.kind == "osd" for each in placement.daemons_of(self._ceph.store.tree, node)
        )

    def state(self, node: str) -> downtime.Flag | None:
        return downtime.read(self._ceph.store.tree).flags.get(node)

    def is_settled(self, node: str) -> bool:
        return self.state(node) in (("set", "foreign") if self.is_wanted(node) else (None,))

    async def reconcile(self, node: str = "") -> None:
        """For this node by default. Raises QuireError without Quire's or Ceph's quorum."""
        node = node or self._ceph.node
        async with self._mutex:
            if self.is_wanted(node):
                await self._set(node)
            elif self.state(node):
                await self._clear(node)

    async def _set(self, node: str) -> None:
        if node not in (await self._ceph.client.maps()).noout_hosts:
            await self._send("osd set-group", node)
        await self._note(node, "set" if self.state(node) in ("changing", "set") else "foreign")

    async def _clear(self, node: str) -> None:
        is_own = self.state(node) != "foreign" and config.is_established(self._ceph.store.tree)
        if is_own and node in (await self._ceph.client.maps()).noout_hosts:
            await self._send("osd unset-group", node)
        await record.change(self._ceph.store, lambda latest: latest.flags.pop(node, None))

    async def _send(self, command: str, node: str) -> None:
        await self._note(node, "changing")
        await self._ceph.client.command(command, flags="noout", who=[node])
        self._ceph.changed.emit()

    async def _note(self, node: str, flag: downtime.Flag) -> None:
        await record.change(self._ceph.store, lambda latest: latest.flags.update({node: flag}))
