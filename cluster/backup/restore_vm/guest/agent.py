"""Process 1 of the VM: answers the daemon's requests on the serial channel. If it exits, the VM ends.

A request is a line of JSON. A reply is `HEADER` with two lengths, then JSON, then file data. Names and paths are bytes,
sent as Latin-1.
"""

from __future__ import annotations

import errno
import json
import os
import struct
import time
from typing import Any

from cluster.backup.restore_vm.guest import damage, files, system
from cluster.backup.restore_vm.guest.mounts import Unreadable
from cluster.backup.restore_vm.guest.volumes import Volumes

HEADER = struct.Struct("!II")
Reply = tuple[dict[str, object], bytes]


def answer(volumes: Volumes, action: str, disk: str, volume: str, path: str, **more: Any) -> Reply:
    if action == "volumes":
        return {"volumes": [(name, each.is_readable, each.warning) for name, each in volumes.probe(disk).items()]}, b""
    folder, warning = volumes.mount(disk, volume)
    found = files.resolve(root := folder.encode(), path.encode("latin-1"))
    if action == "browse":
        rows, is_damaged = damage.checked(lambda: files.browse(root, found, **more))
        return {"entries": rows, "warning": "damaged" if is_damaged else warning}, b""
    if action == "page":
        below = found + more.pop("below").encode("latin-1")
        (rows, has_more), is_damaged = damage.checked(lambda: files.page(root, below, **more))
        return {"entries": rows, "has_more": has_more, "warning": "damaged" if is_damaged else ""}, b""
    if action == "describe":
        return {"entries": [files.describe(root, found, **more)]}, b""
    return {}, files.read(found, **more)


def _reply(volumes: Volumes, request: bytes) -> Reply:
    try:
        return answer(volumes, **json.loads(request))
    except Unreadable as error:
        return {"errno": errno.EIO, "warning": str(error)}, b""
    except (FileNotFoundError, NotADirectoryError):
        return {"errno": errno.ENOENT}, b""
    except OSError as error:
        return {"errno": error.errno or errno.EIO}, b""


def _send(port: int, reply: dict[str, object], data: bytes) -> None:
    text = json.dumps(reply).encode()
    for part in (HEADER.pack(len(text), len(data)) + text, data):
        rest = memoryview(part)
        while rest:
            rest = rest[os.write(port, rest) :]


def main() -> None:
    system.boot()
    volumes = Volumes()
    while not (ports := [each for each in os.listdir("/dev") if each.startswith("vport")]):
        time.sleep(0.01)
    port = os.open(f"/dev/{ports[0]}", os.O_RDWR)
    _send(port, {}, b"")  # ready
    with open(port, "rb") as requests:
        for request in requests:
            _send(port, *_reply(volumes, request))
