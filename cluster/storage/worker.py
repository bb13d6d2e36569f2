"""Runs volume operations in a separate process, so that only this process waits for the storage.

`worker_calls.py` sends JSON lines of `{storage, act, given}` and receives `{answer}` or `{error}`. During a copy,
progress lines such as `%0.25` come first. The worker starts often, so it imports little.
"""

from __future__ import annotations

import json
import sys
from typing import Any

from cluster.control.failures import to_wire
from cluster.errors import QuireError
from cluster.storage import os_errors, progress
from cluster.storage.definition import Storage, from_wire
from cluster.storage.drivers import volumes_of
from cluster.storage.mount_table import check_mounted
from cluster.storage.volumes import act


def answer(line: str) -> str:
    request = json.loads(line)
    storage = from_wire(request["storage"])
    try:
        response = {"answer": _run(storage, request["act"], request["given"])}
    except QuireError as error:
        response = {"error": to_wire(error)}
    except OSError as error:
        response = {"error": to_wire(os_errors.unavailable(error, storage.path or storage.name))}
    return json.dumps(response)


def _run(storage: Storage, name: str, given: dict[str, Any]) -> Any:
    if name == "ceph_report":
        from cluster.storage.ceph.reports import report

        return report(storage, **given)
    if name == "ceph_admin":
        from cluster.storage.ceph.admin import run

        return run(storage, **given)
    check_mounted(storage)  # the daemon's last measurement may be two seconds old
    return act(volumes_of(storage), name, given)


if __name__ == "__main__":
    with progress.listening(lambda share: print(f"%{share}", flush=True)):
        for each in sys.stdin:
            print(answer(each), flush=True)
