"""/cluster/snapshot-schedules. Proxmox VE has no such path."""

from __future__ import annotations

from typing import Annotated, Any

import msgspec
from msgspec import UNSET, Meta, UnsetType

from cluster.control import snapshot_requests as requests
from cluster.errors import NotFound
from cluster.formats.sections import is_true
from cluster.message import Message
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, OpenRow, Parameters
from datacenter.api.guests.snapshot_lists import GuestIds
from datacenter.api.pass_through import asks, listed
from datacenter.api.permission import Within
from datacenter.api.types import AuthId, Count, Digest, Filter, PoolId, Text, WordList

ALL, ONE = "/cluster/snapshot-schedules", "/cluster/snapshot-schedules/{id}"
VISIBLE = Within("Other users' schedules require Sys.Audit on /.")
Tags = Annotated[
    str,
    Meta(
        description="a comma-separated list of tags", max_length=1024, pattern=r"\A[\w.+,; -]*\Z", extra={"list": True}
    ),
]


class ScheduleIdParameters(Parameters, kw_only=True):
    id: Filter


class CreateScheduleParameters(ScheduleIdParameters, kw_only=True, rename="kebab"):
    schedule: Text | None = None
    all: bool | None = None
    vmid: GuestIds | None = None
    pool: PoolId | None = None
    tag: Tags | None = None
    exclude: GuestIds | None = None
    keep_last: Count | None = None
    keep_hourly: Count | None = None
    keep_daily: Count | None = None
    keep_weekly: Count | None = None
    keep_monthly: Count | None = None
    keep_yearly: Count | None = None
    disable: bool | None = None
    comment: Text | None = None


class UpdateScheduleParameters(CreateScheduleParameters, kw_only=True, rename="kebab"):
    owner: AuthId | None = None
    delete: WordList = ""
    digest: Digest | None = None


class SnapshotScheduleRow(OpenRow, kw_only=True, rename="kebab"):
    """A snapshot schedule with its settings. `problems` are the reasons why it fails, for all or some guests."""

    id: str
    digest: str
    guest_count: int
    problems: list[str]
    next_run: int | UnsetType = UNSET
    last_snapshot: int | UnsetType = UNSET


async def schedules(call: Call, _params: Parameters) -> list[dict[str, Any]]:
    return [_row(each) for each in await gateway.call(requests.SnapshotSchedules(call.user))]


async def schedule(call: Call, params: ScheduleIdParameters) -> dict[str, Any]:
    for row in await schedules(call, params):
        if row["id"] == params.id:
            return row
    raise NotFound(Message("Snapshot schedule {name} does not exist.", name=params.id))


async def create(call: Call, params: CreateScheduleParameters) -> None:
    await gateway.call(requests.CreateSnapshotSchedule(call.user, params.id, _values(params)))


async def update(call: Call, params: UpdateScheduleParameters) -> None:
    values = dict.fromkeys(listed(params.delete), "") | _values(params)
    await gateway.call(requests.UpdateSnapshotSchedule(call.user, params.id, values, params.digest or ""))


def _values(params: CreateScheduleParameters) -> dict[str, str]:
    return {
        key: "1" if value is True else str(value or "")
        for key, value in msgspec.to_builtins(params, enc_hook=str).items()
        if value is not None and key not in ("id", "delete", "digest")
    }


def _row(found: requests.ScheduleRow) -> dict[str, Any]:
    times = {"next-run": found["next_s"], "last-snapshot": found["last_s"]}
    return {
        **{key: _typed(key, value) for key, value in found["values"].items()},
        **{key: value for key, value in times.items() if value},
        "id": found["id"],
        "digest": found["digest"],
        "guest-count": found["guests"],
        "problems": found["problems"],
    }


def _typed(key: str, value: str) -> str | int:
    if key in ("all", "disable"):
        return int(is_true(value))
    return int(value) if key.startswith("keep-") and value.isdecimal() and len(value) < 10 else value


ENDPOINTS = (
    Endpoint("GET", ALL, "List the snapshot schedules.", schedules, VISIBLE, returns=list[SnapshotScheduleRow]),
    Endpoint(
        "POST",
        ALL,
        "Create a snapshot schedule.",
        create,
        Within("Requires VM.Snapshot. The schedule covers only guests on which its owner has that privilege."),
        CreateScheduleParameters,
    ),
    Endpoint("GET", ONE, "Get a snapshot schedule.", schedule, VISIBLE, ScheduleIdParameters, SnapshotScheduleRow),
    Endpoint(
        "PUT",
        ONE,
        "Update a snapshot schedule.",
        update,
        Within("Requires VM.Snapshot. Another user's schedule requires it on /vms, and Sys.Modify on /."),
        UpdateScheduleParameters,
    ),
    Endpoint(
        "DELETE",
        ONE,
        "Delete a snapshot schedule. Its snapshots are kept.",
        asks(requests.DeleteSnapshotSchedule),
        Within("Another user's schedule requires Sys.Modify on /."),
        ScheduleIdParameters,
    ),
)
