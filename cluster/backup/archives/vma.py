"""Reads Proxmox VE's VMA format in one pass. The stream is untrusted.

A header with the config files and the devices is followed by extents. Every cluster of every device appears exactly
once, in any order, and there is no end mark: a missing cluster is the only sign of a truncated archive.
"""

from __future__ import annotations

import hashlib
import mmap
import struct
from collections.abc import Iterator
from dataclasses import dataclass
from io import BufferedIOBase
from typing import IO, cast

from cluster.errors import InvalidInput

BLOCK, CLUSTER = 4096, 65536
HEADER_BYTES_MAX, DISK_BYTES_MAX = 8 << 20, 256 << 40
_HEADER = struct.Struct(">4sI16s8x16xIII1984x1024s1024s4x8192s")
_DEVICE, _EXTENT, _ENTRY = struct.Struct(">I4xQ16x"), struct.Struct(">4s2xH16s16x472s"), struct.Struct(">HxBI")
_HEADER_MD5, _EXTENT_MD5 = 32, 24
_FULL, _RUN_BYTES = 0xFFFF, 8 * CLUSTER


@dataclass(frozen=True, slots=True)
class Header:
    """`devices` has the name and the size in bytes, by device number."""

    uuid: bytes
    files: dict[str, bytes]
    devices: dict[int, tuple[str, int]]


def read_header(stream: IO[bytes]) -> Header:
    """Raises InvalidInput."""
    if (data := stream.read(8)) != b"VMA\0\0\0\0\1":
        raise _damaged("it does not start like a VMA archive of version 1")
    data += _exactly(stream, _HEADER.size - len(data))
    _, _, uuid, start, length, size, names, contents, devices = _HEADER.unpack(data)
    if not _HEADER.size <= start <= start + length <= size <= HEADER_BYTES_MAX:
        raise _damaged("its header has an invalid size")
    data += _exactly(stream, size - len(data))
    _check_md5(data, _HEADER_MD5)

    def blob(offset: int) -> bytes:
        end = offset + 2 + int.from_bytes(data[start + offset : start + offset + 2], "little")
        if end > length:
            raise _damaged("its header refers to data outside of it")
        return data[start + offset + 2 : start + end]

    def text(offset: int) -> str:
        return blob(offset).rstrip(b"\0").decode(errors="replace")

    files = zip(struct.unpack(">256I", names), struct.unpack(">256I", contents), strict=True)
    found = {at: (text(name), size) for at, (name, size) in enumerate(_DEVICE.iter_unpack(devices)) if at and name}
    if sum(size for _, size in found.values()) > DISK_BYTES_MAX:
        raise InvalidInput(f"The disks in the backup are larger than {DISK_BYTES_MAX >> 40} TiB.")
    if len(dict(found.values())) < len(found):
        raise _damaged("two disks have the same name")
    return Header(uuid, {text(name): blob(content) for name, content in files if name}, found)


def read_data(stream: IO[bytes], header: Header) -> Iterator[tuple[int, int, memoryview]]:
    """Yields a device number, an offset and the bytes there, which are valid until the next item.

    All other bytes are zeros. Raises InvalidInput."""
    buffer = memoryview(bytearray(_RUN_BYTES + CLUSTER))  # new memory for each run would cost more than the copy
    counts = {number: -(-size // CLUSTER) for number, (_, size) in header.devices.items()}
    # One bit for each cluster. A mapping takes memory only where it is written.
    seen = {number: mmap.mmap(-1, count // 8 + 1) for number, count in counts.items()}
    missing = sum(counts.values())
    may_be_empty = not counts  # a backup without disks has one extent without entries
    while head := stream.read(_EXTENT.size):
        magic, blocks, uuid, table = _EXTENT.unpack(head + _exactly(stream, _EXTENT.size - len(head)))
        _check_md5(head, _EXTENT_MD5)
        entries = [entry for entry in _ENTRY.iter_unpack(table) if entry[1]]
        expected = (b"VMAE", header.uuid, sum(entry[0].bit_count() for entry in entries))
        if (magic, uuid, blocks) != expected or not (entries or may_be_empty):
            raise _damaged("an extent is invalid")
        may_be_empty = False
        for _, device, cluster in entries:
            if cluster >= counts.get(device, 0) or seen[device][cluster >> 3] >> (cluster & 7) & 1:
                raise _damaged("a cluster is repeated or outside of its disk")
            seen[device][cluster >> 3] |= 1 << (cluster & 7)
        missing -= len(entries)
        for device, offset, length in _runs(entries):
            if cast(BufferedIOBase, stream).readinto(buffer[:length]) < length:
                raise _damaged("it ends too early")
            if data := buffer[: min(length, max(header.devices[device][1] - offset, 0))]:
                yield device, offset, data
    if missing:
        raise _damaged(f"{missing} clusters are missing")


def _runs(entries: list[tuple[int, int, int]]) -> list[list[int]]:
    """The device, offset and length of the stored blocks. Adjacent ones are joined, while they fit the CPU's cache."""
    runs: list[list[int]] = []
    for mask, device, cluster in entries:
        parts = (
            [(0, CLUSTER)] if mask == _FULL else [(n * BLOCK, BLOCK) for n in range(mask.bit_length()) if mask >> n & 1]
        )
        for start, length in parts:
            offset, last = cluster * CLUSTER + start, runs[-1] if runs else [0, 0, 0]
            if last[0] == device and last[1] + last[2] == offset and last[2] < _RUN_BYTES:
                last[2] += length
            else:
                runs.append([device, offset, length])
    return runs


def _check_md5(data: bytes, at: int) -> None:
    if hashlib.md5(data[:at] + bytes(16) + data[at + 16 :], usedforsecurity=False).digest() != data[at : at + 16]:
        raise _damaged("a checksum is wrong")


def _exactly(stream: IO[bytes], size: int) -> bytes:
    if len(data := stream.read(size)) < size:
        raise _damaged("it ends too early")
    return data


def _damaged(reason: str) -> InvalidInput:
    return InvalidInput(f"The backup is truncated or damaged: {reason}. Copy it again.")
