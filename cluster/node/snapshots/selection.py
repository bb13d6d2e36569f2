"""Finds the guests that a snapshot schedule covers."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass

from cluster.guests import snapshots
from cluster.guests.config import GuestConfig
from cluster.message import Message
from cluster.node.access.guest_pools import pool_of
from cluster.node.access.rights import Rights
from cluster.node.guests.config.files import GuestFiles
from cluster.snapshots import schedules
from cluster.snapshots.schedules import Schedule, ScheduleFile


@dataclass(frozen=True)
class Selection:
    files: GuestFiles
    rights: Rights

    def schedules(self) -> ScheduleFile:
        return schedules.read(self.files.read(schedules.PATH))

    def guests(self, schedule: Schedule, among: Iterable[int]) -> list[int]:
        """A guest that the schedule names is included despite an obstacle, so that the obstacle is reported."""
        adopted, found = self.files.all_adopted(), []
        for guest_id in among:
            values = self.files.settings(guest_id)
            if not schedule.matches(guest_id, pool_of(self.files.read, guest_id), values.get("tags", "")):
                continue
            is_regular = values.get("template") != "1" and guest_id not in adopted
            is_regular = is_regular and not self.files.is_temporary(guest_id)
            if guest_id in schedule.guest_ids or (is_regular and self._is_permitted(schedule, guest_id)):
                found.append(guest_id)
        return found

    def obstacle(self, schedule: Schedule, guest_id: int) -> str:
        """Why every run would fail for this guest, if so."""
        if not self._is_permitted(schedule, guest_id):
            return Message("{user} lacks VM.Snapshot on the guest.", user=schedule.owner)
        values = self.files.settings(guest_id)
        if values.get("template") == "1" or guest_id in self.files.all_adopted():
            return Message("Templates and adopted guests cannot have snapshots.")
        if not self.files.is_container(guest_id) and not snapshots.has_feature(GuestConfig(main=values), "snapshot"):
            return Message("A disk does not support snapshots. Convert it to qcow2, or exclude the guest.")
        return ""

    def problem(self, name: str) -> str:
        """Why the schedule cannot run at all, if so."""
        file = self.schedules()
        if name in file.problems:
            return Message("Snapshot schedule {name} is invalid: {reason}", name=name, reason=file.problems[name])
        schedule = file.valid[name]
        if schedule.enabled and "VM.Snapshot" not in self.rights.capabilities(schedule.owner)["vms"]:
            return Message(
                "Snapshot schedule {name} cannot run: {user} is disabled, was deleted or lacks VM.Snapshot.",
                name=name,
                user=schedule.owner,
            )
        return ""

    def _is_permitted(self, schedule: Schedule, guest_id: int) -> bool:
        return self.rights.may(schedule.owner, f"/vms/{guest_id}", "VM.Snapshot")
