"""Migrates or shuts down this node's guests when the host shuts down, as one task.

`quire-guests.service` requests it while every other service still runs. If that unit is not active, the daemon runs the
task itself before it exits. Neither touches a guest unless systemd is really shutting the host down.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import time
from collections.abc import Awaitable, Callable, Sequence
from itertools import groupby
from typing import Protocol

from cluster.access.names import ROOT
from cluster.errors import Conflict, QuireError
from cluster.guests.config import GuestConfig
from cluster.guests.keys import Kind
from cluster.hypervisor.base import Run
from cluster.message import Message
from cluster.model import ClusterState, TaskState
from cluster.node.availability.service import Availability
from cluster.node.events.cluster_log import ClusterLog
from cluster.node.guests.assembly import Guests
from cluster.node.guests.runtime.bulk_actions import start_order, startup_seconds
from cluster.node.guests.tasks import Account, Task
from cluster.node.lifecycle import NodeService
from cluster.node.power.systemd import STAYS
from cluster.node.signals import AsyncSignal
from cluster.node.store.local_store import LocalStore
from cluster.node.tasks.task_runner import TaskRunner

TASK_TYPE = "stopall"
TOTAL_S = 1500.0  # systemd forces the power-off after 30 minutes
MIGRATION_S, TASKS_S, LEASE_S = 900.0, 60.0, 30.0
GUEST_TIMEOUT_S, GUEST_TIMEOUT_MIN_S = 180, 30.0
AT_ONCE, POLL_S = 16, 0.25
GRACE_S = 60.0  # for the other hosts to begin, when they are shut down one after another
# Other tasks are cancelled, except these. A start is awaited, so that its guest is seen and shut down.
STARTS = frozenset({"qmstart", "vzstart", "startall"})
HARMLESS = frozenset({TASK_TYPE, "qmshutdown", "qmstop", "vzshutdown", "vzstop", "vncproxy", "hastop", "hamigrate"})
MIGRATIONS = frozenset({"qmigrate", "vzmigrate"})

log = logging.getLogger(__name__)


def timeout_s(wanted_s: float, left_s: float, later_groups: int) -> float:
    """A guest's timeout, shortened if the guests that stop after it would otherwise get no time at all."""
    return min(wanted_s, max(left_s - later_groups * GUEST_TIMEOUT_MIN_S, GUEST_TIMEOUT_MIN_S))


class SharedStorage(Protocol):
    def is_server(self) -> bool: ...

    def dependents(self) -> list[str]:
        """The other nodes whose guests would hang without this host."""


