"""Handlers and permission checks for the list of all snapshots, and for deleting several."""

from __future__ import annotations

from dataclasses import dataclass
from functools import partial

from cluster.control import snapshot_requests as requests
from cluster.control.responses import TaskStarted
from cluster.control.snapshot_requests import DELETED_MAX, SnapshotRow
from cluster.errors import Changed, QuireError, TaskFailed, wrong_field
from cluster.guests import snapshots
from cluster.guests.config import GuestConfig
from cluster.message import Message
from cluster.node.access import require
from cluster.node.access.rights import Rights
from cluster.node.dispatch import handles
from cluster.node.guests.config.files import GuestFiles
from cluster.node.snapshots.listing import SnapshotListing
from cluster.node.snapshots.sizes import SnapshotSizes
from cluster.node.snapshots.tasks import SnapshotTasks
from cluster.node.tasks.task_runner import TaskContext


def _may_delete(rights: Rights, request: requests.DeleteSnapshots) -> None:
    rights.demand_active(request.user)
    rights.demand_on_each(request.user, {f"/vms/{each[0]}" for each in request.snapshots}, "VM.Snapshot")


@dataclass(frozen=True)
class SnapshotListHandlers:
    files: GuestFiles
    listing: SnapshotListing
    sizes: SnapshotSizes
    tasks: SnapshotTasks

    @handles(requests.ClusterSnapshots, require.active_user)
    async def of_cluster(self, request: requests.ClusterSnapshots) -> requests.SnapshotPage:
        rows = await self.listing.rows(request.user, self.files.ids(), only_old=request.kind == "old")
        if request.kind in ("scheduled", "unscheduled"):
            rows = [row for row in rows if bool(row["schedule"]) == (request.kind == "scheduled")]
        if words := request.search.lower().split():
            rows = [row for row in rows if _matches(row, words)]
        return {
            "rows": rows[request.start :][: request.limit],
            "total": len(rows),
            "old": sum(row["old"] for row in rows),
        }

    @handles(requests.NodeSnapshots, require.active_user)
    async def of_node(self, request: requests.NodeSnapshots) -> list[SnapshotRow]:
        rows = await self.listing.rows(request.user, filter(self.files.is_here, request.vmids or self.files.ids()))
        sizes = await self.sizes.of({row["vmid"] for row in rows})
        for row in rows:
            if row["vmid"] not in sizes:
                row["measuring"] = 1
            elif row["name"] in sizes[row["vmid"]]:
                row["size"] = sizes[row["vmid"]][row["name"]]
        return rows

    @handles(requests.DeleteSnapshots, _may_delete)
    async def delete(self, request: requests.DeleteSnapshots) -> TaskStarted:
        """Checks all before it deletes any. A later failure does not stop the others."""
        if not 0 < len(request.snapshots) <= DELETED_MAX:
            raise wrong_field("snapshots", Message("must list 1 to {count} snapshots", count=DELETED_MAX))
        configs = {guest_id: self.files.here(guest_id).config for guest_id in {each[0] for each in request.snapshots}}
        times_s = {}
        for guest_id, name, time_s in request.snapshots:
            snapshots.check_unlocked(configs[guest_id])
            times_s[guest_id, name] = _checked_time(name, time_s, configs[guest_id])

        async def work(task: TaskContext) -> None:
            failures = []
            for number, ((guest_id, name), time_s) in enumerate(times_s.items()):
                task.step(f"{number + 1}/{len(times_s)}", number / len(times_s))
                try:
                    await self.tasks.delete(guest_id, name, task.user, partial(_checked_time, name, time_s))
                    task.log(f"Deleted snapshot {name} of guest {guest_id}.")
                except QuireError as error:
                    task.log(f"ERROR: Cannot delete snapshot {name} of guest {guest_id}: {error.message}")
                    failures.append(error.message)
            if failures:
                raise TaskFailed(
                    Message(
                        "{count} of {total} snapshots could not be deleted: {reason}",
                        count=len(failures),
                        total=len(times_s),
                        reason=failures[0],
                    )
                )

        return {"upid": self.tasks.runner.start("delsnapshots", "", request.user, work)}


def _matches(row: SnapshotRow, words: list[str]) -> bool:
    text = f"{row['vmid']} {row['guest']} {row['node']} {row['name']} {row['description']}".lower()
    return all(word in text for word in words)


def _checked_time(name: str, expected_s: int | None, config: GuestConfig) -> int:
    """Raises NotFound, and Changed if another snapshot has taken the name."""
    time_s = int(snapshots.find(config, name).get("snaptime", 0))
    if expected_s not in (None, time_s):
        raise Changed(Message("Snapshot {name} was replaced by another one of the same name.", name=name))
    return time_s
