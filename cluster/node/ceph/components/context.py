"""What the steps for all kinds of daemons share."""

from __future__ import annotations

import asyncio
import contextlib
import re
from collections import defaultdict
from collections.abc import AsyncIterator, Awaitable
from dataclasses import dataclass, field

from msgspec.structs import replace

from cluster.ceph import config, locating, placement, safety
from cluster.ceph.maps import Daemon, Kind, Maps
from cluster.ceph.placement import Entry
from cluster.errors import Conflict, NotFound, QuireError, wrong_field
from cluster.message import Message
from cluster.node.ceph.approval import StopApproval
from cluster.node.ceph.client import CephClient
from cluster.node.ceph.host.interface import CephHost, Log
from cluster.node.ceph.lock import CephLock
from cluster.node.ceph.records import Records
from cluster.node.ceph.waiting import Waiting
from cluster.node.guests.config.files import Store
from cluster.node.signals import Signal

_NAME = re.compile(r"[A-Za-z0-9](?:[A-Za-z0-9-]{0,62}[A-Za-z0-9])?")  # part of a socket's path, which is short


@dataclass(frozen=True)
class Context:
    node: str
    store: Store
    host: CephHost
    client: CephClient
    lock: CephLock
    approval: StopApproval
    records: Records
    wait: Waiting
    changed: Signal[[]] = field(default_factory=Signal)
    mutexes: dict[Kind, asyncio.Lock] = field(default_factory=lambda: defaultdict(asyncio.Lock))

    @contextlib.asynccontextmanager
    async def changing(self, kind: Kind) -> AsyncIterator[None]:
        """An unfinished entry that is found inside this block was interrupted. Take the cluster's lock first."""
        async with self.mutexes[kind]:
            try:
                yield
            finally:
                self.changed.emit()

    def daemons_on(self, node: str, maps: Maps) -> list[Daemon]:
        nodes = locating.nodes_of(maps, placement.all_entries(self.store.tree))
        return placement.in_order(locating.daemons_on(node, maps, nodes))

    async def check_destroy(self, daemon: Daemon, node: str, owner: str) -> Maps:
        """Another node's daemon must be down."""
        config.check_deployed(self.store.tree)
        self.lock.check_step(owner)
        maps = await self.client.maps()
        if daemon not in self.daemons_on(node, maps):
            raise NotFound(Message("{daemon} does not exist on {node}.", daemon=daemon, node=node))
        if node != self.node and safety.is_up(maps, daemon):
            raise Conflict(Message("{daemon} is still running on {node}. Delete it there.", daemon=daemon, node=node))
        safety.refuse(await self.approval.destroy_obstacle(daemon))
        return maps

    async def discard(self, node: str, entry: Entry, log: Log) -> None:
        """Deletes the data of a daemon that is gone from Ceph. Another node does so itself, if it ever returns."""
        if entry.state != "removed":
            await self.records.put(node, replace(entry, state="removed"))
        if node != self.node:
            return
        if entry.kind == "osd":
            await self.host.remove_osd(entry.uuid, log, wipe=entry.wipe)
        else:
            await self.host.remove(entry.daemon)
        await self.records.drop(node, entry)


async def try_rollback(rollback: Awaitable[object], log: Log) -> None:
    """Its failure must not hide the original error. The entry stays, so the recovery service retries."""
    try:
        await rollback
    except QuireError as error:
        log(f"The cleanup failed, and will be retried in the background: {error.message}")


def check_name(name: str, parameter: str) -> None:
    if not _NAME.fullmatch(name):
        raise wrong_field(parameter, Message("must be up to 64 letters, digits and inner hyphens"))
