"""The daemon's entry to Ceph's operations. Their code is imported only when it is needed."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Collection
from importlib import import_module
from typing import TYPE_CHECKING

from cluster.alerts.condition import Condition
from cluster.ceph import config
from cluster.ceph.operations import record
from cluster.control.ceph_operation_requests import Change, Review
from cluster.deadline import wait_for_event
from cluster.errors import QuireError
from cluster.message import clipped, joined
from cluster.node.ceph.operations.environment import OperationEnvironment
from cluster.node.ceph.operations.messages import CephCall
from cluster.node.lifecycle import NodeService

if TYPE_CHECKING:
    from cluster.node.ceph.operations.commands import Commands

SUPERVISE_S = 2.0

log = logging.getLogger(__name__)


class CephOperations(NodeService):
    """Drains before the tasks, so that an exit does not count as a stopped task. Callers check permissions."""

    def __init__(self, env: OperationEnvironment) -> None:
        self._env, self._due, self._exiting = env, asyncio.Event(), asyncio.Event()
        self._commands: Commands | None = None
        self._seen: record.Operation | None = None
        env.store.committed.connect(lambda _changes, _whole: self._committed())
        env.store.phase_changed.connect(self._due.set)
        env.ceph.lock.keep_while(lambda owner: owner == record.LOCK_OWNER and self._is_running())

    def read(self) -> record.Operation | None:
        return record.read(self._env.store.tree)

    async def commands(self) -> Commands:
        if self._commands is None:
            module = await asyncio.to_thread(import_module, f"{__package__}.commands")
            self._commands = self._commands or module.Commands(self._env, self._exiting.is_set)
        return self._commands

    async def review(self, change: Change) -> Review:
        return await (await self.commands()).review(change)

    async def start(self, change: Change, user: str) -> str:
        """Returns the UPID of a task that ends with the operation."""
        return await (await self.commands()).start(change, user)

    async def finish_upgrade(self, user: str, stale: Collection[str] = ()) -> str:
        """Restarts the outdated daemons, and all on the `stale` nodes. Returns a UPID, or "" if there are none."""
        if not config.is_established(self._env.store.tree):
            return ""
        return await (await self.commands()).finish_upgrade(user, stale)

    async def connected_nodes(self) -> list[str]:
        return await (await self.commands()).surveyor.connected_nodes()

    async def respond(self, call: CephCall) -> object:
        return await (await self.commands()).surveyor.responder.respond(call)

    def conditions(self) -> tuple[Condition, ...]:
        operation = self._seen
        if operation is None or operation.status.state != "failed":
            return ()
        status = operation.status
        sentence = joined([operation.title, clipped(status.message, 350)], ". ")
        return (Condition(f"storage-health/ceph:operation-{status.id}", "storage-health", status.node, sentence),)

    async def watch(self) -> None:
        while not self._exiting.is_set():
            self._committed()
            self._due.clear()
            holder = self._env.ceph.lock.holder() if self._seen else None
            if not (self._is_running() or (holder and holder.owner == record.LOCK_OWNER)):
                await self._due.wait()
                continue
            try:
                if self._env.can_work():
                    await (await self.commands()).driver.tick()
            except QuireError as error:
                log.warning("The Ceph operation cannot continue yet: %s", error.message)
            await wait_for_event(self._due, SUPERVISE_S)

    async def drain(self) -> None:
        self._exiting.set()

    def _is_running(self) -> bool:
        operation = self.read()
        return operation is not None and operation.is_running

    def _committed(self) -> None:
        if (operation := self.read()) is not self._seen:
            self._seen = operation
            self._due.set()
            self._env.publisher.publish("ceph", {})
            if self._commands:
                self._commands.journal.changed.set()
