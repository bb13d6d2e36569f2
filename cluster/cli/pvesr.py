"""`pvesr`: manage replication jobs, with the commands of Proxmox VE's tool."""

from __future__ import annotations

import sys
import time
from collections.abc import Iterator
from typing import TYPE_CHECKING

from cluster.cli import api_schema
from cluster.cli.arguments import FORMAT, Values, flag, option
from cluster.cli.dispatch import dispatch
from cluster.cli.endpoints import NODE, ApiCommands, Invocation, as_lines
from cluster.cli.local_api import LocalApi
from cluster.cli.output import Style, present, show
from cluster.cli.task import INTERVAL_S
from cluster.control.blocking import BlockingClient
from cluster.errors import TaskFailed

if TYPE_CHECKING:
    from cluster.control.replication_requests import JobStatus

COMMANDS = ApiCommands("pvesr", LocalApi, common=(FORMAT,))
JOBS, RUNS = "/cluster/replication", f"{NODE}/replication"
JOB, RUN = f"{JOBS}/{{id}}", f"{RUNS}/{{id}}"
START_S = 300.0


def job_lines(jobs: list[JobStatus]) -> Iterator[str]:
    layout = "{:<20} {:<20} {:>10} {:>5} {:>8}"
    yield layout.format("JobID", "Target", "Schedule", "Rate", "Enabled")
    for job in sorted(jobs, key=lambda each: each["guest"]):
        rate = f"{job['rate']:g}" if "rate" in job else "-"
        yield layout.format(
            job["id"], f"local/{job['target']}", job.get("schedule", "*/15"), rate, _enabled(job).lower()
        )


def status_lines(jobs: list[JobStatus]) -> Iterator[str]:
    layout = "{:<10} {:<10} {:<20} {:>20} {:>20} {:>10} {:>10} {}"
    yield layout.format("JobID", "Enabled", "Target", "LastSync", "NextSync", "Duration", "FailCount", "State")
    for job in sorted(jobs, key=lambda each: each["guest"]):
        yield layout.format(*_status_row(job))


def _status_row(job: JobStatus) -> list[str]:
    next_s = job.get("next_sync")
    times = [_time(job["last_sync"]), "pending" if next_s and next_s <= time.time() else _time(next_s)]
    result = [f"{job['duration']:g}", str(job["fail_count"]), "SYNCING" if "pid" in job else job.get("error", "OK")]
    return [job["id"], _enabled(job), f"local/{job['target']}", *times, *result]


def _time(time_s: int | None) -> str:
    return time.strftime("%Y-%m-%d_%H:%M:%S", time.localtime(time_s)) if time_s else "-"


def _enabled(job: JobStatus) -> str:
    return "No" if job.get("disable") else "Yes"


def read(call: Invocation) -> None:
    show(call.request(), Style(call.values.get("output-format", "json-pretty"), border=False))


def save(call: Invocation) -> int:
    """An empty rate means no limit."""
    if call.parameters.get("rate") == "":
        del call.parameters["rate"]
        if call.endpoint.startswith("PUT"):
            call.parameters["delete"] = [*call.parameters.get("delete", ()), "rate"]
    return call.run()


def log(call: Invocation) -> None:
    lines = [row["t"] for row in call.request()]
    present(lines, call.values, lines)


COMMANDS.derive("list", f"GET {JOBS}", as_lines(job_lines))
COMMANDS.derive("status", f"GET {RUNS}", as_lines(status_lines), without="type full")
COMMANDS.derive("read <id>", f"GET {JOB}", read, text="Show the configuration of a job, by default as JSON.")
COMMANDS.derive("log <id>", f"GET {RUN}/log", log, fixed={"start": 0, "limit": 0})
COMMANDS.derive("create-local-job <id> <target>", f"POST {JOBS}", save, fixed={"type": "local"})
COMMANDS.derive("update <id>", f"PUT {JOB}", save)
COMMANDS.derive("delete <id>", f"DELETE {JOB}")
COMMANDS.derive("schedule-now <id>", f"POST {RUN}/schedule_now")
for _verb in ("enable", "disable"):
    COMMANDS.derive(
        f"{_verb} <id>",
        f"PUT {JOB}",
        text=f"{_verb.title()} a job.",
        fixed={"disable": _verb == "disable"},
        without=" ".join(api_schema.parameters(f"PUT {JOB}")),
    )
COMMANDS.unsupported("Only Proxmox VE's own services use it.", "prepare-local-job", "finalize-local-job", "set-state")


@COMMANDS.add(
    "run",
    "Wait until this node's due jobs have run.",
    option("id", "Run this job now instead"),
    flag("verbose", "Print the log of each run"),
)
def run(values: Values, daemon: BlockingClient) -> int:
    api = LocalApi(daemon, values)
    if "id" in values:
        jobs = [api.request(f"GET {RUN}/status", {"id": values["id"]})]
        api.request(f"POST {RUN}/schedule_now", {"id": values["id"]})
    else:
        jobs = [job for job in api.request(f"GET {RUNS}", {}) if "pid" in job or _is_due(job)]
    jobs = [_after_run(api, job) for job in jobs]
    logs = (api.request(f"GET {RUN}/log", {"id": job["id"], "limit": 0}) for job in jobs if values.get("verbose"))
    errors = [f"{job['id']}: {job['error']}" for job in jobs if "error" in job]
    present(jobs, values, (row["t"] for rows in logs for row in rows), errors)
    return 1 if errors else 0


def _is_due(job: JobStatus) -> bool:
    return "next_sync" in job and job["next_sync"] <= time.time()


def _after_run(api: LocalApi, before: JobStatus) -> JobStatus:
    end_s = time.monotonic() + START_S
    while time.monotonic() < end_s:
        job: JobStatus = api.request(f"GET {RUN}/status", {"id": before["id"]})
        if "pid" in job:
            end_s = time.monotonic() + START_S
        elif not _is_due(job) or ("pid" not in before and job["last_try"] != before["last_try"]):
            return job
        time.sleep(INTERVAL_S)
    raise TaskFailed(f"Job {before['id']} has not started yet, and stays scheduled. Check whether its guest is locked.")


def main() -> int:
    return dispatch(COMMANDS)


if __name__ == "__main__":
    sys.exit(main())
