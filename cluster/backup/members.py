"""The files of a download, whatever kind of backup has them, and their tar headers.

The format is POSIX's pax with GNU's sparse format 1.0. `tarfile` reads that format, but cannot write it.
The backup worker uses this module, so it imports no third-party package.
"""

from __future__ import annotations

import os
import stat
import struct
import tarfile
from dataclasses import dataclass, field, replace
from typing import Any

from cluster.backup.extents import BLOCK_BYTES, pairs

PAGE_MEMBERS = 1000
NAME_BYTES = 100
TYPES = {
    stat.S_IFREG: tarfile.REGTYPE,
    stat.S_IFDIR: tarfile.DIRTYPE,
    stat.S_IFLNK: tarfile.SYMTYPE,
    stat.S_IFIFO: tarfile.FIFOTYPE,
    stat.S_IFCHR: tarfile.CHRTYPE,
    stat.S_IFBLK: tarfile.BLKTYPE,
}  # a tar cannot hold sockets
_USTAR = struct.Struct("100s8s8s8s12s12s8sc100s8s64x8s8s167x")
_CHECKSUM_OFFSET = 148
Range = tuple[str, int, int]  # a member's key, an offset in its file, and a length


@dataclass(slots=True)
class Member:
    name: bytes  # the path in the tar
    key: str  # identifies the file to the backup's reader
    mode: int
    size: int = 0
    mtime: int = 0
    uid: int = 0
    gid: int = 0
    device: int = 0
    target: bytes = b""
    inode: str = ""  # the same for all hard links to a regular file; empty if it has only one name
    extents: list[int] | None = None  # only for a file with holes
    records: list[tuple[bytes, bytes]] = field(default_factory=list)  # for pax, such as extended attributes

    def to_wire(self) -> list[Any]:
        """For JSON. Bytes become Latin-1."""
        name, target = self.name.decode("latin-1"), self.target.decode("latin-1")
        records = [(key.decode("latin-1"), value.decode("latin-1")) for key, value in self.records]
        numbers = (self.mode, self.size, self.mtime, self.uid, self.gid, self.device)
        return [name, self.key, *numbers, target, self.inode, self.extents, records]

    @classmethod
    def from_wire(cls, row: list[Any]) -> Member:
        member = cls(*row)
        member.name, member.target = row[0].encode("latin-1"), row[8].encode("latin-1")
        member.records = [(key.encode("latin-1"), value.encode("latin-1")) for key, value in row[-1]]
        return member


@dataclass(slots=True)
class Page:
    """Part of a directory. Only a flat page also has the contents of its subdirectories."""

    members: list[Member]
    after: list[int] | None  # where the next page begins
    is_flat: bool = False

    def to_wire(self) -> list[Any]:
        return [[each.to_wire() for each in self.members], self.after, self.is_flat]

    @classmethod
    def from_wire(cls, row: list[Any]) -> Page:
        return cls([Member.from_wire(each) for each in row[0]], *row[1:])


def data_of(member: Member) -> list[tuple[int, int]]:
    """The start and end of each part of the file that follows its header."""
    if not stat.S_ISREG(member.mode) or not member.size:
        return []
    return [(0, member.size)] if member.extents is None else [*pairs(member.extents)]


def header(member: Member) -> bytes:
    """Everything before the member's data."""
    kind, size = TYPES[stat.S_IFMT(member.mode)], sum(end - start for start, end in data_of(member))
    if kind != tarfile.REGTYPE or member.extents is None:
        return _header(member, kind, size, member.target)
    # GNU tar takes the file's size from the last extent, which is empty after a final hole.
    numbers = [len(member.extents) // 2 + 1]
    for start, end in (*pairs(member.extents), (member.size, member.size)):
        numbers += (start, end - start)
    sparse_map = _padded(b"".join(b"%d\n" % each for each in numbers))
    records = [
        *member.records,
        (b"GNU.sparse.major", b"1"),
        (b"GNU.sparse.minor", b"0"),
        (b"GNU.sparse.name", member.name),
        (b"GNU.sparse.realsize", b"%d" % member.size),
    ]
    # A program without sparse support extracts the map and the data, under this name.
    name = (b"GNUSparseFile.0/" + member.name.replace(b"/", b"_"))[:NAME_BYTES]
    stand_in = replace(member, name=name, records=records)
    return _header(stand_in, kind, len(sparse_map) + size, b"") + sparse_map


def link_header(member: Member, first_name: bytes) -> bytes:
    return _header(member, tarfile.LNKTYPE, 0, first_name)


def _header(member: Member, kind: bytes, size: int, target: bytes) -> bytes:
    names = {b"path": member.name + (b"/" if kind == tarfile.DIRTYPE else b""), b"linkpath": target}
    records = [*member.records, *(each for each in names.items() if len(each[1]) > NAME_BYTES)]
    block = _block(member, names[b"path"], kind, size, target)
    if not records:
        return block
    text = b"".join(_record(*each) for each in records)
    return _block(Member(b"", "", 0o644), b"././@PaxHeader", tarfile.XHDTYPE, len(text), b"") + _padded(text) + block


def _block(member: Member, name: bytes, kind: bytes, size: int, target: bytes) -> bytes:
    block = _USTAR.pack(
        name,
        _number(stat.S_IMODE(member.mode), 8),
        _number(member.uid, 8),
        _number(member.gid, 8),
        _number(size, 12),
        _number(member.mtime, 12),
        b" " * 8,
        kind,
        target,
        tarfile.POSIX_MAGIC,
        _number(os.major(member.device), 8),
        _number(os.minor(member.device), 8),
    )
    return b"%b%06o\0%b" % (block[:_CHECKSUM_OFFSET], sum(block), block[_CHECKSUM_OFFSET + 7 :])


def _number(value: int, width: int) -> bytes:
    """Base 256 where octal does not fit. `tarfile` misreads a sparse member whose size is in a pax record."""
    if 0 <= value < 8 ** (width - 1):
        return b"%0*o" % (width - 1, value)
    return (b"\xff" if value < 0 else b"\x80") + (value % (1 << 8 * (width - 1))).to_bytes(width - 1)


def _record(key: bytes, value: bytes) -> bytes:
    """The length at the start counts its own digits."""
    rest = b" %b=%b\n" % (key, value)
    return b"%d%b" % (len(rest) + len(str(len(rest) + len(str(len(rest))))), rest)


def _padded(data: bytes) -> bytes:
    return data + bytes(-len(data) % BLOCK_BYTES)
