"""Proxmox VE's volume streams: `exports.py export|import STREAM_FORMAT PATH FORMAT SNAPSHOT|SIZE`. Blocking.

A stream starts with the disk's size. `raw+size` continues with the disk's content, and the others with the image file.
"""

from __future__ import annotations

import contextlib
import os
import shutil
import struct
import sys
from functools import partial
from pathlib import Path
from typing import BinaryIO

from cluster.errors import QuireError, TaskFailed
from cluster.storage import compression, untrusted
from cluster.storage.contents import open_disk, take_stream
from cluster.storage.extents import PIECE_BYTES, ZEROS, exactly
from cluster.storage.headers import SECTOR
from cluster.storage.replicas.disks import Disk

HEADER = struct.Struct("<Q")
RAW = "raw+size"


def export(stream: BinaryIO, stream_format: str, path: str, format: str, snapshot: str) -> None:
    """qemu-nbd also holds the image's lock while the file is copied."""
    with contextlib.closing(open_disk(path, format, snapshot)) as disk:
        stream.write(HEADER.pack(disk.size))
        if stream_format == RAW:
            for offset in range(0, disk.size, PIECE_BYTES):
                stream.write(disk.read(offset, min(PIECE_BYTES, disk.size - offset)))
        else:
            untrusted.check_standalone(Path(path), format)
            with open(path, "rb") as file:
                shutil.copyfileobj(file, stream)
    stream.flush()


def import_content(stream: BinaryIO, disk: Disk, size: int) -> None:
    """The caller has read the header, and created a disk of zeros."""
    for offset in range(0, size, PIECE_BYTES):
        if (chunk := exactly(stream, min(PIECE_BYTES, size - offset))) != ZEROS:
            disk.write(offset, chunk + bytes(-len(chunk) % SECTOR))
    if stream.read(1):
        raise TaskFailed("The stream is longer than its header states. Check its format.")
    disk.flush()


def import_file(stream: BinaryIO, path: str, format: str) -> None:
    """The header does not state the file's length, so only the image's own tables reveal a truncation."""
    with open(path, "w+b") as file:
        compression.write_sparse("the image", iter(partial(stream.read, PIECE_BYTES), b""), file)
        os.fsync(file.fileno())
        untrusted.check_verbatim(untrusted.Image("The stream", format, [file]))


def main(way: str, stream_format: str, path: str, format: str, argument: str) -> None:
    stream = take_stream(writes=way == "export")
    try:
        if way == "export":
            export(stream, stream_format, path, format, argument)
        elif stream_format == RAW:
            with contextlib.closing(open_disk(path, format, writable=True)) as disk:
                import_content(stream, disk, int(argument))
        else:
            import_file(stream, path, format)
    except QuireError as error:
        sys.exit(error.message)
    except (OSError, EOFError) as error:
        sys.exit(f"The {way} failed: {getattr(error, 'strerror', error)}.")


if __name__ == "__main__":
    main(*sys.argv[1:])
