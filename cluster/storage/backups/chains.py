"""Finds and checks the layers of a disk in a VM's backup: `scsi0.0.qcow2`, `scsi0.1.qcow2` and so on. Blocking."""

from __future__ import annotations

import os
import re
import struct
from collections.abc import Iterable
from pathlib import Path

from cluster.storage import truncation
from cluster.storage.backups import manifest
from cluster.storage.headers import HEAD_BYTES, Head, read_head

CONCURRENT_WRITES_MAX = 16  # qemu-img's limit
_LAYER = re.compile(r"([a-z]+[0-9]+)\.(0|[1-9][0-9]{0,2})\.qcow2")
_REFCOUNTS = struct.Struct(">4xI12xI24xQI36xI")  # version, cluster bits, table offset, table clusters, refcount order
_REFCOUNT_TABLE_BYTES_MAX = 8 << 20  # QEMU's limit


def heights(files: Iterable[str]) -> dict[str, int]:
    """The number of layers that each disk needs, judging by these file names."""
    found: dict[str, int] = {}
    for layer in filter(None, map(_LAYER.fullmatch, files)):
        found[layer[1]] = max(found.get(layer[1], 0), int(layer[2]) + 1)
    return found


def keys_in(folder: Path) -> list[str]:
    """The disks that have any layer."""
    return sorted(heights(os.listdir(folder)))


def layers_of(folder: Path, key: str) -> list[Path]:
    """The lowest first. Raises TaskFailed if one is missing or truncated, or needs a file that is not the one below."""
    listed = manifest.read(folder)
    height = heights([*os.listdir(folder), *(listed or ())]).get(key, 1)
    return checked(folder, key, height, listed, thorough=True)


def checked(folder: Path, key: str, height: int, listed: manifest.Manifest | None, *, thorough: bool) -> list[Path]:
    """As `layers_of`. Only a thorough check opens the layers."""
    layers = [folder / f"{key}.{number}.qcow2" for number in range(height)]
    for layer in layers:
        if listed is not None:
            manifest.check(layer, listed, thorough=thorough)
        elif not layer.is_file():
            raise manifest.missing(layer.name)
    for below, layer in zip(["", *(each.name for each in layers)], layers if thorough else (), strict=False):
        head = None if layer.is_symlink() else head_of(layer)
        if head is None or (head.parent, head.leans) != (below, bool(below)) or head.has_data_file:
            raise manifest.invalid(layer.name)
        if listed is None and _is_truncated(layer):
            raise manifest.truncated(layer.name)
    return layers


def head_of(image: Path) -> Head | None:
    with image.open("rb") as file:
        return read_head("qcow2", file.read(HEAD_BYTES))


def _is_truncated(layer: Path) -> bool:
    """QEMU reads clusters beyond the end of the file as zeros. `qemu-img check` would read all metadata, while the last
    refcount block is enough to find the last cluster in use."""
    with layer.open("rb") as file:
        length, start = os.fstat(file.fileno()).st_size, file.read(_REFCOUNTS.size).ljust(_REFCOUNTS.size, b"\0")
        version, bits, table_at, clusters, order = _REFCOUNTS.unpack(start)
        order = order if version >= 3 else 4
        if not 9 <= bits <= 21 or order > 6:  # QEMU refuses the image
            return False
        # Each concurrent write of a backup may have been in another table.
        if length % (1 << bits) and truncation.qcow2_lacks_data(
            truncation.Region(file.fileno(), 0, length), CONCURRENT_WRITES_MAX
        ):
            return True

        def used_part(offset: int, size: int) -> bytes | None:
            return os.pread(file.fileno(), size, offset).rstrip(b"\0") if offset + size <= length else None

        table = used_part(table_at, min(clusters << bits, _REFCOUNT_TABLE_BYTES_MAX))
        if not table:
            return table is None
        index = (len(table) - 1) // 8
        if (block := used_part(int.from_bytes(table[index * 8 :].ljust(8, b"\0")), 1 << bits)) is None:
            return True
    last_cluster = (((index << bits) + len(block) - 1) * 8) >> order
    return bool(last_cluster << bits >= length)
