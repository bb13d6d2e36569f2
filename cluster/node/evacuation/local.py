"""A node's own part of its evacuation: listing its guests and local data, and migrating the guests."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass

from cluster.control.membership_requests import EvacuationPlan, LocalData
from cluster.errors import QuireError, TaskFailed
from cluster.guests.config_volumes import volumes_of
from cluster.guests.volume_ids import is_image, without_base
from cluster.message import Message, joined, listed
from cluster.node.evacuation.messages import DescribeEvacuation, EvacuationCall
from cluster.node.guests.assembly import Guests
from cluster.node.migration.maintenance import MOVE_S, Selection
from cluster.node.storage.volumes import NodeVolumes
from cluster.node.storage.watch import StorageWatch
from cluster.node.tasks.task_runner import TaskRunner

EVERY_GUEST = Selection(stopped=True, restart=True, for_removal=True)
LISTED_MAX = 500
REPLACEABLE = ("iso", "vztmpl")  # listed last


@dataclass(frozen=True)
class LocalEvacuation:
    guests: Guests
    storages: StorageWatch
    volumes: NodeVolumes
    tasks: TaskRunner

    async def respond(self, call: EvacuationCall) -> EvacuationPlan | None:
        if isinstance(call, DescribeEvacuation):
            return await self._describe(evacuate=call.evacuate)
        upid = self.guests.migration.maintenance.begin(call.user, EVERY_GUEST)
        try:
            ended = await self.tasks.wait(upid, MOVE_S)
        except asyncio.CancelledError:
            self.tasks.stop(upid)
            raise
        if ended.failed:
            warnings = [line for _, line in self.tasks.log(upid, limit=0)[1] if line.startswith("WARN: ")]
            raise TaskFailed(warnings[0].removeprefix("WARN: ") if warnings else ended.status)
        return None

    async def _describe(self, *, evacuate: bool) -> EvacuationPlan:
        try:
            rows, obstacle = await self.guests.migration.maintenance.preview(EVERY_GUEST) if evacuate else [], ""
        except QuireError as error:
            rows, obstacle = [], error.message
        configs = (self.guests.files.find(each["vmid"]).config for each in rows if each["target"])
        moving = {without_base(volume) for config in configs for volume in volumes_of(config) if is_image(volume)}
        found, warnings = await self._local_data()
        data = [each for each in found if without_base(each["volid"]) not in moving]
        data.sort(key=lambda each: (each["content"] in REPLACEABLE, each["volid"]))
        if stuck := [each for each in rows if not each["target"]]:
            names = listed([str(each["vmid"]) for each in stuck], 10)
            obstacle = joined(
                [
                    Message("These guests cannot be migrated: {guests}.", guests=names),
                    stuck[0]["hindrances"][0]["cause"],
                ]
            )
        return {
            "guests": rows,
            "jobs": [],
            "data": data[:LISTED_MAX],
            "data_count": len(data),
            "warnings": warnings,
            "obstacle": obstacle,
        }

    async def _local_data(self) -> tuple[list[LocalData], list[str]]:
        data, warnings = list[LocalData](), list[str]()
        defined = () if self.storages.is_witness() else self.storages.all()
        for name in (each.name for each in defined if not each.shared and each.is_for(self.guests.files.node)):
            try:
                for each in await self.volumes.look(name, "list", content="", guest=None):
                    data.append({"volid": f"{name}:{each['name']}", "content": each["content"], "size": each["size"]})
            except QuireError as error:
                warnings.append(Message("The data on {name} is not listed: {reason}", name=name, reason=error.message))
        return data, warnings
