"""Lists and reads the files in a container's backup. A tar can only be read sequentially, so it is indexed once."""

from __future__ import annotations

import bisect
import contextlib
import json
import os
import posixpath
import sqlite3
import stat
import subprocess
import tarfile
import time
from collections.abc import Iterator, Mapping, Sequence
from itertools import accumulate
from pathlib import Path
from typing import IO, Any

from cluster.backup import extents, listing
from cluster.backup.archives.tars import PIECE_BYTES, members_of, normalized_path, unpacker_of
from cluster.backup.members import PAGE_MEMBERS, TYPES, Member, Page, Range
from cluster.errors import NotFound, TaskFailed
from cluster.message import Message
from cluster.process.streaming import running

SKIP_S = 2.0  # then the daemon checks that the client is still there
PAGE_BYTES_MAX = 1 << 20
_MODES = {kind: mode for mode, kind in TYPES.items()}
# `start` is the position of a file's data in the tar, and NULL for a directory that the tar only implies. `origin` is
# the directory of the file that a hard link refers to. `map` has the offsets and lengths of the data in the file.
_SCHEMA = """
    PRAGMA synchronous = OFF;
    PRAGMA journal_mode = OFF;
    CREATE TABLE files (id INTEGER PRIMARY KEY, folder, name, type, start INTEGER, origin, UNIQUE (folder, name));
    CREATE TABLE inodes (start INTEGER PRIMARY KEY, member, map);
    CREATE INDEX links ON files (start) WHERE origin IS NOT NULL;
"""
_INSIDE = "({0} = :folder OR ({0} >= :below AND {0} < :beyond))"
_WANTED = f"start IS NOT NULL AND ({_INSIDE.format('folder')} OR (folder = :parent AND name = :name))"
_MOVED = f"(origin IS NOT NULL AND NOT {_INSIDE.format('origin')})"
_COLUMNS = (
    "id, start, folder, name, (SELECT member FROM inodes WHERE inodes.start = files.start),"
    " EXISTS (SELECT 1 FROM files AS link WHERE link.origin IS NOT NULL AND link.start = files.start)"
)
# The data of links to files outside the directory comes earlier in the tar, so these links are listed first.
_PHASES = (
    f"SELECT {_COLUMNS} FROM files INDEXED BY links"
    f" WHERE (start, id) > (:start, :id) AND {_WANTED} AND {_MOVED} ORDER BY start, id",
    f"SELECT {_COLUMNS} FROM files NOT INDEXED WHERE id > :id AND {_WANTED} AND NOT {_MOVED} ORDER BY id",
)


