"""This node's pending updates, and the tasks that run apt."""

from __future__ import annotations

import asyncio
import secrets

from cluster.control.update_requests import NodePlan
from cluster.message import Message, joined
from cluster.node.guests.tasks import Task
from cluster.node.host import ceph_daemons, packages
from cluster.node.host.system import System
from cluster.node.lifecycle import NodeService
from cluster.node.migration.maintenance import Maintenance, Selection
from cluster.node.tasks.task_runner import TaskRunner
from cluster.node.updates.messages import DescribeUpdates
from cluster.node.updates.releases.local import LocalRelease

MANUAL = "manual"


class LocalUpdates(NodeService):
    def __init__(
        self, node: str, system: System, tasks: TaskRunner, maintenance: Maintenance, release: LocalRelease
    ) -> None:
        self._node, self._system, self._tasks, self._maintenance = node, system, tasks, maintenance
        self.release, self.is_exiting = release, False

    async def describe(self, request: DescribeUpdates) -> NodePlan:
        system = self._system
        pending, is_required = await system.updates(), await system.is_reboot_required()
        ceph = await ceph_daemons.obstacle(await system.ceph_daemons()) if request.plan else ""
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

    def refresh(self, user: str) -> str:
        async def work(task: Task) -> None:
            await self.release.remove_if_installed()
            await self._system.refresh(task.log)

        return self._tasks.start("aptupdate", "", user, work)

    def upgrade(self, user: str, owner: str = "") -> str:
        async def work(task: Task) -> None:
            try:
                await self._system.upgrade(owner or f"{MANUAL} {user} {secrets.token_hex(4)}", task.log)
                await self.release.remove_if_installed()
                await self._check_result(task)
            except asyncio.CancelledError:
                if not self.is_exiting:
                    task.log("apt continues in the background: interrupting it could damage the system.")
                    raise
                task.warn("Quire is restarting. apt continues, and a new task will report the result.")

        return self._tasks.start("aptupgrade", "", user, work)

    async def _check_result(self, task: Task) -> None:
        if kept := [each["Package"] for each in await self._system.updates()]:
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
