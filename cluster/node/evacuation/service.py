"""Plans and runs the evacuation of any node, as the first part of the task that removes it."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from cluster.availability.files import Files
from cluster.control.membership_requests import EvacuationPlan, LocalData
from cluster.errors import Conflict, NotFound, PeerError, QuireError, TaskFailed
from cluster.guests.config_volumes import volumes_of
from cluster.guests.volume_ids import is_image, storage_of
from cluster.message import Message
from cluster.model import ClusterState
from cluster.node.evacuation.local import LISTED_MAX, LocalEvacuation
from cluster.node.evacuation.messages import DescribeEvacuation, Evacuate, EvacuationCall
from cluster.node.evacuation.replicas import new_targets
from cluster.node.guests.config.files import GuestFiles
from cluster.node.guests.tasks import Task
from cluster.node.migration.calls import call
from cluster.node.peer_lines import OpenLine
from cluster.node.polling import until
from cluster.node.replication.edits import Edits
from cluster.node.replication.replicas import shared
from cluster.replication import jobs, records

PROGRESS_S, LEASE_S = 0.5, 60.0
COPIED_OPTIONS = ("comment", "disable", "rate", "schedule")


@dataclass(frozen=True)
class Evacuation:
    local: LocalEvacuation
    files: GuestFiles
    ha: Files
    replication: Edits
    state: Callable[[], ClusterState | None]
    open_line: OpenLine

    async def plan(self, node: str, *, evacuate: bool = True) -> EvacuationPlan:
        if self._cluster().node(node) is None:
            raise NotFound(Message("No node named {name} is part of the cluster.", name=node))
        try:
            plan: EvacuationPlan = await self._call(node, DescribeEvacuation(evacuate))
        except QuireError as error:
            plan = self._from_configs(node, error.message, evacuate=evacuate)
        if evacuate:
            moves = {each["vmid"]: each["target"] for each in plan["guests"]}
            moved = new_targets(self.ha.tree, node, self._cluster().guest_nodes, moves)
            plan["jobs"] = [{"id": job.name, "target": target} for job, target in moved]
        return plan

    async def run(self, node: str, task: Task) -> None:
        """Raises QuireError unless the node ends up without guests."""
        if (plan := await self.plan(node))["obstacle"]:
            raise Conflict(plan["obstacle"])
        for each in plan["data"]:
            task.log(f"Stays on {node}: {each['volid']}")
        try:
            if plan["guests"]:
                await self._migrate(node, task)
        except QuireError as error:
            raise TaskFailed(
                Message("{name} stays in the cluster, in maintenance mode. {reason}", name=node, reason=error.message)
            ) from None
        await self._move_jobs(node, task)
        await until(lambda: self._is_empty(node), LEASE_S, Message("{name} still has guests.", name=node))

    async def _migrate(self, node: str, task: Task) -> None:
        total = len(left := self._guests_of(node))
        migrating = asyncio.create_task(self._call(node, Evacuate(task.user)))
        try:
            while not migrating.done():
                task.step(Message("Migrate the guests"), 0.2 * (1 - len(left) / max(total, 1)))
                await asyncio.wait([migrating], timeout=PROGRESS_S)
                for guest_id, (owner, kind) in self.files.ids().items():
                    if guest_id in left and owner != node:
                        left.remove(guest_id)
                        task.log(f"{kind.title} {guest_id} is now on {owner}.")
            migrating.result()
        finally:
            migrating.cancel()

    async def _move_jobs(self, node: str, task: Task) -> None:
        """The old job is archived with the node, so that undoing the removal restores it."""
        for job, target in list(new_targets(self.ha.tree, node, self._cluster().guest_nodes, {})):
            if not target:
                task.warn(f"Replication job {job.name} ends: no other node can take the replica.")
                continue
            name = f"{job.guest_id}-{1 + max(each.number for each in records.jobs_of(self.ha.tree, job.guest_id))}"
            values = {key: str(value) for key, value in jobs.api_settings(job).items() if key in COPIED_OPTIONS}
            await self.replication.add(name, target, values, task.user)
            task.log(f"Replication job {name} to {target} replaces {job.name}.")

    def _from_configs(self, node: str, reason: str, *, evacuate: bool) -> EvacuationPlan:
        """For a node that does not respond."""
        guests, elsewhere = sorted(self._guests_of(node)), shared(self.ha.tree)
        data: list[LocalData] = [
            {"volid": volume, "content": "images", "size": 0}
            for guest_id in guests
            for volume in volumes_of(self.files.find(guest_id).config)
            if is_image(volume) and storage_of(volume) not in elsewhere
        ]
        unknown = Message(
            "Only the guests' disks are listed, because the node did not respond: {reason}", reason=reason
        )
        obstacle = Message("The guests of {name} cannot be migrated while it does not respond.", name=node)
        return {
            "guests": [],
            "jobs": [],
            "data": data[:LISTED_MAX],
            "data_count": len(data),
            "warnings": [unknown],
            "obstacle": obstacle if evacuate and guests else "",
        }

    def _is_empty(self, node: str) -> bool:
        """An HA agent that still guards a guest would reset its host after the removal."""
        state, agent = self._cluster().node(node), self.ha.agent(node)
        return not self._guests_of(node) and not (state and state.online and agent and agent.is_active and agent.guards)

    def _guests_of(self, node: str) -> set[int]:
        return {guest_id for guest_id, (owner, _) in self.files.ids().items() if owner == node}

    def _cluster(self) -> ClusterState:
        return self.state() or ClusterState(self.files.node)

    async def _call(self, node: str, request: EvacuationCall) -> Any:
        if node == self.files.node:
            return await self.local.respond(request)
        if self._cluster().engine == "simulated":
            raise PeerError(Message("The node is simulated."))
        return await call(self.open_line, node, request)