class IndexedTar:
    def __init__(self, archive: Path, index: Path) -> None:
        if not index.exists():
            _build(archive, index)
        self._archive, self._table = archive, sqlite3.connect(index)
        self._opened = contextlib.ExitStack()
        self._stream: IO[bytes] | None = None
        self._position = 0
        self._last_file: tuple[str, list[tuple[int, int, int]]] = ("", [])

    def close(self) -> None:
        self._table.close()
        self._opened.close()

    def listing(self, path: str, selection: Mapping[str, Any]) -> list[dict[str, Any]]:
        folder = listing.to_bytes(path)
        if not stat.S_ISDIR(self._member_at(folder).mode):
            raise NotFound(Message("The backup has no folder {path}.", path=path))
        keys = self._table.execute("SELECT type != 'd', name FROM files WHERE folder = ?", (folder,))
        return [
            _row(name, self._member_at(posixpath.join(folder, name))) for _, name in listing.select(keys, **selection)
        ]

    def top(self, path: str) -> Member:
        """A directory has no name here, because its own header is among its members."""
        member = self._member_at(found := listing.to_bytes(path))
        if stat.S_ISDIR(member.mode):
            return Member(b"", path, stat.S_IFDIR)
        if not stat.S_ISREG(member.mode):
            raise NotFound(f"{path} is neither a file nor a directory.")
        member.name = posixpath.basename(found)
        return member

    def page(self, path: str, after: Sequence[int]) -> Page:
        """The directory and everything below it, in the order of their data."""
        folder = listing.to_bytes(path)
        (parent, name), below = posixpath.split(folder), folder.rstrip(b"/") + b"/"
        phase, start, id_ = after or (0, -1, 0)
        beyond = below[:-1] + b"0"  # the character after the slash
        given = {"folder": folder, "below": below, "beyond": beyond, "parent": parent, "name": name}
        members, size, prefix = [], 0, parent.rstrip(b"/") + b"/"
        with contextlib.closing(self._table.execute(_PHASES[phase], given | {"start": start, "id": id_})) as rows:
            for id_, start, inside, name, packed, is_linked in rows:
                member = Member.from_wire(json.loads(packed))
                member.name, member.key = posixpath.join(inside, name).removeprefix(prefix), str(start)
                member.inode = str(start) if is_linked and stat.S_ISREG(member.mode) else ""
                members.append(member)
                size += len(packed)
                if len(members) == PAGE_MEMBERS or size > PAGE_BYTES_MAX:
                    return Page(members, [phase, start, id_], is_flat=True)
        return Page(members, None if phase else [1, -1, 0], is_flat=True)

    def read(self, ranges: Sequence[Range]) -> bytes:
        """The data of the ranges, joined. Returns only its beginning if it takes long to reach the rest."""
        data, end_s = bytearray(), time.monotonic() + SKIP_S
        for key, offset, length in ranges:
            parts, end = self._parts_of(key), offset + length
            for number in range(bisect.bisect_right(parts, offset, key=lambda part: part[1]), len(parts)):
                first, last, position = parts[number]
                if first >= end:
                    break
                data += bytes(max(first - offset, 0))
                offset = max(first, offset)
                if not self._seek(position + offset - first, end_s):
                    return bytes(data)
                data += self._take(min(last, end) - offset)
                offset = min(last, end)
            data += bytes(end - offset)
        return bytes(data)

    def _member_at(self, path: bytes) -> Member:
        query = "SELECT start, member FROM files LEFT JOIN inodes USING (start) WHERE folder = ? AND name = ?"
        row = (None, None) if path == b"/" else self._table.execute(query, posixpath.split(path)).fetchone()
        if row is None:
            raise NotFound(f"The backup does not contain {listing.to_text(path)}.")
        member = Member.from_wire(json.loads(row[1])) if row[1] else Member(b"", "", stat.S_IFDIR)
        member.key = str(row[0])
        return member

    def _parts_of(self, key: str) -> list[tuple[int, int, int]]:
        """For each part with data: its start and end in the file, and its position in the tar."""
        if self._last_file[0] != key:
            start, packed = self._table.execute("SELECT start, map FROM inodes WHERE start = ?", (int(key),)).fetchone()
            stored = json.loads(packed)
            positions = accumulate((length for _, length in stored), initial=start)
            parts = [(first, first + length, at) for (first, length), at in zip(stored, positions, strict=False)]
            self._last_file = key, parts
        return self._last_file[1]

    def _seek(self, position: int, end_s: float) -> bool:
        if self._stream is None or (position < self._position and not self._stream.seekable()):
            self._opened.close()
            self._stream, self._position = self._opened.enter_context(_opened(self._archive)), 0
        if self._stream.seekable():
            self._position = self._stream.seek(position)
        while self._position < position:
            self._take(min(position - self._position, PIECE_BYTES))
            if self._position < position and time.monotonic() > end_s:
                return False
        return True

    def _take(self, length: int) -> bytes:
        assert self._stream is not None
        data = self._stream.read(length)
        self._position += len(data)
        if len(data) < length:
            raise TaskFailed("The backup cannot be read: unexpected end of data.")
        return data


@contextlib.contextmanager
def _opened(archive: Path) -> Iterator[IO[bytes]]:
    if (command := unpacker_of(archive))[0] == "cat":
        with archive.open("rb") as file:
            yield file
    else:
        with running(command, stdout=subprocess.PIPE, is_needed_whole=False) as process:
            yield process.stdout


