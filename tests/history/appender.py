"""Appends lines to a file in a real mount, and prints each call as JSON: `appender.py FILE NAME THREADS LINES`.

It starts at the first line of its input, so that the appenders of several nodes overlap.
"""

from __future__ import annotations

import errno
import json
import os
import sys
import time
from concurrent.futures import ThreadPoolExecutor


def append(path: str, process: str, line: str) -> dict[str, object]:
    call = {"process": process, "kind": "append", "path": path, "value": line, "invoked_s": time.monotonic()}
    try:
        with open(path, "ab", buffering=0) as file:
            os.close(os.dup(file.fileno()))  # as a shell's redirection does
            file.write(f"{line}\n".encode())
    except OSError as error:
        if error.errno in (errno.EIO, errno.ENOTCONN, errno.ECONNABORTED):
            return call | {"outcome": "UNKNOWN"}
        return call | {"outcome": "FAILED", "returned_s": time.monotonic()}
    return call | {"outcome": "OK", "returned_s": time.monotonic()}


def main(path: str, name: str, threads: int, lines: int) -> None:
    def run(thread: int) -> list[dict[str, object]]:
        return [append(path, f"{name}-{thread}", f"{name}-{thread}-{number}") for number in range(lines)]

    print("ready", flush=True)
    sys.stdin.readline()
    with ThreadPoolExecutor(threads) as pool:
        json.dump([call for calls in pool.map(run, range(threads)) for call in calls], sys.stdout)


if __name__ == "__main__":
    main(sys.argv[1], sys.argv[2], int(sys.argv[3]), int(sys.argv[4]))
