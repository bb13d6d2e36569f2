"""Writes, lists and extracts container backups: tars that begin with the config, in Proxmox VE's format."""

from __future__ import annotations

import contextlib
import json
import os
import posixpath
import shutil
import sqlite3
import subprocess
import sys
import tarfile
import time
from collections.abc import Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import IO, Any

from cluster.errors import NotFound, TaskFailed
from cluster.message import Message
from cluster.process.blocking import output
from cluster.process.streaming import running

SETTINGS = {"config": "./etc/vzdump/pct.conf", "firewall": "./etc/vzdump/pct.fw"}
SETTINGS_BYTES_MAX = 1 << 20
PIECE_BYTES, FLUSH_BYTES = 1 << 20, 64 << 20
UNPACKERS = {b"\x28\xb5\x2f\xfd": "zstd", b"\x1f\x8b": "gzip", b"\x89LZO": "lzop", b"BZh": "bzip2"}
DOES_NOT_FIT = Message("The backup does not fit: give the container a larger disk.")
_TREES = (sys.executable, "-S", "-P", "-m", "cluster.backup.archives.trees")


def on_tree(act: str, **given: Any) -> None:
    """Runs an operation of `trees.py` that has no output."""
    try:
        output(*_TREES, act, given=json.dumps(given).encode())
    except TaskFailed as error:  # standard error carries no template
        raise TaskFailed(DOES_NOT_FIT if error.message == DOES_NOT_FIT else error.message) from None


def write(target: Path, texts: Mapping[str, str], tree: Mapping[str, Any], packer: list[str], limit_kib_s: int) -> None:
    """`tree` is what `trees.pack` takes. This process alone waits for the target, and it has nothing mounted."""
    streams: dict[str, Any] = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "bufsize": 0}
    with target.open("xb") as file, ThreadPoolExecutor(1) as beside, running(packer, **streams) as packing:
        fed = beside.submit(_feed, packing.stdin, texts, tree)
        done, flushed, began_s = 0, 0, time.monotonic()
        while piece := packing.stdout.read(PIECE_BYTES):
            done += file.write(piece)
            if done - flushed >= FLUSH_BYTES:  # or it would pile up in the host's cache
                os.fdatasync(file.fileno())
                flushed = done
            if limit_kib_s:
                time.sleep(max(done / (limit_kib_s << 10) - (time.monotonic() - began_s), 0))
        fed.result()


def _feed(stream: IO[bytes], texts: Mapping[str, str], tree: Mapping[str, Any]) -> None:
    with stream:
        for part, name in SETTINGS.items():
            if data := texts[part].encode():
                head = tarfile.TarInfo(name)
                head.size, head.mtime = len(data), int(time.time())
                stream.write(head.tobuf() + data + bytes(-len(data) % tarfile.BLOCKSIZE))
        if not tree["paths"]:  # a simulated container has no files
            stream.write(bytes(tarfile.RECORDSIZE))
            return
        with running([*_TREES, "pack"], stdin=subprocess.PIPE, stdout=stream) as process:
            process.communicate(json.dumps(tree).encode())


def unpacker_of(archive: Path) -> list[str]:
    """By its first bytes."""
    with archive.open("rb") as file:
        head = file.read(4)
    program = next((name for magic, name in UNPACKERS.items() if head.startswith(magic)), "")
    return [*((program, "-d", "-c") if program else ("cat",)), "--", str(archive)]


def read_through(archive: Path) -> None:
    """Raises TaskFailed unless it decompresses. The end of an uncompressed one is checked without this."""
    if (command := unpacker_of(archive))[0] != "cat":
        with running(command, stdout=subprocess.DEVNULL) as process:
            process.wait()


def settings(archive: Path) -> dict[str, str]:
    """Only what stands before the container's own files counts."""
    with running(unpacker_of(archive), stdout=subprocess.PIPE, is_needed_whole=False) as process:
        return settings_in(process.stdout)


def settings_in(stream: IO[bytes]) -> dict[str, str]:
    found, parts = {"config": "", "firewall": ""}, {_path(name): part for part, name in SETTINGS.items()}
    for member, tar in _members(stream):
        part = parts.get(_path(member.name))
        if part is None or not member.isreg() or member.size > SETTINGS_BYTES_MAX:
            break
        found[part] = _content(tar, member).read().decode(errors="replace")
    if not found["config"]:
        raise TaskFailed("This is not a container backup: it does not begin with etc/vzdump/pct.conf.")
    return found


def listing(archive: Path, index: Path, path: str) -> list[dict[str, Any]]:
    with _indexed(archive, index) as table:
        if path != "/" and _entry(table, path)[0] != "d":
            raise NotFound(Message("The backup has no folder {path}.", path=path))
        rows = table.execute("SELECT name, type, size, mtime FROM files WHERE folder = ?", (_kept(path),)).fetchall()
    return [
        {"name": name.decode(errors="replace"), "type": type_, "mtime": mtime}
        | ({"size": size} if type_ == "f" else {})
        for name, type_, size, mtime in rows
    ]


