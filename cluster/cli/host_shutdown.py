"""The stop command of `quire-guests.service`: has the daemon migrate or shut down the guests, and prints its progress.

The daemon does nothing unless the host is shutting down, so stopping or restarting the unit is harmless.
"""

from __future__ import annotations

import sys
import time
from typing import TYPE_CHECKING

from cluster.cli.service_client import service_client
from cluster.control.blocking import BlockingClient
from cluster.errors import QuireError

if TYPE_CHECKING:
    from cluster.control.responses import TaskStarted
    from cluster.control.task_requests import LogPage

REQUEST_S, POLL_S = 120.0, 0.5


def main() -> int:
    client = service_client()
    try:
        started: TaskStarted = client.call({"method": "host.shutdown"}, REQUEST_S)
        if upid := started["upid"]:
            _follow(client, upid)
        else:
            print("The host is not shutting down. Guests keep running.")
    except QuireError as error:
        print(f"Quire cannot shut down the guests: {error.message}", file=sys.stderr)
        return 1
    return 0


def _follow(client: BlockingClient, upid: str) -> None:
    """Until the task has ended; the unit's TimeoutStopSec bounds the wait."""
    printed = 0
    while True:
        has_ended = client.call({"method": "task.status", "upid": upid}, REQUEST_S)["end_time_s"] is not None
        page: LogPage = client.call({"method": "task.log", "upid": upid, "start": printed, "limit": 0}, REQUEST_S)
        for line in page["lines"]:
            print(line["t"], flush=True)
        printed += len(page["lines"])
        if has_ended:
            return
        time.sleep(POLL_S)


if __name__ == "__main__":
    sys.exit(main())
