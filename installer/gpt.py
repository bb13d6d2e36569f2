"""Lists the partitions of a GPT that the kernel and sfdisk reject, such as that of a larger disk. Pure."""

from __future__ import annotations

import struct
from dataclasses import dataclass
from uuid import UUID

PROTECTIVE_TYPE = "ee"  # of the MBR partition that covers a GPT disk
_HEADER = struct.Struct("<8s64xQII")  # signature, first sector of the entries, their number, and the size of each
_ENTRY = struct.Struct("<16s16xQQ8x72s")  # type, first and last sector, name


@dataclass(frozen=True)
class Partition:
    start_bytes: int
    size_bytes: int
    type: str
    name: str = ""


def partitions(start_of_disk: bytes) -> list[Partition]:
    """Checksums are ignored: the result only adds reasons to keep a disk. An enclosure may change the sector size."""
    for sector_bytes in (512, 4096):
        signature, first, count, size = _HEADER.unpack(start_of_disk[sector_bytes:][: _HEADER.size].ljust(_HEADER.size))
        if signature == b"EFI PART" and size >= _ENTRY.size:
            table = start_of_disk[first * sector_bytes :][: min(count, 128) * size]
            entries = (_ENTRY.unpack_from(table, offset) for offset in range(0, len(table) - _ENTRY.size + 1, size))
            return [
                Partition(start * sector_bytes, (end - start + 1) * sector_bytes, str(UUID(bytes_le=kind)), _text(name))
                for kind, start, end, name in entries
                if any(kind) and start <= end
            ]
    return []


def _text(name: bytes) -> str:
    return name.decode("utf-16-le", errors="replace").partition("\0")[0]
