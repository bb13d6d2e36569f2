"""Handlers that reboot, shut down and wake hosts, and preview the effect."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass

from cluster.availability.agent import shutdown_mode
from cluster.availability.files import Files
from cluster.control.host_requests import AffectedGuest, HostPower, PlanHostPower, PowerPlan, WakeNode
from cluster.errors import Conflict
from cluster.health import spare_votes
from cluster.message import Message
from cluster.model import ClusterState
from cluster.node.access import require
from cluster.node.access.rights import Rights
from cluster.node.ceph.downtime.absences import lock_owner
from cluster.node.ceph.downtime.service import CephDowntime
from cluster.node.dispatch import handles
from cluster.node.events.cluster_log import ClusterLog
from cluster.node.guests.assembly import Guests
from cluster.node.host import ceph_daemons, node_config, wake_on_lan
from cluster.node.host.system import System, checked_power
from cluster.updates import rolling

RETURNS = Message("Shuts down, and starts when the node is back.")
# By the mode that the shutdown policy gives the HA agent.
HA_EFFECTS = {
    "maintenance": Message("HA migrates it to another node, if possible."),
    "shutdown": Message("Shuts down, and HA starts it on another node if possible."),
    "restart": RETURNS,
}


@dataclass(frozen=True)
class HostPowerHandlers:
    node: str
    system: System
    state: Callable[[], ClusterState | None]
    guests: Guests
    ha: Files
    cluster_log: ClusterLog
    rights: Rights
    ceph: CephDowntime

    @handles(PlanHostPower, require.active_user)
    async def plan(self, request: PlanHostPower) -> PowerPlan:
        self.rights.demand(request.user, f"/nodes/{self.node}", "Sys.PowerMgmt")
        cluster = self.state() or ClusterState(self.node)
        quorum = risk = spare_votes.quorum_risk(cluster, self.node)
        if not risk and len(cluster.nodes) > 1:
            remaining, required = spare_votes.votes_without(cluster, self.node)
            quorum = Message(
                "The cluster keeps quorum, with {remaining} of the {required} votes needed.",
                remaining=remaining,
                required=required,
            )
        ceph = await self._ceph_obstacle()
        warnings = [self.system.apt_obstacle(), ceph, await self.system.reboot_obstacle()]
        if risk and self.ha.resources and not self.ha.status.disarm:
            warnings.append(Message("Without quorum, the HA guests of all nodes are stopped. Disarm HA first."))
        if (run := rolling.read(self.ha.tree)) and run.is_working:
            warnings.append(Message("A rolling update is in progress, and may reboot another node."))
        running = sorted(filter(self.guests.files.is_here, self.guests.watcher.running()))
        visible = [each for each in running if self.rights.may(request.user, f"/vms/{each}", "VM.Audit")]
        if hidden := len(running) - len(visible):
            warnings.append(Message("Running guests that you may not view: {count}.", count=hidden))
        return {
            "keeps_quorum": not risk,
            "quorum": quorum,
            "warnings": list(filter(None, warnings)),
            "guests": [self._affected(each, request.command) for each in visible],
            "ceph": ceph,
        }

    @handles(HostPower, require.active_user)
    async def power(self, request: HostPower) -> None:
        self.rights.demand(request.user, f"/nodes/{self.node}", "Sys.PowerMgmt")
        self.cluster_log.write(f"{request.command} of {self.node} requested", user=request.user)
        force = request.command == "shutdown" if request.force is None else request.force  # a UPS may request it
        async with self.ceph.powering(force=force):
            await checked_power(self.system, request.command)

    @handles(WakeNode, require.on_node("Sys.PowerMgmt"))
    async def wake(self, request: WakeNode) -> str:
        if request.node in (self.node, "localhost"):
            raise Conflict(Message("{name} is already running.", name=self.node))
        if not (setting := node_config.read(self.ha.tree, request.node).values.get("wakeonlan")):
            raise Conflict(Message("{name} has no wake-on-LAN address. Set one in its options.", name=request.node))
        self.system.wake(target := wake_on_lan.parse(setting))
        self.cluster_log.write(f"sent a wake-on-LAN packet to {request.node}", user=request.user)
        return target.mac

    async def _ceph_obstacle(self) -> str:
        if self.ceph.daemons():
            return await self.ceph.power_obstacle(lock_owner(self.node))
        return await ceph_daemons.obstacle(await self.system.ceph_daemons())

    def _affected(self, guest_id: int, command: str) -> AffectedGuest:
        values = self.guests.files.settings(guest_id)
        effect = RETURNS if values.get("onboot") == "1" else Message("Shuts down and stays off.")
        if self.ha.is_managed(self.ha.sid(guest_id)):
            effect = HA_EFFECTS[shutdown_mode(self.ha.settings.shutdown_policy, command).mode]
            effect = Message("Shuts down, and starts when HA is armed.") if self.ha.status.disarm else effect
        return {"vmid": guest_id, "name": values.get("name") or values.get("hostname", ""), "effect": effect}
