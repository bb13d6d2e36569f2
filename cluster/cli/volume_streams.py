"""`pvesm export` and `pvesm import`. A task of the daemon accesses the volume, and connects here for the stream."""

from __future__ import annotations

import contextlib
import math
import os
import socket
from collections.abc import Iterator
from functools import partial

from cluster.cli.arguments import INVALID, Commands, Values, argument, flag, option, pick
from cluster.cli.task import follow
from cluster.control.blocking import BlockingClient
from cluster.errors import InvalidInput, TaskFailed

COMMANDS = Commands("pvesm")
CHUNK_BYTES, START_S = 1 << 20, 60.0
STDIN, STDOUT = 0, 1
_SHARED = (
    argument("volume", "Volume ID of a disk image"),
    argument("format", "Stream format", choices=("raw+size", "qcow2+size", "vmdk+size")),
    argument("filename", "File with the stream, or - for a pipe"),
    flag("with-snapshots", "The stream includes the snapshots; required for qcow2+size and vmdk+size"),
)


@COMMANDS.add("export", "Write a disk image to a stream.", *_SHARED, option("snapshot", "Export this snapshot"))
def export_volume(values: Values, daemon: BlockingClient) -> int:
    name = STDOUT if values["filename"] == "-" else values["filename"]
    with _reporting(values), contextlib.ExitStack() as on_failure:
        with open(name, "xb", closefd=name != STDOUT, opener=partial(os.open, mode=0o600)) as file:
            if name != STDOUT:
                on_failure.callback(os.unlink, values["filename"])
            upid, stream = _start(daemon, "volume.export", values)
            with stream:
                while chunk := stream.recv(CHUNK_BYTES):
                    file.write(chunk)
        if not (code := follow({"quiet": True}, daemon, upid)):
            on_failure.pop_all()
    return code


@COMMANDS.add(
    "import",
    "Create a disk image from a stream.",
    *_SHARED,
    flag("allow-rename", "Use the next free name if the volume exists"),
    option("delete-snapshot", "Delete this snapshot from the imported qcow2 image"),
)
def import_volume(values: Values, daemon: BlockingClient) -> int:
    if values["filename"].startswith(("tcp://", "unix://")):
        raise InvalidInput(INVALID, fields={"filename": "must be a file, or - to read from a pipe"})
    name = STDIN if values["filename"] == "-" else values["filename"]
    with _reporting(values), open(name, "rb", buffering=0, closefd=name != STDIN) as file:
        upid, stream = _start(daemon, "volume.import", values)
        with stream, contextlib.suppress(ConnectionError):  # the task reports why it stopped reading
            while chunk := file.read(CHUNK_BYTES):
                stream.sendall(chunk)
    return follow(values, daemon, upid, math.inf)


def _start(daemon: BlockingClient, method: str, values: Values) -> tuple[str, socket.socket]:
    import tempfile  # too slow for every start

    fields = pick(values, "volume", "format", "with-snapshots", "snapshot", "allow-rename", "delete-snapshot")
    with tempfile.TemporaryDirectory(prefix="pvesm-") as folder, socket.socket(socket.AF_UNIX) as listener:
        listener.bind(path := f"{folder}/stream")
        listener.listen()
        listener.settimeout(START_S)
        upid = daemon.call({"method": method, "socket": path, **fields}, START_S)["upid"]
        return upid, listener.accept()[0]


@contextlib.contextmanager
def _reporting(values: Values) -> Iterator[None]:
    try:
        yield
    except OSError as error:
        raise TaskFailed(f"Cannot use '{values['filename']}': {error.strerror or error}.") from None
