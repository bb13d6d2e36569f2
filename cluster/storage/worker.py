"""Runs volume operations in a separate process, so that only this process waits for the storage.

`worker_calls.py` sends JSON lines of `{storage, act, given}` and receives `{answer}` or `{error}`. The worker starts
often, so it imports little.
"""

from __future__ import annotations

import json
import sys

from cluster.control.failures import to_wire
from cluster.errors import QuireError
from cluster.storage import os_errors
from cluster.storage.definition import Storage
from cluster.storage.restic import volumes_of
from cluster.storage.volumes import act


def answer(line: str) -> str:
    request = json.loads(line)
    about = request["storage"]
    storage = Storage(**{**about, "content": tuple(about["content"]), "nodes": tuple(about["nodes"])})
    try:
        response = {"answer": act(volumes_of(storage), request["act"], request["given"])}
    except QuireError as error:
        response = {"error": to_wire(error)}
    except OSError as error:
        response = {"error": to_wire(os_errors.unavailable(error, storage.path))}
    return json.dumps(response)


if __name__ == "__main__":
    for each in sys.stdin:
        print(answer(each), flush=True)
