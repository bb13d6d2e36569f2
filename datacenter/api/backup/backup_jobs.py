"""/cluster/backup and /cluster/jobs: backup jobs, the drill's schedule, and how guests stand. Any node answers for all.

Quire's own are `tag`, `cluster-store*` and `last-runs` of a job, and the endpoints of `OWN`.
"""

from __future__ import annotations

import contextlib
import time
from collections.abc import Mapping
from typing import Annotated, Any, Literal

import msgspec
from msgspec import UNSET, Meta, UnsetType

from cluster.control import job_requests as ask
from cluster.errors import NotFound, wrong_field
from cluster.formats.key_values import read_property_string
from cluster.formats.sections import is_true
from datacenter import gateway
from datacenter.api.backup.vzdump import BackupParameters, values_of
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, OpenRow, Parameters, Row
from datacenter.api.parameter_tables import texts
from datacenter.api.pass_through import asks, listed
from datacenter.api.permission import AUDIT, SIGNED_IN, Within, perm
from datacenter.api.types import Digest, Filter, Flag, GuestId, NodeName, Text, Time, WordList

RUN_S = 30.0
OF_JOBS = (
    "node",
    "tag",
    "enabled",
    "comment",
    "repeat-missed",
    "cluster-store",
    "cluster-store-recipients",
    "schedule",
)
TRUTHS = ("enabled", "all", "repeat-missed", "cluster-store", "remove", "protected", "stdexcludes", "stop", "quiet")
NUMBERS = ("bwlimit", "ionice", "lockwait", "stopwait", "zstd", "pigz", "maxfiles", "window", "stall-timeout")
OBJECTS = {"prune-backups": "", "fleecing": "enabled", "performance": ""}  # with the key that a bare value has

Schedule = Annotated[
    str, Meta(max_length=128, description="a calendar event of at most 128 characters, like sat 21:00")
]
Tags = Annotated[
    str, Meta(pattern=r"\A[\w.+,; -]{0,1024}\Z", description="a comma-separated list of tags", extra={"list": True})
]
Iterations = Annotated[int, Meta(ge=1, le=100, description="a whole number from 1 to 100")]
Days = Annotated[int, Meta(ge=1, le=31, description="a number of days from 1 to 31")]
Minutes = Annotated[int, Meta(ge=1, le=1440, description="a number of minutes from 1 to 1440")]


class OneJob(Parameters, kw_only=True):
    job_id: Filter = msgspec.field(name="id")


class JobParameters(BackupParameters, kw_only=True, rename="kebab"):
    node: NodeName | None = None
    tag: Tags | None = None
    enabled: bool | None = None
    comment: Text | None = None
    repeat_missed: bool | None = None
    cluster_store: bool | None = None
    cluster_store_recipients: Text | None = None
    schedule: Schedule | None = None
    starttime: Annotated[str, Meta(pattern=r"\A\d{1,2}:\d{1,2}\Z", description="a time like 21:00")] | None = None
    dow: WordList | None = None


class NewJob(JobParameters, kw_only=True):
    id: Filter | None = None


class ChangedJob(JobParameters, kw_only=True):
    id: Filter
    delete: WordList | None = None
    digest: Digest | None = None


class DrillParameters(Parameters, kw_only=True):
    schedule: Schedule | None = None
    enabled: bool | None = None
    window: Minutes | None = None


class OneGuest(Parameters, kw_only=True):
    vmid: GuestId


class Excuse(OneGuest, kw_only=True):
    reason: Text


class CoverageParameters(Parameters, kw_only=True):
    vmid: GuestId | None = None


class ScheduleParameters(Parameters, kw_only=True):
    schedule: Schedule
    starttime: Time | None = None
    iterations: Iterations = 10


class RetentionParameters(Parameters, kw_only=True):
    schedule: Schedule
    keep: Text = msgspec.field(name="prune-backups")


class CalendarParameters(Parameters, kw_only=True):
    days: Days = 7


class JobRow(OpenRow):
    """A backup job and its settings. `last-runs` lists the latest run on each node; `end` is 0 while a run is in
    progress."""

    id: str
    type: str
    enabled: Flag


class IncludedVolume(Row):
    id: str
    name: str
    included: Flag
    reason: str
    leaf: Flag


