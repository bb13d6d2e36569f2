"""This node's pending updates, and the tasks that run apt."""

from __future__ import annotations

import asyncio
import secrets

from cluster.control.update_requests import NodePlan
from cluster.message import Message, clipped, joined
from cluster.node.guests.tasks import Task
from cluster.node.host import packages
from cluster.node.host.system import System
from cluster.node.lifecycle import NodeService
from cluster.node.migration.maintenance import Maintenance, Selection
from cluster.node.tasks.task_runner import TaskRunner
from cluster.node.updates.ceph import CephUpdate
from cluster.node.updates.messages import DescribeUpdates
from cluster.node.updates.releases.local import LocalRelease
from cluster.updates.release import PACKAGE

MANUAL = "manual"
SOURCES_FAILED = Message(
    "A package source failed. Apart from an uploaded release, all updates are skipped, including security updates."
)


class LocalUpdates(NodeService):
    def __init__(
        self,
        node: str,
        system: System,
        tasks: TaskRunner,
        maintenance: Maintenance,
        release: LocalRelease,
        ceph: CephUpdate,
    ) -> None:
        self._node, self._system, self._tasks, self._maintenance = node, system, tasks, maintenance
        self.release, self._ceph, self.is_exiting = release, ceph, False
        self.sources_warning = ""  # of the last task that succeeded

    async def describe(self, request: DescribeUpdates) -> NodePlan:
        system = self._system
        pending, is_required = await system.updates(), await system.is_reboot_required()
        ceph = await self._ceph.obstacle() if request.plan else ""
        return {
            "node": self._node,
            "packages": len(pending),
            "security": sum("Security" in each for each in pending),
            "reboot_required": is_required,
            "reboot_expected": is_required or any(packages.needs_reboot(each["Package"]) for each in pending),
            "warning": joined([system.apt_obstacle(), ceph, await system.reboot_obstacle()]),
            "error": "",
            "release": self.release.version(),
            "guests": await self._maintenance.preview(Selection(restart=request.restart)) if request.plan else [],
        }

    def refresh(self, user: str, *, for_release: bool = False) -> str:
        """`for_release` tolerates failing sources even if this node has already installed the uploaded release."""
        for_release = for_release or bool(self.release.version())

        async def work(task: Task) -> None:
            await self.release.remove_if_installed()
            self._report_sources(task, await self._system.refresh(task.log, for_release=for_release))

        return self._tasks.start("aptupdate", "", user, work)

    def upgrade(self, user: str, owner: str = "", *, for_release: bool = False) -> str:
        owner = owner or f"{MANUAL} {user} {secrets.token_hex(4)}"
        for_release = for_release or bool(self.release.version())

        async def work(task: Task) -> None:
            try:
                self._report_sources(task, await self._system.upgrade(owner, task.log, for_release=for_release))
                await self.release.remove_if_installed()
                await self._check_result(task)
            except asyncio.CancelledError:
                if not self.is_exiting:
                    task.log("apt continues in the background: interrupting it could damage the system.")
                    raise
                task.warn("Quire is restarting. apt continues, and a new task will report the result.")

        return self._tasks.start("aptupgrade", "", user, work)

    def _report_sources(self, task: Task, failure: str) -> None:
        self.sources_warning = failure and joined([SOURCES_FAILED, clipped(failure, 400)])
        if failure:
            task.warn(self.sources_warning)

    async def _check_result(self, task: Task) -> None:
        kept = [each["Package"] for each in await self._system.updates()]
        if self.sources_warning:  # apt did not see the other packages
            kept = [name for name in kept if name.startswith(PACKAGE) and self.release.version()]
        if kept:
            task.warn(
                Message(
                    "apt kept back these packages: {packages}. To see why, run apt install with their names.",
                    packages=", ".join(kept),
                )
            )
        if obstacle := await self._system.reboot_obstacle():
            task.warn(obstacle)

    async def watch(self) -> None:
        """Continues a manual upgrade that has restarted the daemon."""
        match (owner := self._system.upgrade_owner()).split():
            case [kind, user, _] if kind == MANUAL:
                self.upgrade(user, owner)

    async def drain(self) -> None:
        self.is_exiting = True
