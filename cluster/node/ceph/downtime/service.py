"""Prepares Ceph for this host's downtime, and cleans up after every host's.

Each node handles its own flag and lock. The online node with the first name handles those of the offline nodes.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
from collections.abc import AsyncIterator, Callable
from functools import partial

from cluster.availability.files import Files
from cluster.ceph import config, downtime, placement, safety
from cluster.ceph.maps import Daemon, Kind
from cluster.deadline import time_limit, wait_for_event
from cluster.errors import QuireError
from cluster.message import Message
from cluster.node.ceph import upgrade_order
from cluster.node.ceph.components.context import Context
from cluster.node.ceph.downtime import reasons
from cluster.node.ceph.downtime.absences import Absences, lock_owner
from cluster.node.ceph.downtime.noout import HostNoout
from cluster.node.ceph.lock import Locked
from cluster.node.guests.tasks import Task
from cluster.node.lifecycle import NodeService
from cluster.node.store.local_store import LocalStore

PAUSE_S, RETRY_S = 0.2, 2.0
PREPARE_S = 10.0  # a shutdown cannot wait for a Ceph that does not respond
POWER, UPDATE = Message("Reboot or shutdown"), Message("Rolling update")

log = logging.getLogger(__name__)


def update_owner(node: str) -> str:
    return f"update/{node}"


class CephDowntime(NodeService):
    def __init__(
        self,
        context: Context,
        store: LocalStore,
        ha: Files,
        boot_id: Callable[[], str],
        is_shutting_down: Callable[[], bool],
    ) -> None:
        self.context, self._store, self._node = context, store, context.node
        self._due, self._powering, self._problem = asyncio.Event(), asyncio.Lock(), ""
        self.noout, self.absences = HostNoout(context), Absences(context, boot_id, is_shutting_down)
        self._is_in_maintenance = partial(reasons.is_in_maintenance, ha)
        self.noout.wanted_by(self._is_in_maintenance)
        self.noout.wanted_by(lambda node: reasons.is_updating(store.tree, node) or node in self.absences.all())
        self.update_owner = update_owner(context.node)
        context.lock.keep_while(lambda owner: owner == self.update_owner)  # until `_settle` releases it
        store.committed.connect(lambda _changes, _whole: self._wake())
        store.phase_changed.connect(self._wake)

    def daemons(self) -> list[Daemon]:
        """This node's, in the Ceph cluster that Quire has deployed."""
        is_running = self._store.is_open and config.is_established(self._store.tree)
        return placement.daemons_of(self._store.tree, self._node) if is_running else []

    async def obstacle(self, owner: str = "") -> str:
        """Why this host must not go down now, if so. An empty result is not an approval."""
        if not self.daemons():
            return ""
        try:
            self.context.lock.check(owner)
        except Locked as error:
            return error.message
        return self.context.lock.lockout() or await self.context.approval.obstacle(await self._current_daemons())

    async def power_obstacle(self, owner: str = "") -> str:
        """Like `obstacle`, for a reboot or shutdown, after which the daemons run the installed version."""
        return await self.obstacle(owner) or await upgrade_order.obstacle(self.context, self.daemons())

    async def upgrade_prerequisite(self) -> Kind | None:
        return await upgrade_order.prerequisite(self.context, self.daemons())

    async def begin_update(self) -> None:
        """Takes the lock, sets `noout` and gets the approval. Raises Conflict and Unavailable."""
        await self.context.lock.acquire(self.update_owner, UPDATE)
        await self.noout.reconcile()
        await self.approve(self.update_owner)

    async def approve(self, owner: str) -> None:
        """`owner` holds the lock. Raises Conflict."""
        await self.context.approval.approve(await self._current_daemons(), owner)

    @contextlib.asynccontextmanager
    async def powering(self, *, force: bool) -> AsyncIterator[None]:
        """Around the request to reboot or shut down this host. Raises Conflict unless Ceph can spare it."""
        if not self.daemons():
            yield
            return
        owner = lock_owner(self._node)
        async with self._powering:
            is_repeated = self._node in self.absences.all()
            try:
                if force:
                    await self._announce()
                else:
                    safety.refuse(await self.power_obstacle(owner))
                    async with self.context.lock.held(owner, POWER):
                        await self.approve(owner)
                        await self.absences.begin()
                        await self.context.lock.acquire(owner, POWER)
                        await self.noout.reconcile()
                yield
            except QuireError:
                if not is_repeated:
                    with contextlib.suppress(QuireError):  # it also ends by itself
                        await self.absences.end(self._node)
                raise

    async def on_shutdown(self, task: Task) -> None:
        """The host is going down, which cannot be refused."""
        if self.daemons():
            problem = await self._announce()
            task.log(f"Ceph was not prepared for the downtime: {problem}" if problem else "Ceph expects the downtime.")

    async def on_maintenance(self, task: Task, is_entering: bool) -> None:
        if not self.daemons():
            return
        try:
            await self.noout.reconcile()
        except QuireError as error:
            task.warn(Message("Ceph's noout flag will be changed later: {reason}", reason=error.message))
            return
        task.log(f"Ceph's noout flag is {'set' if self.noout.state(self._node) else 'no longer needed'} for this node.")
        if is_entering and (obstacle := await self.power_obstacle()):
            task.warn(Message("Do not reboot or shut down the node yet. {reason}", reason=obstacle))
        elif is_entering and (others := self._others_in_maintenance()):
            task.warn(
                Message(
                    "Other Ceph nodes are in maintenance mode: {nodes}. Reboot or shut down only one node at a time.",
                    nodes=safety.names(others),
                )
            )

    async def watch(self) -> None:
        while True:
            self._due.clear()
            if self._is_in_use() and await self._settle_all():
                await wait_for_event(self._due, RETRY_S)
            else:
                await self._due.wait()
            await asyncio.sleep(PAUSE_S)

    async def _current_daemons(self) -> list[Daemon]:
        """The records follow a change by Ceph's own tools only after some seconds."""
        if recorded := self.daemons():
            with contextlib.suppress(QuireError):  # the approval reports it
                return self.context.daemons_on(self._node, await self.context.client.maps())
        return recorded

    def _others_in_maintenance(self) -> list[str]:
        tree = self._store.tree
        others = (each for each in placement.nodes(tree) if each != self._node and placement.daemons_of(tree, each))
        return list(filter(self._is_in_maintenance, others))

    def _wake(self) -> None:
        if self._is_in_use():
            self._due.set()

    def _is_in_use(self) -> bool:
        store = self._store
        return store.is_open and (config.is_deployed(store.tree) or store.tree.find(downtime.PATH) is not None)

    async def _settle_all(self) -> bool:
        """True if anything is left to do."""
        store = self._store
        if not store.replica.writable:
            return True
        record = downtime.read(store.tree)
        online = {self._node, *(each.name for each in store.nodes() if each.node_id in store.replica.members)}
        known = {*online, *record.flags, *record.absences, *(each.name for each in store.nodes())}
        nodes = [self._node, *sorted(known - online if self._node == min(online) else ())]
        problem = ""
        for node in nodes:
            try:
                await self._settle(node)
            except Exception as error:  # an unexpected reply from Ceph must not stop the daemon
                problem = f"{node}: {error}"
        if problem not in ("", self._problem):
            log.warning("Ceph's noout flag cannot be changed yet for %s", problem)
        self._problem = problem
        return bool(problem or record.absences or record.flags)

    async def _settle(self, node: str) -> None:
        if not reasons.is_updating(self._store.tree, node):
            await self.context.lock.release(update_owner(node))
        await self.absences.review(node)
        if not self.noout.is_settled(node):
            await self.noout.reconcile(node)

    async def _announce(self) -> str:
        """Records the absence without an approval. Returns why that has failed, if so."""
        try:
            async with time_limit(PREPARE_S):
                await self.absences.begin()
                with contextlib.suppress(Locked):
                    await self.context.lock.acquire(lock_owner(self._node), POWER)
                await self.noout.reconcile()
        except QuireError as error:
            return error.message
        except TimeoutError:
            return Message("The request timed out.")
        return ""
