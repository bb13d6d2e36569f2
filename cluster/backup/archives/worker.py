"""Runs backup operations in its own process group, which is killed when its input closes.

JSON lines: `{storage, act, given, filled}` in; `{progress}`, then `{answer}` or `{error}` out. `filled` has, for each
directory that is written to, the error to report when it runs out of space.
"""

from __future__ import annotations

import contextlib
import json
import os
import queue
import signal
import sys
import threading
from typing import Any

from cluster import message_table
from cluster.backup.archives.directory import DirectoryArchives
from cluster.backup.archives.restic import ResticArchives
from cluster.backup.archives.space import has_room
from cluster.control.failures import to_wire
from cluster.errors import QuireError, TaskFailed
from cluster.storage import os_errors
from cluster.storage.definition import REPOSITORY, from_wire
from cluster.storage.mount_table import check_mounted

ROOM_LOOK_S = 0.05


def answer(request: dict[str, Any]) -> dict[str, Any]:
    storage, done = from_wire(request["storage"]), threading.Event()
    for folder, sentence in request["filled"].items():  # one that hangs hides no other
        threading.Thread(target=_guard, args=(folder, sentence, done), daemon=True).start()
    try:
        check_mounted(storage)
        kind = ResticArchives if REPOSITORY in storage.properties else DirectoryArchives
        archives = kind(storage, lambda share: _send({"progress": share}))
        return {"answer": getattr(archives, request["act"])(**request["given"])}
    except QuireError as error:
        return {"error": to_wire(error)}
    except OSError as error:
        return {"error": to_wire(os_errors.unavailable(error, storage.path))}
    finally:
        done.set()


def _guard(folder: str, sentence: str, done: threading.Event) -> None:
    while not done.is_set():
        with contextlib.suppress(OSError):  # it has vanished, which the act finds out
            if not has_room(folder):
                _send({"error": to_wire(TaskFailed(sentence))})
                os.killpg(0, signal.SIGKILL)
        done.wait(ROOM_LOOK_S)


def _send(message: dict[str, Any]) -> None:
    sys.stdout.write(f"{json.dumps(message)}\n")
    sys.stdout.flush()


def _listen(request: queue.Queue[str]) -> None:
    for line in sys.stdin:
        request.put(line)
    os.killpg(0, signal.SIGKILL)


def main() -> None:
    request: queue.Queue[str] = queue.Queue(1)
    threading.Thread(target=_listen, args=(request,), daemon=True).start()
    while True:
        _send(answer(message_table.restore(json.loads(request.get()))))


if __name__ == "__main__":
    main()