def _row(name: bytes, member: Member) -> dict[str, Any]:
    row: dict[str, Any] = {"name": listing.to_text(name), "type": _type_of(member), "mtime": member.mtime}
    if stat.S_ISREG(member.mode):
        row["size"] = member.size
    if member.extents is not None:
        row["allocated"] = sum(end - start for start, end in extents.pairs(member.extents))
    return row


def _type_of(member: Member) -> str:
    return {stat.S_IFDIR: "d", stat.S_IFREG: "f"}.get(stat.S_IFMT(member.mode), "l")


def _build(archive: Path, index: Path) -> None:
    coming = index.with_suffix(f".{os.getpid()}")
    try:
        with contextlib.closing(sqlite3.connect(coming)) as table:
            table.executescript(_SCHEMA)
            with running(unpacker_of(archive), stdout=subprocess.PIPE) as process:
                _fill(table, process.stdout)
                while process.stdout.read(PIECE_BYTES):  # its checksum is at the end
                    pass
            table.commit()
        coming.rename(index)
    except OverflowError:
        raise TaskFailed("The backup cannot be read: invalid header.") from None
    finally:
        coming.unlink(missing_ok=True)


def _fill(table: sqlite3.Connection, stream: IO[bytes]) -> None:
    last_folder = b"/"
    for info, _ in members_of(stream):
        folder, name = _place(info.name)
        if info.islnk():
            query = "SELECT type, start, folder FROM files WHERE folder = ? AND name = ? AND type != 'd'"
            if (row := table.execute(query, _place(info.linkname)).fetchone()) is None:
                continue  # a link without a file, which tar could not extract either
        else:
            stored = [(0, info.size)] if info.sparse is None else _sparse_map(info)
            member = _member(info, stored)
            packed = map(json.dumps, (member.to_wire(), stored))
            table.execute("INSERT INTO inodes VALUES (?, ?, ?)", (info.offset_data, *packed))
            row = (_type_of(member), info.offset_data, None)
        if not name:
            continue
        if folder != last_folder:
            _add_parents(table, last_folder := folder)
        table.execute("INSERT OR REPLACE INTO files VALUES (NULL, ?, ?, ?, ?, ?)", (folder, name, *row))


def _add_parents(table: sqlite3.Connection, folder: bytes) -> None:
    """They replace a link of the same name, through which a download's later members would be extracted."""
    while folder != b"/":
        folder, name = posixpath.split(folder)
        table.execute(
            "INSERT INTO files (folder, name, type) VALUES (?, ?, 'd')"
            " ON CONFLICT DO UPDATE SET type = 'd', start = NULL, origin = NULL WHERE type != 'd'",
            (folder, name),
        )


def _member(info: tarfile.TarInfo, stored: list[tuple[int, int]]) -> Member:
    """Without its name and key, because hard links share it."""
    mode = _MODES.get(info.type, stat.S_IFREG) | stat.S_IMODE(info.mode)
    member = Member(b"", "", mode, info.size, int(info.mtime), info.uid, info.gid, target=os.fsencode(info.linkname))
    if info.isdev():
        member.device = os.makedev(info.devmajor & 0xFFF, info.devminor & 0xFFFFF)
    if info.sparse is not None:
        member.extents = extents.normalized(((start, start + length) for start, length in stored), info.size)
    kept = ((key, text) for key, text in info.pax_headers.items() if key == "mtime" or key.startswith("SCHILY."))
    member.records = [(os.fsencode(key), os.fsencode(text)) for key, text in kept]
    return member


def _sparse_map(info: tarfile.TarInfo) -> list[tuple[int, int]]:
    found: Any = info.sparse
    stored, end = [(start, length) for start, length in found if length], 0
    for start, length in stored:
        if start < end or length < 0:
            raise TaskFailed("The backup cannot be read: invalid sparse file.")
        end = start + length
    return stored


def _place(name: str) -> tuple[bytes, bytes]:
    return posixpath.split(os.fsencode(normalized_path(name)))
