"""Lets the watchdog reset this node, unless that would affect anything but the temporary VM."""

from __future__ import annotations

import contextlib
from dataclasses import dataclass
from pathlib import Path

from cluster.availability.timing import DRIFT
from cluster.ceph import placement
from cluster.control.host_requests import PlanHostPower
from cluster.deadline import wait_for_event
from cluster.errors import Conflict, TaskFailed, Unavailable
from cluster.health import spare_votes
from cluster.message import Message, listed
from cluster.node.acceptance.records import Records
from cluster.node.availability.service import Availability
from cluster.node.guests.assembly import Guests
from cluster.node.host.system import System
from cluster.node.polling import poll
from cluster.node.tasks.task_runner import TaskRunner
from cluster.process import aio

GUARD_S, SYNC_S, ORDER_S = 45.0, 30.0, 15.0
GRACE_S = 3.0  # a watchdog that is later than this lets HA start a guest that still runs
NAMES_MAX = 5


@dataclass(frozen=True)
class Reset:
    """`marker` is in RAM, so that a reboot deletes it."""

    records: Records
    guests: Guests
    ha: Availability
    system: System
    tasks: TaskRunner
    marker: Path

    async def check(self, vmid: int) -> None:
        """Raises Conflict, and TaskFailed if the watchdog does not guard `vmid`."""
        if vmid:
            await self._await_guard(vmid)
            with contextlib.suppress(Unavailable):
                await aio.run("sync", timeout_s=SYNC_S)
        if reason := self._quick_obstacle(vmid) or await self._host_obstacle():
            raise self._refusal(reason)

    async def run(self, vmid: int) -> None:
        """Keeps checking until the reset, and feeds the watchdog again if the node is no longer empty."""
        timeout_s = self.ha.driver.manager.agent.lease.published.watchdog_s
        if reason := self._quick_obstacle(vmid):
            raise self._refusal(reason)
        self.marker.touch()
        try:
            with self.ha.driver.resetting(f"vm:{vmid}") as unfed:
                await wait_for_event(unfed, ORDER_S)
                if not unfed.is_set():
                    raise TaskFailed(Message("The watchdog no longer guards the VM."))
                await poll(lambda: bool(self._quick_obstacle(vmid)), timeout_s * DRIFT + GRACE_S)
        finally:
            self.marker.unlink()
        if reason := self._quick_obstacle(vmid):
            raise self._refusal(reason)
        raise TaskFailed(
            Message(
                "The watchdog did not reset the host within its timeout of {seconds} s. HA is unsafe on this node.",
                seconds=f"{timeout_s:g}",
            )
        )

    def has_rebooted(self) -> bool:
        return not self.marker.exists()

    async def _await_guard(self, vmid: int) -> None:
        sid, driver = f"vm:{vmid}", self.ha.driver

        def is_guarded() -> bool:
            lease, service = driver.manager.agent.lease.published, self.ha.files.status.service_status.get(sid)
            return bool(sid in lease.guards and lease.watchdog_s and service and service.running)

        await poll(is_guarded, GUARD_S)
        if not is_guarded():
            raise TaskFailed(driver.watchdog.problem or Message("HA did not arm the watchdog for the VM."))

    def _refusal(self, reason: str) -> Conflict:
        return Conflict(Message("{node} must not be reset. {reason}", node=self.records.node, reason=reason))

    def _quick_obstacle(self, vmid: int) -> str:
        """A stopped guest counts too, because HA would move it, or the boot would start it."""
        node, files = self.records.node, self.guests.files
        own = (each for each in files.own_ids() if files.settings(each).get("template") != "1")
        if others := sorted({*own, *self.guests.watcher.running()} - {vmid}):
            names = listed([str(each) for each in others], NAMES_MAX)
            return Message("It has the guests {guests}. Migrate them first.", guests=names)
        if daemons := placement.daemons_of(self.ha.files.tree, node):
            return _runs_ceph([str(each) for each in daemons])
        if risk := spare_votes.quorum_risk(self.records.state(), node):
            return risk
        if self.ha.files.status.disarm:
            return Message("HA is disarmed. Arm it first.")
        if node in self.ha.driver.fenceable():
            return Message("Its fence device would power it off. Remove the device for the test.")
        if any(each.end_time_s is None and each.id != str(vmid) for each in self.tasks.list()):
            return Message("A task is running on it. Wait for the task to end.")
        return ""

    async def _host_obstacle(self) -> str:
        if daemons := await self.system.ceph_daemons():
            return _runs_ceph(daemons)
        if (await self.guests.hypervisor.abilities()).simulated:
            return Message("It is simulated, and has no watchdog.")
        unmanaged = await self.guests.adoption.rows() + await self.guests.containers.adoption.rows()
        if names := [each["name"] for each in unmanaged if each["status"] != "stopped"]:
            return Message("It runs the unmanaged guests {guests}. Shut them down.", guests=listed(names, NAMES_MAX))
        return next(iter((await self.records.ask(PlanHostPower(command="reboot")))["warnings"]), "")


def _runs_ceph(daemons: list[str]) -> str:
    return Message("It runs the Ceph daemons {daemons}. Choose another node.", daemons=listed(daemons, NAMES_MAX))
