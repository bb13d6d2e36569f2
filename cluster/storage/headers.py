"""What an image's first bytes say of it: how large a disk it is to a guest, and which file it is made over. Pure.

qcow2: docs/interop/qcow2.txt of QEMU; vmdk: a sparse extent with its header, or a descriptor in words.
"""

from __future__ import annotations

import re
import struct
from dataclasses import dataclass

HEAD_BYTES = 4096  # a backing file's name lies in the first cluster, right behind the header as everybody writes it
SECTOR = 512
_QCOW2 = struct.Struct(">4sIQIIQ")
_VMDK = struct.Struct("<4sIIQ")
_VDI = struct.Struct("<344xI20xQI8xI")
_EXTENSION, _BACKING_FORMAT = struct.Struct(">II"), 0xE2792ACA
_EXTENT = re.compile(rb"^(?:RW|RDONLY) ([0-9]{1,15}) ", re.MULTILINE)
_DATA_FILE = 1 << 2  # of a qcow2's incompatible features: its data lies in another file


@dataclass(frozen=True, slots=True)
class Head:
    """`parent` is the file it is made over, as written there; `leans` says that it needs another file to be read."""

    size: int
    parent: str = ""
    leans: bool = False
    has_data_file: bool = False
    parent_format: str = ""


def read_head(format: str, data: bytes) -> Head | None:
    """None when it is no image of that format."""
    if format == "qcow2" and data.startswith(b"QFI\xfb") and len(data) >= _QCOW2.size:
        _, version, at, length, _, size = _QCOW2.unpack_from(data)
        parent = data[at : at + length].decode(errors="replace") if at else ""
        features = int.from_bytes(data[72:80]) if version >= 3 else 0
        has_data_file = bool(features & _DATA_FILE)
        extensions_at = int.from_bytes(data[100:104]) if version >= 3 else 72
        return Head(size, parent, bool(at) or has_data_file, has_data_file, _backing_format(data, extensions_at))
    if format == "vmdk" and data.startswith(b"KDMV") and len(data) >= _VMDK.size:
        sectors = _VMDK.unpack_from(data)[3]
        return Head(sectors * SECTOR, leans=not sectors)  # without a capacity, QEMU follows the embedded descriptor
    if format == "vmdk" and data.startswith(b"# Disk DescriptorFile"):
        return Head(sum(map(int, _EXTENT.findall(data))) * SECTOR, leans=True)
    return None


def vdi_length(data: bytes) -> int:
    """The minimum length of a VDI file with this header. The disk's last block may be partial."""
    data_at, size, block_size, allocated = _VDI.unpack_from(data.ljust(_VDI.size, b"\0"))
    return int(data_at + allocated * block_size - (-size % (block_size or 1)))


def _backing_format(data: bytes, at: int) -> str:
    while at + _EXTENSION.size <= len(data):
        kind, length = _EXTENSION.unpack_from(data, at)
        at += _EXTENSION.size
        if kind in (0, _BACKING_FORMAT):
            return data[at : at + length].decode(errors="replace") if kind else ""
        at += length + -length % 8
    return ""
