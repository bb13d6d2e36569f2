"""Reads the settings of a `.vma` backup, and restores its disks without a temporary copy. Blocking."""

from __future__ import annotations

import contextlib
import os
import re
import time
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import IO, Any

from cluster.backup.archives import vma
from cluster.errors import InvalidInput
from cluster.formats.text import read_text
from cluster.storage import compression, detection
from cluster.storage.new_disks import writing
from cluster.storage.pacing import paced
from cluster.storage.progress import Listener

PROGRESS_S = 0.5
_DRIVE = re.compile(r"drive-([a-z]+[0-9]+)(?:-backup)?")


def settings(path: Path) -> dict[str, Any]:
    with path.open("rb") as file, _stream(path.name, file, whole=False) as stream:
        header = vma.read_header(stream)
    if "qemu-server.conf" not in header.files:
        raise InvalidInput(f"{path.name} contains no VM configuration.")
    config, firewall = (read_text(header.files.get(f"qemu-server.{end}", b""), "cp1252").text for end in ("conf", "fw"))
    return {
        "type": "qemu",
        "sizes": {key: header.devices[number][1] for key, number in _disks(header).items()},
        "config": re.sub(r"(?m)^#(qmdump|vzdump)#.*\n?", "", config),
        "firewall": firewall,
    }


def restore(path: Path, targets: Mapping[str, Sequence[str]], limit_kib_s: int, progress: Listener) -> None:
    """`targets` has the path and the format of a new volume, by config key. Other disks are only checked."""
    with contextlib.ExitStack() as stack:
        writers = {key: stack.enter_context(writing(*target)) for key, target in targets.items()}
        file = stack.enter_context(path.open("rb"))
        unpacked = stack.enter_context(_stream(path.name, file, whole=True))
        header = vma.read_header(stream := stack.enter_context(paced(unpacked, limit_kib_s)))
        by_number = {number: writers[key] for key, number in _disks(header).items() if key in writers}
        if len(by_number) < len(writers):
            raise InvalidInput(f"{path.name} was replaced during the restore.")
        size, due_s = os.fstat(file.fileno()).st_size, 0.0
        for number, offset, data in vma.read_data(stream, header):
            if number in by_number:
                by_number[number](offset, data)
            if time.monotonic() > due_s:  # the decompressor shares the file's position
                progress(os.lseek(file.fileno(), 0, os.SEEK_CUR) / size)
                due_s = time.monotonic() + PROGRESS_S


def _stream(name: str, file: IO[bytes], *, whole: bool) -> contextlib.AbstractContextManager[IO[bytes]]:
    start = os.pread(file.fileno(), 16, 0)
    kind = "lzo" if start.startswith(b"\x89LZO") else detection.compression_of(start)
    return compression.unpacking(name, file, kind, whole=whole) if kind else contextlib.nullcontext(file)


def _disks(header: vma.Header) -> dict[str, int]:
    return {found[1]: number for number, (name, _) in header.devices.items() if (found := _DRIVE.fullmatch(name))}
