"""Parses a drive setting, which requests a new disk, an import, a linked clone, a cloud-init drive or a volume.

The forms are `STORE:32`, `STORE:0,import-from=VOLUME`, `STORE:cloudinit` and `STORE:100/vm-100-disk-0.qcow2`, each
followed by options. An import or a `media=cdrom` drive may name a URL, with `checksum=sha256:…`.
"""

from __future__ import annotations

import math
import re
from dataclasses import dataclass
from enum import Enum

from cluster.errors import InvalidInput
from cluster.formats.bounds import SIZE_MAX, is_whole
from cluster.guests.firmware import STATE_DISKS
from cluster.guests.keys import is_drive, is_mount
from cluster.guests.properties import Properties, is_size, parse_properties, render_properties, size_bytes, size_text
from cluster.guests.snapshots import STATE_KEYS
from cluster.guests.volume_ids import file_of, on_pool
from cluster.message import Message

GIB = 1 << 30
BLOCK = 4096  # QEMU refuses an uncached disk that ends within one
EFI_BYTES, TPM_BYTES, CLOUD_INIT_BYTES = 528 << 10, 4 << 20, 4 << 20
_MEMORY = re.compile(r"/vm-[0-9]+-state-[^/]*\.raw|^[^:/]+:vm-[0-9]+-state-")
_SIZE = re.compile(r"[0-9]+(?:\.[0-9]+)?")
_ONLY_ASKED = ("import-from", "format", "checksum")


class Wish(Enum):
    NEW = "new"
    COPY = "copy"
    LINK = "link"
    CLOUD_INIT = "cloud-init"
    THERE = "there"


@dataclass(frozen=True, slots=True)
class DriveWish:
    """`source` is the volume to copy, link to or attach. `size` is in bytes; 0 for the size of the source. `options`
    are stored in the config."""

    key: str
    wish: Wish
    storage: str = ""
    size: int = 0
    source: str = ""
    format: str = ""
    options: Properties | None = None
    checksum: str = ""
    snapshot: str = ""  # of the source
    source_format: str = ""  # of a host path that a guest has as a drive; any other path is detected

    def value(self, volume: str, size: int = 0) -> str:
        """The config value once the volume exists."""
        kept = dict(self.options or {}) | {"file": volume}
        if size and self.wish is not Wish.CLOUD_INIT:
            kept["size"] = size_text(size)
        return render_properties(kept, "file")


def is_address(source: str) -> bool:
    """Whether it is a URL."""
    return source.startswith(("http://", "https://"))


def is_memory(volume: str) -> bool:
    return _MEMORY.search(volume) is not None


def is_base(volume: str) -> bool:
    """Whether the volume is the read-only image of a template."""
    return file_of(volume).startswith(("base-", "basevol-"))


def owner_of(volume: str) -> int | None:
    """The guest whose directory holds the image, or whose ID is in the name of a pool volume."""
    if found := on_pool(volume):
        return found.guest
    if volume.startswith("/") or is_address(volume):
        return None
    parts = volume.partition(":")[2].split("/")
    return int(parts[-2]) if len(parts) > 1 and is_whole(parts[-2]) else None


def base_of(volume: str) -> str:
    """The template image that a linked clone's name starts with; empty for any other volume."""
    if found := on_pool(volume):
        return found.base and f"{volume.partition(':')[0]}:{found.base}"
    parts = volume.split("/")
    return "/".join(parts[:2]) if len(parts) == 4 and owner_of(volume) is not None else ""


def volume_in(key: str, value: str) -> str:
    """The volume or host path that a setting names; empty for a setting that holds none."""
    if not (is_drive(key) or is_mount(key) or key.startswith("unused") or key in STATE_KEYS):
        return ""
    given = parse_properties(value, "file")
    volume = given.get("file") or given.get("volume", "")
    return "" if volume == "none" else volume


def read_wish(key: str, value: str) -> DriveWish:
    """Raises InvalidInput naming the key."""
    given = parse_properties(value, "file")
    volume = given.get("file", "")
    storage, has_storage, rest = volume.partition(":")
    options = {name: text for name, text in given.items() if name not in (*_ONLY_ASKED, "file")}
    source, format_ = given.get("import-from", ""), given.get("format", "")
    if has_storage and rest == "cloudinit":
        format_ = "qcow2" if format_ in ("", "qcow2") else "raw"  # only these can be rewritten while the VM runs
        return DriveWish(
            key, Wish.CLOUD_INIT, storage, CLOUD_INIT_BYTES, format=format_, options=options | {"media": "cdrom"}
        )
    if has_storage and _SIZE.fullmatch(rest):
        size = new_size(key, rest, BLOCK)
        if source:
            return DriveWish(
                key, Wish.COPY, storage, _size_of(key, options.pop("size", "")) or 0, source, format_, options,
                given.get("checksum", ""),
            )  # fmt: skip
        size = {"efidisk0": EFI_BYTES, "tpmstate0": TPM_BYTES}.get(key, size)
        if not size:
            raise InvalidInput(f"{key} has no size.", fields={key: "needs a size in GiB, like STORAGE:32"})
        format_ = format_ or ("raw" if key in STATE_DISKS else "")
        return DriveWish(key, Wish.NEW, storage, size, format=format_, options=options)
    if source:
        raise InvalidInput(f"{key} cannot be imported from an image.", fields={key: "write STORE:0,import-from=VOLUME"})
    if not volume:
        raise InvalidInput(f"{key} names no volume.", fields={key: "must be a volume, or STORAGE:SIZE for a new one"})
    kept = options | ({"format": format_} if format_ else {})
    return DriveWish(key, Wish.THERE, storage, source=volume, options=kept, checksum=given.get("checksum", ""))


def new_size(key: str, gib: str, unit: int) -> int:
    """The bytes of `STORAGE:GIB`, rounded up to a multiple of `unit`. Raises InvalidInput."""
    check_size(key, size := float(gib) * GIB)
    return math.ceil(size / unit) * unit


def check_size(key: str, size: float) -> None:
    if size > SIZE_MAX:
        reason = Message("must be at most {size}", size=size_text(SIZE_MAX))
        raise InvalidInput(Message("{key}: {reason}.", key=key, reason=reason), fields={key: reason})


def _size_of(key: str, text: str) -> int | None:
    """Like `size_bytes`, but raises InvalidInput for a size that is too large."""
    if (size := size_bytes(text)) is None and is_size(text):
        check_size(key, math.inf)
    return size


def grown(before: int, size: str) -> int:
    """`size` is the new size, or an increment with `+`. Raises InvalidInput, also for shrinking."""
    wanted = _size_of("size", size.removeprefix("+"))
    if wanted is None:
        raise InvalidInput(Message("The size is invalid."), fields={"size": Message("must be like 32G or +8G")})
    wanted += before if size.startswith("+") else 0
    check_size("size", wanted)
    if wanted < before:
        raise InvalidInput(
            Message("shrinking disks is not supported"),
            fields={"size": Message("must be at least {size}", size=size_text(before))},
        )
    return wanted if wanted == before else math.ceil(wanted / BLOCK) * BLOCK
