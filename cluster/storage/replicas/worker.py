"""Runs replication operations for `process.py`.

Each request is a line `{act, given, streams}`. It writes `{answer}`, `{error}` or `{asks}` lines to standard error,
and waits for a line after `{asks}`. `streams` has the inherited socket of an operation that sends or receives frames.
"""

from __future__ import annotations

import json
import os
import sys
from collections.abc import Callable
from typing import Any

from cluster.control.failures import to_wire
from cluster.errors import Changed, QuireError, Unavailable
from cluster.message import joined
from cluster.process.descriptors import memory_file
from cluster.storage import os_errors
from cluster.storage.replicas import live_writes, receiving, sending, states
from cluster.storage.replicas.chunks import SourceDisk
from cluster.storage.replicas.disks import stamp_of

ACTS: dict[str, Callable[..., Any]] = {
    "prepare": receiving.prepare, "digests": receiving.digests, "settle": receiving.settle, "place": receiving.place,
    "retire": receiving.retire, "restore": receiving.restore, "guests": receiving.guests, "remove": receiving.remove,
    "make_buffer": sending.make_buffer, "remove_buffer": sending.remove_buffer,
    "prune_states": states.prune, "begin_state": states.begin, "finish_state": states.finish,
    "place_states": states.place, "retire_states": states.retire,
    "stamps": lambda paths: [stamp_of(path) for path in paths],
}  # fmt: skip


def act(name: str, given: dict[str, Any], streams: list[int], ask: Callable[[str], None]) -> Any:
    if name == "send":
        disks = [SourceDisk(**each) for each in given["disks"]]
        return sending.send(
            disks, given["generation"], os.fdopen(streams[0], "wb"), ask if given["is_running"] else None
        )
    if name == "send_writes":
        with open(streams[0], "wb", closefd=False) as stream:
            return live_writes.send(**given, stream=stream)
    given |= {key: [receiving.ReplicaDisk(**each) for each in given[key]] for key in ("disks", "held") if key in given}
    given |= {"disk": receiving.ReplicaDisk(**given["disk"])} if "disk" in given else {}
    if name == "receive":
        return receiving.receive(**given, stream=os.fdopen(streams[0], "rb"))
    if name == "receive_writes":
        return live_writes.receive(**given, stream=os.fdopen(streams[0], "rb"))
    return ACTS[name](**given)


def main() -> None:
    """Keeps qemu-nbd's output out of the answers."""
    errors, printed = os.dup(2), memory_file("printed")
    for each in (1, 2):
        os.dup2(printed, each)

    def send(message: dict[str, Any]) -> None:
        with open(errors, "w", encoding="utf-8", closefd=False) as out:
            print(json.dumps(message), file=out)

    def ask(what: str) -> None:
        send({"asks": what})
        if not sys.stdin.buffer.readline():
            raise Changed("The daemon has exited.")

    def respond(request: dict[str, Any]) -> dict[str, Any]:
        try:
            return {"answer": act(request["act"], request["given"], request["streams"], ask)}
        except QuireError as error:
            error.message = joined((error.message, os.pread(printed, 500, 0).decode(errors="replace").strip()))
            return {"error": to_wire(Unavailable(error.message) if isinstance(error, Unavailable) else error)}
        except OSError as error:
            return {"error": to_wire(os_errors.unavailable(error, "Storage"))}

    try:
        for line in sys.stdin.buffer:
            send(respond(json.loads(line)))
    finally:
        os.dup2(errors, 2)


if __name__ == "__main__":
    main()
