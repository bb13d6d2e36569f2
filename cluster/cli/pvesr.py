"""`pvesr`: manage replication jobs, with the commands of Proxmox VE's tool."""

from __future__ import annotations

import sys
import time
from typing import TYPE_CHECKING

from cluster.cli import main as pvecm
from cluster.cli.arguments import FORMAT, Commands, Values, argument, config_values, flag, number, option
from cluster.cli.output import Style, present, show, table
from cluster.cli.terminal import printable
from cluster.control.blocking import BlockingClient

if TYPE_CHECKING:
    from cluster.control.replication_requests import JobStatus

COMMANDS = Commands("pvesr")
JOB = argument("id", "Job ID: the guest's ID and a job number, such as 100-0")
SETTINGS = (
    option("schedule", "Schedule as a calendar event (default: */15)"),
    option("rate", "Rate limit in MB/s"),
    option("comment", "Description of the job"),
    flag("disable", "Disable the job"),
    option("source", "Node that the guest is on"),
    option("remove_job", "Mark the job for removal: local keeps the replica, full deletes it", ("local", "full")),
)
CONFIG_KEYS = ("id", "type", "guest", "jobnum", "target", "digest", *(each.name for each in SETTINGS))


@COMMANDS.add("list", "List the cluster's replication jobs.", FORMAT)
def list_(values: Values, daemon: BlockingClient) -> None:
    jobs: list[JobStatus] = daemon.call({"method": "replication"})
    rows = [
        [job["id"], f"local/{job['target']}", job.get("schedule", "*/15"), str(job.get("rate", "-")), _enabled(job)]
        for job in jobs
    ]
    present(list(map(_config, jobs)), values, _table("JobID Target Schedule Rate Enabled", rows))


@COMMANDS.add(
    "status",
    "Show the status of the jobs of this node's guests.",
    number("guest", "Show only the jobs of this guest", minimum=100),
    FORMAT,
)
def status(values: Values, daemon: BlockingClient) -> None:
    node = daemon.call({"method": "status"})["cluster"]["local_node"]
    jobs: list[JobStatus] = daemon.call({"method": "replication"})
    jobs = [job for job in jobs if job.get("node") == node and values.get("guest") in (None, job["guest"])]
    columns = "JobID Enabled Target LastSync NextSync Duration FailCount State"
    present(jobs, values, _table(columns, list(map(_status_row, jobs))))


def _status_row(job: JobStatus) -> list[str]:
    next_s = job.get("next_sync")
    times = [_time(job["last_sync"]), "pending" if next_s and next_s <= time.time() else _time(next_s)]
    result = [f"{job['duration']:g}", str(job["fail_count"]), "SYNCING" if "pid" in job else job.get("error", "OK")]
    return [job["id"], _enabled(job), f"local/{job['target']}", *times, *result]


def _table(columns: str, rows: list[list[str]]) -> list[str]:
    return table(columns.split(), [list(map(printable, row)) for row in rows], Style(border=False)).splitlines()


def _time(time_s: int | None) -> str:
    return time.strftime("%Y-%m-%d_%H:%M:%S", time.localtime(time_s)) if time_s else "-"


def _enabled(job: JobStatus) -> str:
    return "No" if job.get("disable") else "Yes"


def _config(job: JobStatus) -> dict[str, object]:
    return {key: job.get(key) for key in CONFIG_KEYS if key in job}


@COMMANDS.add(
    "read",
    "Show the configuration of a job.",
    JOB,
    FORMAT._replace(text="Output format: text, json, json-pretty (default) or yaml"),
)
def read(values: Values, daemon: BlockingClient) -> None:
    job: JobStatus = daemon.call({"method": "replication.job", "job": values["id"]})
    show(_config(job), Style(values.get("output-format", "json-pretty"), border=False))


@COMMANDS.add("log", "Show the log of a job's last run.", JOB, FORMAT)
def log(values: Values, daemon: BlockingClient) -> None:
    lines: list[str] = daemon.call({"method": "replication.log", "job": values["id"]})
    present(lines, values, lines)


@COMMANDS.add("create-local-job", "Create a replication job.", JOB, argument("target", "Target node"), *SETTINGS)
def create(values: Values, daemon: BlockingClient) -> None:
    settings = config_values(values, SETTINGS)
    daemon.call({"method": "replication.add", "job": values["id"], "target": values["target"], "values": settings})


@COMMANDS.add(
    "update",
    "Change a job.",
    JOB,
    *SETTINGS,
    option("delete", "Comma-separated list of settings to delete"),
    option("digest", "Apply the change only if the configuration has this digest"),
)
def update(values: Values, daemon: BlockingClient) -> None:
    request = {"method": "replication.change", "job": values["id"], "values": config_values(values, SETTINGS)}
    delete = values.get("delete", "").replace(",", " ").split()
    daemon.call(request | {"delete": delete, "digest": values.get("digest", "")})


@COMMANDS.add("enable", "Enable a job.", JOB)
def enable(values: Values, daemon: BlockingClient) -> None:
    update(values | {"disable": False}, daemon)


@COMMANDS.add("disable", "Disable a job.", JOB)
def disable(values: Values, daemon: BlockingClient) -> None:
    update(values | {"disable": True}, daemon)


@COMMANDS.add("schedule-now", "Run a job as soon as possible.", JOB)
def schedule_now(values: Values, daemon: BlockingClient) -> None:
    daemon.call({"method": "replication.now", "job": values["id"]})


@COMMANDS.add(
    "delete",
    "Delete a job and its replica.",
    JOB,
    flag("keep", "Keep the replica on the target node"),
    flag("force", "Same as --keep"),
)
def delete(values: Values, daemon: BlockingClient) -> None:
    keep = bool(values.get("keep") or values.get("force"))
    daemon.call({"method": "replication.remove", "job": values["id"], "keep": keep})


def main() -> int:
    return pvecm.main(commands=COMMANDS)


if __name__ == "__main__":
    sys.exit(main())
