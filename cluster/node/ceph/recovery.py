"""Keeps this host in line with the store: copies the configuration, finishes changes, and corrects the records."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Callable, Mapping

from cluster.alerts.condition import Condition
from cluster.ceph import config, placement, safety
from cluster.ceph.maps import Kind, Maps
from cluster.ceph.placement import Entry
from cluster.deadline import wait_for_event
from cluster.errors import QuireError
from cluster.message import Message
from cluster.node.ceph.components.configuration import Configuration
from cluster.node.ceph.components.context import Context
from cluster.node.ceph.components.control import DaemonControl
from cluster.node.ceph.host.interface import Log
from cluster.node.ceph.reconciling import Reconciler
from cluster.node.lifecycle import NodeService

RETRY_S, RECHECK_S = 10.0, 300.0
Recover = Callable[[Entry, Log], Awaitable[None]]

log = logging.getLogger(__name__)


class Recovery(NodeService):
    """Without Ceph it only waits for a change in the store. Without quorum the store may be outdated, so it waits."""

    def __init__(
        self,
        context: Context,
        configuration: Configuration,
        control: DaemonControl,
        recover: Mapping[Kind, Recover],
        has_quorum: Callable[[], bool],
        latest: Callable[[], Maps | None],
    ) -> None:
        self._ceph, self._configuration, self._control, self._recover = context, configuration, control, recover
        self._has_quorum, self._latest = has_quorum, latest
        self._paths = (config.CONF, *config.KEYRINGS.values())
        self._reconciler = Reconciler(context)
        self._seen: object = None
        self._daemons_seen: object = None
        self._sync_due, self._recovery_due = asyncio.Event(), asyncio.Event()
        self._problems: dict[str, str] = {}

    def store_changed(self) -> None:
        tree = self._ceph.store.tree
        deployed = tree.read(config.DEPLOYMENT)
        files = [tree.read(path) for path in self._paths] if deployed else tree.read(placement.path_of(self._ceph.node))
        if (seen := (self._has_quorum(), deployed, files)) != self._seen:
            self._seen = seen
            self._sync_due.set()
            self._recovery_due.set()
        elif deployed and any(each.state == "removed" for each in self._entries()):
            self.step_ended()

    def maps_changed(self) -> None:
        """Only a change of the daemons can contradict the records."""
        maps = self._latest()
        osds = [(each.uuid, each.host, each.is_up, each.is_destroyed) for each in maps.osds] if maps else []
        services = (*maps.monitors, *maps.managers, *maps.metadata_servers) if maps else ()
        if (daemons := (osds, services)) != self._daemons_seen:
            self._daemons_seen = daemons
            self.step_ended()

    def step_ended(self) -> None:
        if "recovery" not in self._problems:  # otherwise a retry is scheduled
            self._recovery_due.set()

    def conditions(self) -> list[Condition]:
        """A node without daemons does not need /etc/ceph, which may belong to another cluster."""
        node = self._ceph.node
        return [
            Condition(
                f"storage-health/{node}/ceph-{job}",
                "storage-health",
                node,
                Message("A change to Ceph cannot be applied on {node}: {reason}", node=node, reason=reason),
            )
            for job, reason in self._problems.items()
            if self._entries()
        ]

    async def watch(self) -> None:
        await _problem_of(self._control.finish_restarts(log.info))
        async with asyncio.TaskGroup() as group:  # a recovery can take minutes, and must not delay the configuration
            group.create_task(self._repeat("configuration", self._sync, self._sync_due))
            group.create_task(self._repeat("recovery", self.recover, self._recovery_due))

    async def recover(self) -> None:
        """Raises Conflict with the first failure, after trying every entry."""
        if self._ceph.lock.lockout():  # the cluster may have finished or canceled these changes
            return
        problems = [await _problem_of(self._recover_entry(each)) for each in self._entries() if each.state != "ready"]
        if (maps := self._latest()) and self._reconciler.is_due(maps):
            await _problem_of(self._reconciler.reconcile())
        safety.refuse(next(filter(None, problems), ""))

    async def _repeat(self, job: str, work: Callable[[], Awaitable[None]], due: asyncio.Event) -> None:
        while True:
            due.clear()
            problem = await _problem_of(work()) if self._has_quorum() else ""
            if problem != self._problems.pop(job, "") and problem:
                log.warning("Ceph %s: %s", job, problem)
            if problem:
                self._problems[job] = problem
                await wait_for_event(due, RETRY_S)
            elif config.is_deployed(self._ceph.store.tree):
                await wait_for_event(due, RECHECK_S)
            else:
                await due.wait()

    def _entries(self) -> tuple[Entry, ...]:
        return placement.entries_of(self._ceph.store.tree, self._ceph.node)

    async def _recover_entry(self, entry: Entry) -> None:
        ceph = self._ceph
        if ceph.mutexes[entry.kind].locked():  # the step is still running
            return
        async with ceph.mutexes[entry.kind]:
            if entry not in self._entries():
                return
            await self._recover[entry.kind](entry, log.info)
        ceph.changed.emit()

    async def _sync(self) -> None:
        await self._configuration.sync()
        if config.is_established(self._ceph.store.tree) and not self._ceph.lock.lockout():
            await self._ceph.records.edit_conf(lambda conf: conf)  # records a mon_host that was edited by hand


async def _problem_of(work: Awaitable[None]) -> str:
    try:
        await work
    except QuireError as error:
        return error.message
    except Exception as error:  # a full disk or an unexpected reply from Ceph must not stop the daemon
        log.exception("A Ceph step failed unexpectedly")
        return type(error).__name__
    return ""