class IncludedGuest(Row, kw_only=True):
    id: int
    type: Literal["qemu", "lxc", "unknown"]
    leaf: Flag
    name: str | UnsetType = UNSET
    children: list[IncludedVolume] | UnsetType = UNSET


class Included(Row):
    children: list[IncludedGuest]


class GuestWithoutBackup(Row, kw_only=True):
    vmid: int
    type: str
    name: str | UnsetType = UNSET


class CoverageRow(OpenRow):
    """The backup coverage of a guest. Also includes `excuse` (the reason for an exclusion) and the fields of
    /cluster/backup-info/guests. `sound` indicates that no action is required."""

    vmid: int
    name: str
    type: str
    node: str
    jobs: list[str]
    standing: Literal["proven", "saved", "excused", "unproven", "no-backup", "no-job", "failed", "drill-failed"]
    sound: Flag


class ScheduledTime(Row):
    timestamp: int
    utc: str


def _typed(key: str, text: str) -> Any:
    """As programs know it. What somebody wrote otherwise is told as it stands."""
    if key in OBJECTS:
        with contextlib.suppress(ValueError):
            return {name: _number(part) for name, part in read_property_string(text, OBJECTS[key]).items()}
    if key == "exclude-path":
        return text.split("\n")
    return int(is_true(text)) if key in TRUTHS else _number(text) if key in NUMBERS else text


def _number(text: str) -> int | str:
    return int(text) if text.isascii() and text.isdigit() and len(text) < 19 else text


def _row(job: ask.JobRow, kind: str, digest: str) -> dict[str, Any]:
    runs = [{key.removesuffix("_s"): value for key, value in each.items()} for each in job["runs"]]
    return (
        {"enabled": 1, **{key: _typed(key, text) for key, text in job["values"].items()}}
        | {"id": job["id"], "type": kind, "digest": digest, "guest-count": job["guests"], "last-runs": runs}
        | ({} if job["next_s"] is None else {"next-run": job["next_s"]})
    )


def _values(asked: JobParameters) -> dict[str, str]:
    """`starttime` and `dow` are the older words for a schedule."""
    if asked.dow and not (asked.starttime or asked.schedule):
        raise wrong_field("starttime", "is required with dow")
    values = values_of(asked) | texts(asked, OF_JOBS)
    older = f"{','.join(listed(asked.dow or ''))} {asked.starttime}".strip()
    return {"schedule": older, **values} if asked.starttime else values


def _missing(job_id: str) -> NotFound:
    """After a read, API clients match this text, and the status 400 that the field causes."""
    reason = f"No such job '{job_id}'"
    return NotFound(reason, fields={"id": reason})


async def jobs(call: Call, _asked: Parameters) -> list[dict[str, Any]]:
    response = await gateway.call(ask.BackupJobs(call.user))
    return [_row(job, "vzdump", response["digest"]) for job in response["jobs"]]


async def job(call: Call, asked: OneJob) -> dict[str, Any]:
    if (found := next((each for each in await jobs(call, asked) if each["id"] == asked.job_id), None)) is None:
        raise _missing(asked.job_id)
    return found


async def add(call: Call, asked: NewJob) -> None:
    await gateway.call(ask.AddBackupJob(_values(asked), asked.id or "", call.user))


async def change(call: Call, asked: ChangedJob) -> None:
    delete = listed(asked.delete or "")
    await gateway.call(ask.ChangeBackupJob(asked.id, _values(asked), delete, asked.digest or "", call.user))


async def included(call: Call, asked: OneJob) -> dict[str, list[dict[str, Any]]]:
    try:
        guests = await gateway.call(ask.JobVolumes(asked.job_id, call.user))
    except NotFound:
        raise _missing(asked.job_id) from None
    return {"children": [_tree(each) for each in guests]}


def _tree(node: Mapping[str, Any]) -> dict[str, Any]:
    children = {"children": [_tree(each) for each in node["children"]]} if "children" in node else {}
    return {**node, **children, "leaf": int(not node.get("children"))}


