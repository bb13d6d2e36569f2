"""The kernel's list of mounts, which never blocks, and whether a storage is in it."""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path

from cluster.errors import Unavailable
from cluster.formats.paths import normal_path
from cluster.message import Message
from cluster.storage.definition import Storage

MOUNTED = Path("/proc/self/mountinfo")


@dataclass(frozen=True, slots=True)
class Mount:
    """`source` is what the kernel says is mounted: a device, or `server:/export`."""

    place: str
    source: str
    type: str = ""
    options: frozenset[str] = frozenset()  # of the file system, not of the mount point
    device: str = field(default="", compare=False)  # major:minor


def mounts(text: str) -> list[Mount]:
    """Of `/proc/self/mountinfo`, proc(5)."""
    found = []
    for line in text.splitlines():
        fields, _, more = line.partition(" - ")
        words, about = fields.split(" "), more.split(" ")
        if len(words) > 4 and len(about) > 2:
            options = frozenset(about[2].split(","))
            found.append(Mount(_plain(words[4]), _plain(about[1]), about[0], options, words[2]))
    return found


def _plain(text: str) -> str:
    return re.sub(r"\\([0-7]{3})", lambda code: chr(int(code[1], 8)), text)


def why_not_mounted(storage: Storage, there: Sequence[Mount]) -> str:
    """A sentence; empty where nothing has to be mounted, or the right thing is."""
    place = storage.must_be_mounted
    if not place:
        return ""
    found = next((each for each in reversed(there) if each.place == place), None)
    if found is None:
        return Message("Nothing is mounted at {place}.", place=place)
    if _is_other_share(storage, found):
        return Message("A different share is mounted at {place}: {source}.", place=place, source=found.source)
    return ""


def _is_other_share(storage: Storage, found: Mount) -> bool:
    """The server is not compared, because it has several names. An automounter's mount point matches any share."""
    if storage.kind == "nfs":
        _, colon, exported = found.source.partition(":/")
        return bool(colon) and normal_path(f"/{exported}") != normal_path(f"/{storage.properties.get('export', '')}")
    if storage.kind == "cifs" and found.source.startswith("//"):
        wanted = storage.properties.get("share", "") + storage.properties.get("subdir", "")
        return normal_path(f"/{found.source[2:].partition('/')[2]}").lower() != normal_path(f"/{wanted}").lower()
    return False


def current() -> list[Mount]:
    return mounts(MOUNTED.read_text(errors="replace"))


def holding(resolved: str) -> Mount:
    """The topmost mount that a path without symbolic links is on."""
    above = (each for each in reversed(current()) if f"{resolved}/".startswith(f"{each.place.rstrip('/')}/"))
    return max(above, key=lambda each: len(each.place), default=Mount("/", ""))


def check_mounted(storage: Storage) -> None:
    """Raises Unavailable if the storage's path is only the directory below it."""
    if storage.must_be_mounted and (problem := why_not_mounted(storage, current())):
        raise Unavailable(problem)
