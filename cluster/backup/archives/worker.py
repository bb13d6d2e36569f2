"""Acts on a storage's backups in a group of processes of its own, which ends when its input does.

Lines of JSON: `{storage, act, given, filled}` in; `{progress}` and at last `{answer}` or `{error}` out. `filled` has a
sentence for each folder that the act writes to, which is the error when that runs out of room.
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

from cluster.backup.archives.directory import DirectoryArchives
from cluster.backup.archives.programs import has_room
from cluster.backup.archives.restic import ResticArchives
from cluster.control.failures import to_wire
from cluster.errors import QuireError, TaskFailed, Unavailable
from cluster.storage.definition import REPOSITORY, Storage

ROOM_LOOK_S = 0.05


def answer(asked: dict[str, Any]) -> dict[str, Any]:
    about, done = asked["storage"], threading.Event()
    storage = Storage(**{**about, "content": tuple(about["content"]), "nodes": tuple(about["nodes"])})
    for folder, sentence in asked["filled"].items():  # one that hangs hides no other
        threading.Thread(target=_guard, args=(folder, sentence, done), daemon=True).start()
    try:
        kind = ResticArchives if REPOSITORY in storage.properties else DirectoryArchives
        archives = kind(storage, lambda share: _say({"progress": share}))
        return {"answer": getattr(archives, asked["act"])(**asked["given"])}
    except QuireError as error:
        return {"error": to_wire(error)}
    except OSError as error:
        return {"error": to_wire(Unavailable(f"{error.filename or storage.path}: {error.strerror}."))}
    finally:
        done.set()


def _guard(folder: str, sentence: str, done: threading.Event) -> None:
    while not done.is_set():
        with contextlib.suppress(OSError):  # it has vanished, which the act finds out
            if not has_room(folder):
                _say({"error": to_wire(TaskFailed(sentence))})
                os.killpg(0, signal.SIGKILL)
        done.wait(ROOM_LOOK_S)


def _say(told: dict[str, Any]) -> None:
    sys.stdout.write(f"{json.dumps(told)}\n")
    sys.stdout.flush()


def _listen(asked: queue.Queue[str]) -> None:
    for line in sys.stdin:
        asked.put(line)
    os.killpg(0, signal.SIGKILL)


def main() -> None:
    asked: queue.Queue[str] = queue.Queue(1)
    threading.Thread(target=_listen, args=(asked,), daemon=True).start()
    while True:
        _say(answer(json.loads(asked.get())))


if __name__ == "__main__":
    main()
