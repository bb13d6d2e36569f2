"""Requests about the snapshots of many guests, and about snapshot schedules."""

from __future__ import annotations

from typing import NotRequired, TypedDict

from cluster.control.request import Request
from cluster.control.responses import TaskStarted

OLD_DAYS = 30
DELETED_MAX, LISTED_MAX = 1000, 2000


class SnapshotRow(TypedDict):
    """A guest's snapshot. `schedule` is the schedule whose retention will delete it, if any. `old` is 1 for any other
    snapshot after 30 days. `size` is the space in bytes that only this snapshot uses; it is missing if the storage does
    not report it, and while the node is still `measuring`."""

    vmid: int
    type: str
    node: str
    guest: str
    name: str
    snaptime: int
    description: str
    vmstate: int
    snapstate: str
    schedule: str
    old: int
    size: NotRequired[int]
    measuring: NotRequired[int]


class SnapshotPage(TypedDict):
    rows: list[SnapshotRow]
    total: int
    old: int  # of the total


class ScheduleRow(TypedDict):
    id: str
    values: dict[str, str]
    digest: str
    next_s: int | None
    last_s: int | None  # of its newest snapshot
    guests: int
    problems: list[str]


class ClusterSnapshots(Request[SnapshotPage], tag="snapshot.list"):
    """Oldest first, without sizes. `kind` is old, scheduled or unscheduled. Every word of `search` must occur."""

    user: str
    kind: str = ""
    search: str = ""
    start: int = 0
    limit: int = LISTED_MAX


class NodeSnapshots(Request[list[SnapshotRow]], tag="snapshot.list-local"):
    """With sizes. Without `vmids`, of all guests on this node."""

    user: str
    vmids: list[int] = []


class DeleteSnapshots(Request[TaskStarted], tag="snapshot.delete-many"):
    """Each is a guest ID, a name, and optionally the `snaptime` that the snapshot must have."""

    user: str
    snapshots: list[tuple[int, str, int | None]]


class SnapshotSchedules(Request[list[ScheduleRow]], tag="snapshot.schedules"):
    user: str


class CreateSnapshotSchedule(Request[None], tag="snapshot.schedule-create"):
    user: str
    id: str
    values: dict[str, str]


class UpdateSnapshotSchedule(Request[None], tag="snapshot.schedule-update"):
    """An empty value deletes the setting."""

    user: str
    id: str
    values: dict[str, str]
    digest: str = ""


class DeleteSnapshotSchedule(Request[None], tag="snapshot.schedule-delete"):
    user: str
    id: str
