"""Writes a backup of the cluster configuration that only root can read, and prunes older ones.

Runs as a worker process. Arguments: directory, node, time, retention, the suffix of an encrypted backup, and how far
the clock was set since each earlier backup. Input: the backup. Output: one line of JSON.
"""

from __future__ import annotations

import json
import os
import re
import sys
import time
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from cluster.backup.retention import Dated, Retention, marks
from cluster.storage.durable import flush

_TIME = "%Y_%m_%d-%H_%M_%S"


def put(
    folder: Path,
    node: str,
    now_s: int,
    data: bytes,
    retention: Retention,
    suffix: str = "",
    shifts_s: Mapping[str, int] | None = None,
) -> dict[str, Any]:
    """`kept` in the result has the remaining names and dates. Raises OSError, and then removes no older backup."""
    folder.mkdir(exist_ok=True)
    target = folder / f"quire-store-{node}-{time.strftime(_TIME, time.localtime(now_s))}.db.gz{suffix}"
    partial = folder / f"quire-store-{node}.dat"
    partial.unlink(missing_ok=True)
    try:
        with open(os.open(partial, os.O_CREAT | os.O_EXCL | os.O_WRONLY, 0o600), "wb") as file:
            if os.fstat(file.fileno()).st_mode & 0o077 and not suffix:
                return {"file": str(target), "removed": [], "private": False}
            file.write(data)
            file.flush()
            os.fsync(file.fileno())
        partial.rename(target)
        flush(folder, folder.parent)  # before retention deletes the older copies
    finally:
        partial.unlink(missing_ok=True)
    named = re.compile(rf"quire-store-{re.escape(node)}-(\d{{4}}_\d\d_\d\d-\d\d_\d\d_\d\d)\.db\.gz(\.age)?")
    there = set(os.listdir(folder))
    own = [
        Dated(name, node, _time_s(found[1]), f"{name}.protected" in there, (shifts_s or {}).get(name, 0))
        for name in there
        if (found := named.fullmatch(name))
    ]
    marked = marks(own, retention, None, now_s)
    removed = sorted(name for name, mark in marked.items() if mark == "remove" and name != target.name)
    for name in removed:
        (folder / name).unlink(missing_ok=True)
    kept = sorted((each.name, each.ctime) for each in own if each.name not in removed and each.name != target.name)
    return {"file": str(target), "removed": removed, "private": True, "kept": [*kept, (target.name, now_s)]}


def _time_s(written: str) -> int:
    year, month, day, hour, minute, second = map(int, re.split("[_-]", written))
    return int(time.mktime((year, month, day, hour, minute, second, 0, 0, -1)))


if __name__ == "__main__":
    try:
        backup = sys.stdin.buffer.read()
        retention, suffix, shifts_s = json.loads(sys.argv[4]), sys.argv[5], json.loads(sys.argv[6])
        result = put(Path(sys.argv[1]), sys.argv[2], int(sys.argv[3]), backup, retention, suffix, shifts_s)
    except OSError as error:
        result = {"error": f"{error.filename or sys.argv[1]}: {error.strerror}."}
    print(json.dumps(result))
