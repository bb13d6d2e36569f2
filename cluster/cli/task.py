"""Follow a task: print its log and turn its result into an exit code. The task does not depend on this process."""

from __future__ import annotations

import re
import time
from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Any, Protocol

from cluster.cli.arguments import Values
from cluster.cli.output import is_text, present
from cluster.cli.terminal import print_error, printable
from cluster.control.blocking import CALL_TIMEOUT_S, BlockingClient
from cluster.errors import OutcomeUnknown, Unavailable

if TYPE_CHECKING:
    from cluster.control.responses import TaskStarted
    from cluster.control.task_requests import LogPage

LINES_PER_CALL = 500
INTERVAL_S = 0.2
SILENCE_S = 30.0  # how long the daemon may be unavailable, for example while it loads a new certificate
FOLLOW_S = 1800.0
EMPTY = "no content"  # the placeholder line of an empty log
# The last line of a log. On the terminal, the exit code and the error message replace it.
MARKER = re.compile(r"TASK (?:OK|ERROR: .*|WARNINGS: \d+)")


class TaskSource(Protocol):
    def call(self, request: Mapping[str, Any], /) -> Any: ...


def is_upid(result: object) -> bool:
    return isinstance(result, str) and result.startswith("UPID:")


def run_task(
    values: Values, daemon: BlockingClient, request: Mapping[str, object], timeout_s: float = CALL_TIMEOUT_S
) -> int:
    started: TaskStarted = daemon.call(request, timeout_s)
    return follow(values, daemon, started["upid"])


def follow(values: Values, daemon: TaskSource, upid: str, wait_s: float = FOLLOW_S, *, stops: bool = False) -> int:
    """Print the log as it grows, or at the end as JSON or YAML. Returns 1 if the task failed.

    With `stops`, Ctrl-C stops the task."""
    lines: list[str] = []
    try:
        status = _poll(daemon, upid, _print if is_text(values) and not values.get("quiet") else lines.append, wait_s)
        present({"upid": upid, "status": status, "log": lines}, values)
        if status != "OK":
            print_error(status)
        return 0 if status == "OK" or status.startswith("WARNINGS: ") else 1
    except KeyboardInterrupt:
        if stops:
            daemon.call({"method": "task.stop", "upid": upid})
        print_error(f"The task {'is stopping' if stops else 'continues'} in the background: {upid}")
        raise


def _print(line: str) -> None:
    print(printable(line), flush=True)


def _poll(daemon: TaskSource, upid: str, on_line: Callable[[str], None], wait_s: float) -> str:
    start = 0
    responded_s = time.monotonic()
    end_s = responded_s + wait_s
    while time.monotonic() < min(end_s, responded_s + SILENCE_S):
        try:
            # Read the status first: if the task has ended, the log that is read next is complete.
            state = daemon.call({"method": "task.status", "upid": upid})
            page: LogPage = daemon.call({"method": "task.log", "upid": upid, "start": start, "limit": LINES_PER_CALL})
        except Unavailable:
            time.sleep(INTERVAL_S)
            continue
        responded_s = time.monotonic()
        lines = [line["t"] for line in page["lines"] if line["t"] != EMPTY]
        start += len(lines)
        for line in lines:
            if not MARKER.fullmatch(line):
                on_line(line)
        if len(lines) < LINES_PER_CALL:
            if state["end_time_s"] is not None:
                return str(state["status"])
            time.sleep(INTERVAL_S)
    raise OutcomeUnknown(f"The result of the task is unknown. Check the task list for {upid}", upid)