def extract(archive: Path, index: Path, path: str, target: IO[bytes]) -> bool:
    """Returns whether the path is a directory, which is extracted as a tar."""
    inside = f"{path.rstrip('/')}/"
    with _indexed(archive, index) as table:
        type_, link = ("d", b"") if path == "/" else _entry(table, path)
        linked = table.execute("SELECT link, folder, name FROM files WHERE link != x''").fetchall()
    links = ((os.fsdecode(first), os.fsdecode(posixpath.join(*rest))) for first, *rest in linked)
    moved = {first: name for first, name in links if name.startswith(inside) and not first.startswith(inside)}
    with running(unpacker_of(archive), stdout=subprocess.PIPE, is_needed_whole=False) as process:
        if type_ == "d":
            _extract_folder(process.stdout, inside, moved, target)
            return True
        for member, tar in _members(process.stdout):
            if _path(member.name) == (os.fsdecode(link) or path) and member.isreg():
                with _as_damage():
                    shutil.copyfileobj(_content(tar, member), target, PIECE_BYTES)
                return False
    raise NotFound(f"{path} is neither a file nor a directory.")


def _extract_folder(stream: IO[bytes], inside: str, moved: Mapping[str, str], target: IO[bytes]) -> None:
    """`moved`: for a file outside of the folder, the hard link inside that gets its content."""
    above = len(posixpath.dirname(inside.rstrip("/")).rstrip("/")) + 1
    with _as_damage(), tarfile.open(fileobj=target, mode="w|") as made:
        for member, tar in _members(stream):
            name = moved.get(_path(member.name), _path(member.name))
            first = moved.get(_path(member.linkname), _path(member.linkname)) if member.islnk() else ""
            if f"{name}/".startswith(inside) and name not in (first, "/"):
                content = _content(tar, member) if member.isreg() else None
                member.name, member.linkname = name[above:], first[above:] or member.linkname
                member.type = tarfile.REGTYPE if content else member.type
                member.pax_headers = {key: text for key, text in member.pax_headers.items() if "SCHILY" in key}
                made.addfile(member, content)
                made.members.clear()  # type: ignore[attr-defined]


@contextlib.contextmanager
def _indexed(archive: Path, index: Path) -> Iterator[sqlite3.Connection]:
    """A tar can only be read sequentially, so it is indexed once."""
    if not index.exists():
        coming = index.with_suffix(f".{os.getpid()}")
        with contextlib.closing(sqlite3.connect(coming)) as table:
            table.execute("PRAGMA synchronous = OFF")
            table.execute("CREATE TABLE files (folder, name, type, size, mtime, link, PRIMARY KEY (folder, name))")
            with running(unpacker_of(archive), stdout=subprocess.PIPE) as process:
                _fill(table, process.stdout)
                process.stdout.read()
            table.commit()
        coming.rename(index)
    with contextlib.closing(sqlite3.connect(index)) as table:
        yield table


def _fill(table: sqlite3.Connection, stream: IO[bytes]) -> None:
    folders = {b"/"}
    for member, _ in _members(stream):
        if (path := _kept(_path(member.name))) == b"/":
            continue
        link = _path(member.linkname) if member.islnk() else ""
        type_ = "d" if member.isdir() else "f" if member.isreg() or link else "l"
        first = table.execute("SELECT size FROM files WHERE folder = ? AND name = ?", posixpath.split(_kept(link)))
        size = (first.fetchone() or (member.size,))[0]
        row = (*posixpath.split(path), type_, size, int(member.mtime), os.fsencode(link))
        table.execute("INSERT OR REPLACE INTO files VALUES (?, ?, ?, ?, ?, ?)", row)
        while (path := posixpath.dirname(path)) not in folders:
            folders.add(path)
            table.execute("INSERT OR IGNORE INTO files VALUES (?, ?, 'd', 0, 0, x'')", posixpath.split(path))


def _entry(table: sqlite3.Connection, path: str) -> tuple[str, bytes]:
    found = table.execute("SELECT type, link FROM files WHERE folder = ? AND name = ?", posixpath.split(_kept(path)))
    if (row := found.fetchone()) is None:
        raise NotFound(f"The backup does not contain {path}.")
    return row[0], row[1]


def _members(stream: IO[bytes]) -> Iterator[tuple[tarfile.TarInfo, tarfile.TarFile]]:
    with _as_damage(), tarfile.open(fileobj=stream, mode="r|", bufsize=64 << 10) as tar:
        while member := tar.next():
            tar.members.clear()  # type: ignore[attr-defined]  # there may be millions
            yield member, tar


@contextlib.contextmanager
def _as_damage() -> Iterator[None]:
    try:
        yield
    except tarfile.TarError as error:
        raise TaskFailed(f"The backup cannot be read: {error}.") from None


def _content(tar: tarfile.TarFile, member: tarfile.TarInfo) -> IO[bytes]:
    content = tar.extractfile(member)
    assert content is not None
    return content


def _path(name: str) -> str:
    return posixpath.normpath(f"/{name.lstrip('/')}")


def _kept(path: str) -> bytes:
    return os.fsencode(path)
