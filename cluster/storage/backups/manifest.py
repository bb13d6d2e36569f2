"""`manifest.json` in a VM's backup: the size and a sampled digest of each file. Blocking.

It has no times, inodes or modes, which copies lose. A digest of all data would read each backup a second time.
"""

from __future__ import annotations

import hashlib
import json
import os
from dataclasses import dataclass
from pathlib import Path

from cluster.errors import TaskFailed
from cluster.message import Message

FILE = "manifest.json"
MARK = "#vzdump#manifest\n"  # begins the config of a backup that has one, so that an incomplete copy is noticed
TEXT_BYTES_MAX = 1 << 20
SAMPLE_BYTES, SAMPLES = 4096, 4


@dataclass(frozen=True, slots=True)
class Entry:
    size: int
    sample: str


Manifest = dict[str, Entry]


def missing(name: str) -> TaskFailed:
    return TaskFailed(Message("The backup is damaged: {name} is missing.", name=name))


def truncated(name: str) -> TaskFailed:
    return TaskFailed(Message("The backup is damaged: {name} is truncated. Copy it again.", name=name))


def invalid(name: str) -> TaskFailed:
    return TaskFailed(Message("The backup is damaged: {name} failed verification.", name=name))


def write(folder: Path) -> Path:
    files = {each.name: {"size": each.stat().st_size, "sample": sample(each)} for each in sorted(folder.iterdir())}
    (folder / FILE).write_text(f"{json.dumps({'files': files}, indent=1)}\n")
    return folder / FILE


def read(folder: Path) -> Manifest | None:
    """None for a backup of release 0.4.0 or earlier, and if the user has emptied it. Raises TaskFailed."""
    if (text := read_text(folder / FILE)) is None or text.strip() == "{}":
        return None
    try:
        files = json.loads(text)["files"]
        found = {name: Entry(int(each["size"]), each["sample"]) for name, each in files.items()}
    except (ValueError, TypeError, KeyError, AttributeError, OverflowError, RecursionError):
        raise invalid(FILE) from None
    if not all(name.isprintable() and "/" not in name for name in found):
        raise invalid(FILE)
    return found


def check(file: Path, manifest: Manifest, *, thorough: bool) -> None:
    """Raises TaskFailed. Only a thorough check opens the file."""
    if not file.is_file():
        raise missing(file.name)
    entry, size = manifest.get(file.name), file.stat().st_size
    if entry is not None and size < entry.size:
        raise truncated(file.name)
    if entry is None or size > entry.size or file.is_symlink() or (thorough and sample(file) != entry.sample):
        raise invalid(file.name)


def read_text(file: Path) -> str | None:
    """None if there is no such file. Raises TaskFailed."""
    if file.is_symlink():
        raise TaskFailed(f"The backup is damaged: {file.name} is a symbolic link.")
    if not file.is_file():
        return None
    with file.open(errors="replace") as stream:
        return stream.read(TEXT_BYTES_MAX)


def sample(file: Path) -> str:
    with file.open("rb") as stream:
        last = max(os.fstat(stream.fileno()).st_size - SAMPLE_BYTES, 0)
        parts = (os.pread(stream.fileno(), SAMPLE_BYTES, last * each // (SAMPLES - 1)) for each in range(SAMPLES))
        return hashlib.sha256(b"".join(parts)).hexdigest()
