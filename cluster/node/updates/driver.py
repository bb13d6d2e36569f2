"""Watches the rolling update in the store: takes this node's turn, and stops the update if another node stays down."""

from __future__ import annotations

import asyncio
import logging
import math
import time
from collections.abc import Callable
from functools import partial

from msgspec.structs import replace

from cluster.alerts.condition import Condition
from cluster.control.update_requests import RollingUpdate, Turn
from cluster.deadline import wait_for_event
from cluster.errors import NoQuorum, OutcomeUnknown, QuireError, TaskFailed
from cluster.message import Message, clipped
from cluster.node.access.rights import Rights
from cluster.node.lifecycle import NodeService
from cluster.node.polling import until
from cluster.node.store.local_store import LocalStore
from cluster.node.store.operations import changed_paths
from cluster.node.updates.record import may_update
from cluster.node.updates.steps import READ_ONLY, WAIT_S, Interrupted, Steps
from cluster.replica.effects import Committed
from cluster.updates import rolling

ACTIVE_S, IDLE_S = 1.0, 60.0

log = logging.getLogger(__name__)


class UpdateDriver(NodeService):
    def __init__(
        self, node: str, store: LocalStore, steps: Steps, rights: Rights, is_shutting_down: Callable[[], bool]
    ) -> None:
        self._node, self._store, self._steps, self._rights = node, store, steps, rights
        self._record, self._is_shutting_down = steps.record, is_shutting_down
        self._due, self._online_s = asyncio.Event(), time.monotonic()
        self._seen: RollingUpdate | None = None
        self._changed_s = -math.inf  # when this daemon saw the record being written
        store.committed.connect(self._committed)
        store.phase_changed.connect(self._due.set)

    def conditions(self) -> tuple[Condition, ...]:
        run = self._seen
        if run is None or run.state != "failed" or run.current is None:
            return ()
        return (Condition(f"update-failed/{run.id}", "update-failed", run.current.node, clipped(run.message, 400)),)

    def _committed(self, changes: tuple[Committed, ...], _whole: bool) -> None:
        if rolling.PATH in changed_paths(changes):
            self._changed_s = time.monotonic()
        if self._record.read() != self._seen:
            self._online_s = time.monotonic()
            self._due.set()

    async def watch(self) -> None:
        while not self._steps.local.is_exiting:
            self._due.clear()
            run = self._seen = self._record.read() if self._store.is_open else None
            turn = run.current if run and run.state in ("running", "pausing") else None
            if run and turn and self._is_writable() and run.is_due(time.time()):
                try:
                    await (self._take_turn if turn.node == self._node else self._supervise)(run, turn)
                except QuireError as error:
                    log.warning("The rolling update cannot be recorded: %s", error.message)
            else:
                self._online_s = time.monotonic()
            await wait_for_event(self._due, ACTIVE_S if turn else IDLE_S)

    def _is_writable(self) -> bool:
        return self._store.is_open and self._store.replica.writable and not self._is_shutting_down()

    async def _take_turn(self, run: RollingUpdate, turn: Turn) -> None:
        if run.state == "pausing" and self._steps.system.upgrade_owner() != run.id:
            await self._record.change(run, _paused)
            return
        try:
            may_update(self._rights, run)  # it may have been scheduled long ago
            self._rights.demand(run.user, f"/nodes/{self._node}", "Sys.Modify", "Sys.PowerMgmt")
            if turn.step == "waiting" and rolling.is_late(run, time.time(), time.monotonic() - self._changed_s):
                raise TaskFailed(Message("The update is more than an hour late. Resume it if now is a good time."))
            outcome = partial(rolling.with_turn, turn=await self._steps.carry_out(run, turn))
        except (Interrupted, NoQuorum, OutcomeUnknown):
            return
        except QuireError as error:
            outcome = partial(rolling.failed, reason=error.message)
        await until(self._is_writable, WAIT_S, READ_ONLY)
        await self._record.change(run, outcome)

    async def _supervise(self, run: RollingUpdate, turn: Turn) -> None:
        cluster, limit_s = self._steps.state(), rolling.offline_limit_s(turn)
        if cluster and (node := cluster.node(turn.node)) and node.online:
            self._online_s = time.monotonic()
        elif time.monotonic() - self._online_s > limit_s:
            reason = Message("The node has been offline for {minutes} minutes.", minutes=round(limit_s / 60))
            await self._record.change(run, lambda latest: rolling.failed(latest, reason) if latest == run else latest)


def _paused(run: RollingUpdate) -> RollingUpdate:
    return replace(run, state="paused", message="") if run.state == "pausing" else run