class HostShutdown(NodeService):
    """`host_action` returns stays, reboot or poweroff. `cluster_tasks` lists the recent tasks of all nodes."""

    def __init__(
        self,
        name: str,
        store: LocalStore,
        state: Callable[[], ClusterState | None],
        tasks: TaskRunner,
        cluster_log: ClusterLog,
        guests: Guests,
        availability: Availability,
        cluster_tasks: Callable[[], Sequence[TaskState]],
        host_action: Callable[[], Awaitable[str]],
    ) -> None:
        self._name, self._store, self._state, self._tasks = name, store, state, tasks
        self._cluster_log, self._guests, self._availability = cluster_log, guests, availability
        self._cluster_tasks, self.host_action = cluster_tasks, host_action
        self._action, self._upid, self._deadline_s = STAYS, "", 0.0
        self._may_migrate, self._is_done = True, False
        self.began: AsyncSignal[[Task]] = AsyncSignal()
        self.shared_storages: list[SharedStorage] = []

    async def begin(self) -> str:
        """Returns the task's UPID, or "" if the host is not shutting down."""
        if await self._is_shutting_down() and not self._upid:
            self._upid = self._tasks.start(TASK_TYPE, "", ROOT, self._run)
        return self._upid

    def has_begun(self) -> bool:
        return self._action != STAYS

    async def check_start(self, _guest_id: int) -> None:
        """Raises Conflict once the shutdown has begun."""
        if self.has_begun():
            raise Conflict(
                Message("{name} is shutting down. Start the guest on another node, or later.", name=self._name)
            )

    async def drain(self) -> None:
        """The daemon's first step when it exits, for whatever reason."""
        self._guests.boot.suspend()
        if await self._is_shutting_down():
            await self._finish()
            await self._wait_for_other_nodes()
        await self._availability.leave()

    async def _is_shutting_down(self) -> bool:
        if self._action == STAYS and (action := await self.host_action()) != STAYS:
            self._action, self._deadline_s = action, time.monotonic() + TOTAL_S
            self._guests.boot.suspend()
        return self.has_begun()

    async def _finish(self) -> None:
        await self._wait_for_task()
        if self._is_done:
            return
        try:
            self._upid = self._tasks.start(TASK_TYPE, "", ROOT, self._run)
        except QuireError as error:  # a full disk, for example, which is no reason to kill guests
            log.warning("Guests are shut down without a task: %s", error.message)
            await self._run(Account(""))
        await self._wait_for_task()

    async def _wait_for_task(self) -> None:
        with contextlib.suppress(QuireError):  # none was started, or time is up
            await self._tasks.wait(self._upid, self._deadline_s + TASKS_S - time.monotonic())

    async def _run(self, task: Task) -> None:
        policy = self._availability.shutdown_policy
        task.log("The host is rebooting." if self._action == "reboot" else "The host is powering off.")
        await self.began.emit(task)
        may_migrate, self._may_migrate = self._may_migrate, False
        if may_migrate and policy.begin_migration(self._action):
            task.step("Migrating HA guests", 0.0)
            self._cancel_tasks(task, except_=MIGRATIONS)
            await policy.wait_for_migration(task, MIGRATION_S)
        with contextlib.ExitStack() as stack:
            # While this task holds a guest, the HA agent does not stop it out of order.
            holds = {each: stack.enter_context(contextlib.ExitStack()) for each in self._guests.watcher.running()}
            for guest_id, hold in holds.items():
                hold.enter_context(self._guests.tasks.expect(guest_id))
            policy.begin_stopping(self._action)
            await self._settle_tasks(task)
            await self._shut_down_all(task, lambda guest_id: holds.pop(guest_id, contextlib.ExitStack()).close())
        if policy.is_in_use:
            task.step("Releasing the HA lease", 1.0)
            await self._availability.driver.leave(LEASE_S)
        self._guests.boot.rearm()
        self._is_done = True

    def _cancel_tasks(self, task: Task, except_: frozenset[str] = frozenset()) -> list[str]:
        """Returns the tasks to wait for."""
        tasks = self._tasks
        found = [each for each in tasks.list(1000) if each.end_time_s is None and each.type not in HARMLESS | except_]
        for each in found:
            if each.type not in STARTS:
                task.log(f"Cancelling {each.upid}")
                tasks.stop(each.upid)
        return [each.upid for each in found]

    async def _settle_tasks(self, task: Task) -> None:
        deadline_s = time.monotonic() + TASKS_S
        for upid in self._cancel_tasks(task):
            try:
                await self._tasks.wait(upid, max(deadline_s - time.monotonic(), 0.0))
            except QuireError:
                task.warn(f"{upid} is still running.")

    async def _shut_down_all(self, task: Task, release: Callable[[int], None]) -> None:
        """In reverse startup order. Guests of the same order shut down together."""
        running, files = await self._running(task), self._guests.files
        configs = {each: files.here(each).config for each in files.own_ids() if each in running} if running else {}
        ordered = sorted(configs, key=lambda each: (start_order(configs[each]), each), reverse=True)
        groups = [list(group) for _, group in groupby(ordered, key=lambda each: start_order(configs[each]))]
        slots = asyncio.Semaphore(AT_ONCE)

        async def one(guest_id: int, later_groups: int) -> None:
            config = configs[guest_id]
            async with slots:
                wanted_s = startup_seconds(config, "down") or GUEST_TIMEOUT_S
                wait_s = round(timeout_s(wanted_s, self._deadline_s - time.monotonic(), later_groups))
                await self._shut_down(task, guest_id, config, running[guest_id], wait_s)
            release(guest_id)

        for number, group in enumerate(groups):
            task.step("Shutting down guests", number / len(groups))
            async with asyncio.TaskGroup() as together:
                for guest_id in group:
                    together.create_task(one(guest_id, len(groups) - number - 1))

    async def _running(self, task: Task) -> dict[int, Run]:
        """A libvirt that does not answer must not keep containers from shutting down."""
        found: dict[int, Run] = {}
        if self._store.is_open:
            kinds = set(map(self._guests.files.kind, self._guests.files.own_ids()))
            for kind, host in ((Kind.MACHINE, self._guests.hypervisor), (Kind.CONTAINER, self._guests.containers.host)):
                try:
                    found |= await host.running() if kind in kinds else {}
                except QuireError as error:
                    task.warn(error.message)
        return found

    async def _shut_down(self, task: Task, guest_id: int, config: GuestConfig, run: Run, wait_s: float) -> None:
        name, is_vm = f"{config.kind.title} {guest_id}", config.kind is Kind.MACHINE
        power = self._guests.power if is_vm else self._guests.containers.power
        try:
            try:
                if is_vm and run is not Run.RUNNING:
                    raise Conflict("The VM is paused.")
                task.log(f"{name}: shutting down, timeout {wait_s:g} s")
                await power.soft_off(task, guest_id, wait_s, force=False)
            except QuireError as error:
                if await power.is_up(guest_id):
                    task.warn(f"{name}: forcing it off: {error.message}")
                await power.power_off(guest_id)
            if is_vm:
                await self._guests.power.firmware.save(guest_id)  # while its storage is still mounted
        except (QuireError, OSError) as error:
            task.warn(f"{name}: {error}")
        else:
            task.log(f"{name}: stopped")

    async def _wait_for_other_nodes(self) -> None:
        """When several hosts shut down together, the last one needs the others' votes: without quorum its HA lease
        would expire, and its watchdog would reset it. Its guests also need the others' Ceph daemons."""
        served = [each for each in self.shared_storages if self._store.is_open and each.is_server()]
        if nodes := [node for each in served for node in each.dependents()]:
            self._cluster_log.write(f"Guests on {', '.join(nodes)} need this host's storage. Waiting for them to stop.")
            until_s = min(time.monotonic() + GRACE_S, self._deadline_s)
            while any(each.dependents() for each in served) and time.monotonic() < until_s:  # noqa: ASYNC110
                await asyncio.sleep(POLL_S)
        if (served or self._availability.shutdown_policy.is_in_use) and (nodes := self._nodes_shutting_down()):
            self._cluster_log.write(f"Waiting for the guests on {', '.join(nodes)} before leaving the cluster.")
            while self._nodes_shutting_down() and time.monotonic() < self._deadline_s:  # noqa: ASYNC110
                await asyncio.sleep(POLL_S)

    def _nodes_shutting_down(self) -> list[str]:
        state = self._state()
        others = {each.name for each in state.nodes if each.online and not each.local} if state else set()
        busy = {each.node for each in self._cluster_tasks() if each.type == TASK_TYPE and each.end_time_s is None}
        return sorted(busy & others)
