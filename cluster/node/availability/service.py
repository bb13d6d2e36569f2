"""The HA service: constructs its components and runs their background tasks."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from dataclasses import replace

from cluster.alerts.condition import Condition
from cluster.availability.files import Files
from cluster.model import AvailabilityState, ClusterState
from cluster.node.availability.actions import Actions, TakeOver
from cluster.node.availability.disk_fence import DiskFence
from cluster.node.availability.driver import Driver
from cluster.node.availability.editor import Editor
from cluster.node.availability.interceptor import Interceptor
from cluster.node.availability.membership import Membership
from cluster.node.availability.report import Report
from cluster.node.availability.shutdown import ShutdownPolicy
from cluster.node.events.cluster_log import ClusterLog
from cluster.node.guests.assembly import Guests
from cluster.node.lifecycle import NodeService
from cluster.node.options import Options
from cluster.node.store.api_store import ApiStore
from cluster.node.store.local_store import LocalStore
from cluster.node.store.operations import changed_paths
from cluster.node.tasks.task_runner import TaskRunner
from cluster.replica.effects import Committed
from cluster.replica.views import View

RESTART_S = 5.0
CONDITIONS_S = 20.0


class Availability(NodeService):
    """`show` republishes the cluster state."""

    def __init__(
        self,
        options: Options,
        store: LocalStore,
        state: Callable[[], ClusterState | None],
        tasks: TaskRunner,
        cluster_log: ClusterLog,
        guests: Guests,
        files: Files,
        take_over: TakeOver,
        view: Callable[[], View | None],
        show: Callable[[], None],
    ) -> None:
        self._name, self._store, self._show, self.files = options.name, store, show, files
        self.cluster_state = state
        self._disk_fence = DiskFence(guests, files.manages)
        membership, actions = Membership(options.name, store, view), Actions(guests, tasks, take_over, self._disk_fence)
        self.driver = Driver(options, store, state, cluster_log, guests, files, membership, actions, self._on_step)
        self.report = Report(options.name, files, guests.files, self.driver, membership)
        self.editor = Editor(files, ApiStore(store), guests.files, self.nodes, self.report.inputs)
        self.interceptor = Interceptor(
            store,
            tasks,
            guests.files,
            files,
            self.editor,
            membership.online,
            guests.migration.maintenance.check_permission,
        )
        self.shutdown_policy = ShutdownPolicy(options.name, files, self.driver, membership.online)
        self.summary: AvailabilityState | None = None
        self._conditions: tuple[Condition, ...] = ()

    def nodes(self) -> list[str]:
        return [each.name for each in self._store.nodes()] or [self._name]

    def committed(self, changes: tuple[Committed, ...], whole: bool) -> None:
        paths = changed_paths(changes)
        if whole or any(path.startswith(("ha/", "nodes/")) for path in paths):
            self.driver.wake()

    def conditions(self) -> tuple[Condition, ...]:
        return self._conditions

    async def watch(self) -> None:
        async with asyncio.TaskGroup() as group:
            group.create_task(self.driver.watch())
            group.create_task(self._disk_fence.watch())
            while True:
                await asyncio.sleep(CONDITIONS_S)  # first, so that the nodes have reported their storages
                self._conditions = () if self.driver.is_idle else (*[each async for each in self.report.conditions()],)

    async def leave(self) -> None:
        """Before the daemon exits. Guests that still run are frozen, and need no lease."""
        if not self.driver.is_idle:
            await self.driver.leave(RESTART_S)
        await self.driver.fence_agents.close()

    def _on_step(self) -> None:
        summary, old = self.report.summary(time.time()), self.summary
        if summary and old and summary.ends_s and old.ends_s and abs(summary.ends_s - old.ends_s) <= 1:
            summary = replace(summary, ends_s=old.ends_s)  # ignore rounding jitter between the two clocks
        if summary != old:
            self.summary = summary
            self._show()
