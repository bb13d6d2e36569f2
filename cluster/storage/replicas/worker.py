"""One act on copies in a process of its own. `process.py` alone speaks with it.

The first line of its input is `{act, given}`. It tells `{answer}`, `{error}` or `{asks}` as lines on standard error,
and waits for a line after the last. Frames go out on standard output, or follow the first line.
"""

from __future__ import annotations

import json
import os
import sys
from collections.abc import Callable
from typing import IO, Any

from cluster.control.failures import to_wire
from cluster.errors import Changed, QuireError, Unavailable
from cluster.storage.replicas import receiving, sending
from cluster.storage.replicas.chunks import SourceDisk
from cluster.storage.replicas.disks import stamp_of

ACTS: dict[str, Callable[..., Any]] = {
    "prepare": receiving.prepare, "digests": receiving.digests, "settle": receiving.settle, "place": receiving.place,
    "retire": receiving.retire, "guests": receiving.guests, "remove": receiving.remove,
    "make_buffer": sending.make_buffer, "remove_buffer": sending.remove_buffer,
    "stamps": lambda paths: [stamp_of(path) for path in paths],
}  # fmt: skip


def act(name: str, given: dict[str, Any], stream: IO[bytes], ask: Callable[[str], None]) -> Any:
    if name == "send":
        disks = [SourceDisk(**each) for each in given["disks"]]
        return sending.send(disks, given["generation"], stream, ask if given["is_running"] else None)
    given |= {key: [receiving.ReplicaDisk(**each) for each in given[key]] for key in ("disks", "held") if key in given}
    given |= {"disk": receiving.ReplicaDisk(**given["disk"])} if "disk" in given else {}
    if name == "receive":
        return receiving.receive(**given, stream=sys.stdin.buffer)
    return ACTS[name](**given)


def main() -> None:
    """What qemu-nbd prints is kept apart from both ways out."""
    stream, said, printed = os.fdopen(os.dup(1), "wb"), os.dup(2), os.memfd_create("printed")
    for each in (1, 2):
        os.dup2(printed, each)

    def say(told: dict[str, Any]) -> None:
        with open(said, "w", encoding="utf-8", closefd=False) as out:
            print(json.dumps(told), file=out)

    def ask(what: str) -> None:
        say({"asks": what})
        if not sys.stdin.buffer.readline():
            raise Changed("The daemon has ended.")

    try:
        asked = json.loads(sys.stdin.buffer.readline())
        say({"answer": act(asked["act"], asked["given"], stream, ask)})
    except QuireError as error:
        error.message = f"{error.message} {os.pread(printed, 500, 0).decode(errors='replace')}".strip()
        say({"error": to_wire(Unavailable(error.message) if isinstance(error, Unavailable) else error)})
    except OSError as error:
        say({"error": to_wire(Unavailable(f"{error.filename or 'The storage'}: {error.strerror}."))})
    finally:
        os.dup2(said, 2)


if __name__ == "__main__":
    main()
