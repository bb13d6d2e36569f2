"""Copies of guests' disks on other nodes: their jobs at `/cluster/replication`, and how they stand at each node."""

from __future__ import annotations

from typing import Annotated, Any, Literal

from msgspec import Meta

from cluster.control import replication_requests as ask
from cluster.control.task_requests import LogLine
from cluster.errors import NotFound
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, Listed, NoParameters, OpenRow, Parameters
from datacenter.api.guests.vms import OfNode
from datacenter.api.parameter_tables import texts
from datacenter.api.permission import SIGNED_IN, Within
from datacenter.api.types import Count, Digest, Filter, GuestId, NameList, NodeName

JOBS, STATUS, AT_NODE = "/cluster/replication", "/cluster/replication-status", "/nodes/{node}/replication"
JOB, JOB_AT_NODE = f"{JOBS}/{{id}}", f"{AT_NODE}/{{id}}"
SEEN = Within("Only jobs of guests on which the caller has VM.Audit are listed.")
AUDIT, REPLICATE = Within("VM.Audit on the job's guest."), Within("VM.Replicate on the job's guest.")
READ_LOG = Within("VM.Audit on the job's guest, or Sys.Audit on the node.")
SETTINGS = ("comment", "disable", "rate", "remove_job", "schedule", "skip_verify", "source")
OF_SECTION = ("id", "type", "guest", "jobnum", "target", "digest", *SETTINGS)
LOG_LINES = 50

JobId = Annotated[
    str, Meta(pattern=r"\A[1-9][0-9]{0,8}-[0-9]{1,9}\Z", description="a guest ID and a job number, like 100-0")
]


class OfJob(Parameters, kw_only=True):
    id: JobId


class Settings(OfJob, kw_only=True):
    """`rate` is in MB/s. With `skip_verify`, a Quire extension, migrations do not read the replica before using it."""

    schedule: Annotated[str, Meta(max_length=128, description="a calendar event, like */15")] | None = None
    rate: Annotated[float, Meta(ge=1, le=1e9, description="a number of at least 1")] | None = None
    comment: Annotated[str, Meta(max_length=4096, description="text of at most 4096 characters")] | None = None
    disable: bool | None = None
    skip_verify: bool | None = None
    remove_job: Literal["local", "full"] | None = None
    source: NodeName | None = None


class AddParameters(Settings, kw_only=True):
    type: Literal["local"]
    target: NodeName


class ChangeParameters(Settings, kw_only=True):
    delete: NameList | None = None
    digest: Digest | None = None


class RemoveParameters(OfJob, kw_only=True):
    """`keep` and `force` both leave the replica on its node. With `force`, deleting a missing job succeeds."""

    keep: bool = False
    force: bool = False


class OfGuests(OfNode, kw_only=True):
    """`type` and `full` were published by 0.1.0, and are ignored."""

    guest: GuestId | None = None
    type: Filter | None = None
    full: bool = False


class OfJobAtNode(OfNode, kw_only=True):
    id: JobId


class LogParameters(OfJobAtNode, kw_only=True):
    start: Count = 0
    limit: Count = LOG_LINES


class JobRow(OpenRow, kw_only=True):
    id: str
    type: Literal["local"]
    guest: int
    jobnum: int
    target: str


class StatusRow(JobRow, kw_only=True):
    """The status of a replication job. `last_sync` is the point in time of the replica, or 0 if there is none. Quire
    extensions: `node` is the guest's current node, `sent` the bytes transferred in the last run, `running` the start
    time of the current run, and `lacks` the local disks missing from the replica."""

    last_sync: int
    last_try: int
    fail_count: int


def _section(row: ask.JobStatus) -> dict[str, object]:
    return {key: value for key, value in row.items() if key in OF_SECTION}


async def every_status(call: Call, asked: NoParameters) -> list[ask.JobStatus]:
    return await gateway.call(ask.ReplicationJobs(call.user))


async def listed(call: Call, asked: NoParameters) -> Any:
    return [_section(row) for row in await every_status(call, asked)]


async def one(call: Call, asked: OfJob) -> Any:
    return _section(await gateway.call(ask.ReplicationJob(asked.id, call.user)))


async def add(call: Call, asked: AddParameters) -> None:
    await gateway.call(ask.AddReplication(asked.id, asked.target, texts(asked, SETTINGS), call.user))


async def change(call: Call, asked: ChangeParameters) -> None:
    delete = (asked.delete or "").replace(",", " ").replace(";", " ").split()
    values = {key: text for key, text in texts(asked, SETTINGS).items() if key not in delete}
    await gateway.call(ask.ChangeReplication(asked.id, values, delete, asked.digest or "", call.user))


async def remove(call: Call, asked: RemoveParameters) -> None:
    try:
        await gateway.call(ask.RemoveReplication(asked.id, asked.keep or asked.force, call.user))
    except NotFound:
        if not asked.force:
            raise


async def of_node(call: Call, asked: OfGuests) -> Any:
    rows = await every_status(call, NoParameters())
    return [row for row in rows if row.get("node") == asked.node and asked.guest in (None, row["guest"])]


async def below(call: Call, asked: OfJobAtNode) -> Any:
    return [{"name": name} for name in ("log", "schedule_now", "status")]


async def status(call: Call, asked: OfJobAtNode) -> Any:
    row = await gateway.call(ask.ReplicationJob(asked.id, call.user))
    return {key: value for key, value in row.items() if key != "digest"}


async def log(call: Call, asked: LogParameters) -> Listed:
    lines = await gateway.call(ask.ReplicationLog(asked.id, call.user))
    rows = [{"n": number, "t": line} for number, line in enumerate(lines, 1)]
    return Listed(rows[asked.start :][: asked.limit or None], len(rows))


async def now(call: Call, asked: OfJobAtNode) -> None:
    await gateway.call(ask.ReplicateNow(asked.id, call.user))


ENDPOINTS = (
    Endpoint("GET", JOBS, "List the replication jobs.", listed, SEEN, returns=list[JobRow]),
    Endpoint("POST", JOBS, "Create a job that replicates a guest to another node.", add, REPLICATE, AddParameters),
    Endpoint("GET", JOB, "Get a replication job.", one, AUDIT, OfJob, JobRow),
    Endpoint("PUT", JOB, "Update a replication job.", change, REPLICATE, ChangeParameters),
    Endpoint(
        "DELETE", JOB, "Delete a replication job and, by default, its replica.", remove, REPLICATE, RemoveParameters,
    ),
    Endpoint(
        "GET", STATUS, "List the status of all replication jobs, including those on offline nodes.", every_status, SEEN,
        returns=list[StatusRow],
    ),
    Endpoint(
        "GET", AT_NODE, "List the status of the replication jobs for the guests on a node.", of_node, SEEN, OfGuests,
        list[StatusRow], on_node=True,
    ),
    Endpoint(
        "GET", JOB_AT_NODE, "List the subpaths of a replication job.", below, SIGNED_IN, OfJobAtNode, list[OpenRow],
    ),
    Endpoint(
        "GET", f"{JOB_AT_NODE}/status", "Get the status of a replication job.", status, AUDIT, OfJobAtNode, StatusRow,
        on_node=True,
    ),
    Endpoint(
        "GET", f"{JOB_AT_NODE}/log", "Read the log of a replication job's last run.", log, READ_LOG, LogParameters,
        list[LogLine], on_node=True,
    ),
    Endpoint(
        "POST", f"{JOB_AT_NODE}/schedule_now", "Schedule a replication job to run as soon as possible.", now, REPLICATE,
        OfJobAtNode, on_node=True,
    ),
)  # fmt: skip
