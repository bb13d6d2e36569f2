"""Stores a node's own events across restarts: two rotated files, with one JSON event on each line.

Writes are not synced, so a file may be lost or end in a partial line, which is skipped.
"""

from __future__ import annotations

import logging
import os
from collections.abc import Sequence
from pathlib import Path

import msgspec

from cluster import codec
from cluster.events.recorded import Recorded, is_sound

FILE_BYTES_MAX = 384 << 10  # of each of the two

log = logging.getLogger(__name__)


class EventFile:
    """`<folder>/events` and `<folder>/events.1`."""

    def __init__(self, folder: Path) -> None:
        self._folder, self._newer, self._older = folder, folder / "events", folder / "events.1"

    def read(self) -> list[Recorded]:
        """Oldest first."""
        return [event for path in (self._older, self._newer) for event in _read(path)]

    def append(self, events: Sequence[Recorded]) -> None:
        """Never raises: the node keeps running without the file."""
        try:
            self._folder.mkdir(mode=0o750, parents=True, exist_ok=True)
            descriptor = os.open(self._newer, os.O_WRONLY | os.O_APPEND | os.O_CREAT | os.O_NOFOLLOW, 0o640)
            with os.fdopen(descriptor, "ab") as file:
                file.write(b"".join(b"\n" + codec.pack_json(event) for event in events))
                size = file.tell()
            if size > FILE_BYTES_MAX:
                self._newer.replace(self._older)
        except OSError as error:
            log.warning("Cannot write the event log: %s.", error.strerror)


def _read(path: Path) -> list[Recorded]:
    try:
        lines = path.read_bytes()[-2 * FILE_BYTES_MAX :].split(b"\n")
    except OSError:
        return []
    found = []
    for line in lines:
        try:
            event = codec.unpack_json(line, Recorded)
        except (msgspec.DecodeError, ValueError):
            continue  # a partial line after a power failure
        if is_sound(event):
            found.append(event)
    return found