async def not_backed_up(call: Call, _asked: Parameters) -> list[GuestWithoutBackup]:
    return [
        GuestWithoutBackup(vmid=each["vmid"], type=each["type"], name=each["name"] or UNSET)
        for each in await gateway.call(ask.BackupCoverage(user=call.user))
        if not each["jobs"]
    ]


async def drill(call: Call, _asked: Parameters) -> dict[str, Any]:
    response = await gateway.call(ask.BackupJobs(call.user))
    row = _row(response["drill"], "drill", response["digest"])
    return {key: value for key, value in row.items() if key not in ("digest", "guest-count", "last-runs")}


async def change_drill(call: Call, asked: DrillParameters) -> None:
    await gateway.call(ask.ScheduleRestoreTests(texts(asked), call.user))


async def analyze(call: Call, asked: ScheduleParameters) -> list[ScheduledTime]:
    moments = await gateway.call(ask.AnalyzeSchedule(asked.schedule, asked.iterations, asked.starttime, call.user))
    return [ScheduledTime(each, time.asctime(time.gmtime(each))) for each in moments]


MODIFY = perm("/", "Sys.Modify")
_ALL, _ONE, _INFO = "/cluster/backup", "/cluster/backup/{id}", "/cluster/backup-info"
_EXCUSE = f"{_INFO}/excuses/{{vmid}}"
OWN = (
    Endpoint("POST", f"{_ONE}/run", "Run a backup job now on all nodes involved.", asks(ask.RunBackupJob, RUN_S),
             MODIFY, OneJob, list[ask.NodeRun]),
    Endpoint(
        "GET", f"{_INFO}/coverage", "List the backup coverage of guests.", asks(ask.BackupCoverage),
        Within("Only guests on which the caller has VM.Audit or VM.Backup are listed."), CoverageParameters,
        list[CoverageRow],
    ),
    Endpoint("PUT", _EXCUSE, "Mark a guest as not requiring backups.", asks(ask.ExcludeGuest), MODIFY, Excuse),
    Endpoint("DELETE", _EXCUSE, "Mark a guest as requiring backups again.", asks(ask.ExcludeGuest), MODIFY, OneGuest),
    Endpoint("GET", "/cluster/jobs/drill", "Get the restore test schedule.", drill, AUDIT, returns=JobRow),
    Endpoint("PUT", "/cluster/jobs/drill", "Update the restore test schedule.", change_drill, MODIFY, DrillParameters),
    Endpoint(
        "GET", "/cluster/jobs/retention-analyze",
        "Simulate which backups the retention settings would keep for a schedule.", asks(ask.AnalyzeRetention),
        SIGNED_IN, RetentionParameters, list[ask.RetainedDay],
    ),
    Endpoint(
        "GET", "/cluster/jobs/calendar", "Forecast the hours in which scheduled jobs will run on each node.",
        asks(ask.JobCalendar), AUDIT, CalendarParameters, list[ask.BusyHour],
    ),
)  # fmt: skip
ENDPOINTS: tuple[Endpoint, ...] = (
    Endpoint("GET", _ALL, "List the backup jobs.", jobs, AUDIT, returns=list[JobRow]),
    Endpoint(
        "POST", _ALL, "Create a backup job. Also requires Datastore.Allocate on the job's storage.", add, MODIFY,
        NewJob,
    ),
    Endpoint("GET", _ONE, "Get a backup job.", job, AUDIT, OneJob, JobRow),
    Endpoint("PUT", _ONE, "Update a backup job.", change, MODIFY, ChangedJob),
    Endpoint(
        "DELETE", _ONE, "Delete a backup job. Existing backups are kept.", asks(ask.RemoveBackupJob), MODIFY, OneJob,
    ),
    Endpoint(
        "GET", f"{_ONE}/included_volumes", "List the guests and volumes included in a backup job.", included, AUDIT,
        OneJob, Included,
    ),
    Endpoint(
        "GET", f"{_INFO}/not-backed-up", "List the guests that are not in any backup job.", not_backed_up, AUDIT,
        returns=list[GuestWithoutBackup],
    ),
    Endpoint(
        "GET", "/cluster/jobs/schedule-analyze", "List the next run times of a schedule.", analyze, SIGNED_IN,
        ScheduleParameters, list[ScheduledTime],
    ),
    *OWN,
)  # fmt: skip
