"""Writes a directory in a VM's backup to a tar. The VM does not build it, so it cannot add paths that lead outside."""

from __future__ import annotations

import asyncio
import os
import posixpath
import stat
import tarfile
from collections.abc import AsyncIterator
from pathlib import Path

from cluster.backup.archives.space import has_room
from cluster.control.backup_requests import FILE_WARNINGS
from cluster.errors import TaskFailed
from cluster.message import Message
from cluster.node.backup.restore_vms import files
from cluster.node.backup.restore_vms.replies import Entry
from cluster.node.backup.restore_vms.vm import RestoreVm
from cluster.storage import os_errors

DEPTH_MAX, BUFFER_BYTES = 64, 128 << 10
_TYPES = {
    stat.S_IFREG: tarfile.REGTYPE,
    stat.S_IFDIR: tarfile.DIRTYPE,
    stat.S_IFLNK: tarfile.SYMTYPE,
    stat.S_IFIFO: tarfile.FIFOTYPE,
    stat.S_IFCHR: tarfile.CHRTYPE,
    stat.S_IFBLK: tarfile.BLKTYPE,
}  # a tar cannot hold sockets


async def write(vm: RestoreVm, path: str, target: Path) -> None:
    """Raises QuireError if any file cannot be read."""
    buffer, top = bytearray(), "."
    if path.count("/") > 2:  # an entry for "." would change the directory that the tar is unpacked in
        buffer += _header(top := posixpath.basename(path), await files.directory(vm, path))
    async for data in _members(vm, path, top):
        buffer += data
        if len(buffer) >= BUFFER_BYTES:
            await asyncio.to_thread(_append, target, buffer)
            buffer.clear()
    await asyncio.to_thread(_append, target, buffer + bytes(2 * tarfile.BLOCKSIZE))


async def _members(vm: RestoreVm, folder: str, prefix: str) -> AsyncIterator[bytes]:
    if prefix.count("/") > DEPTH_MAX:
        raise TaskFailed(Message("{path} is nested too deeply. Choose a subdirectory.", path=folder))
    async for entry in files.entries(vm, folder):
        name = files.to_text(entry.name)
        if stat.S_IFMT(entry.mode) in _TYPES:
            yield _header(f"{prefix}/{name}", entry)
        if stat.S_ISDIR(entry.mode):
            async for data in _members(vm, f"{folder}/{name}", f"{prefix}/{name}"):
                yield data
        elif stat.S_ISREG(entry.mode):
            async for data in _content(vm, f"{folder}/{name}", entry.size):
                yield data


async def _content(vm: RestoreVm, path: str, size: int) -> AsyncIterator[bytes]:
    offset = 0
    while offset < size:
        chunk = await files.read(vm, path, offset)
        if chunk is None or chunk[0] != size:
            raise files.unreadable(path, FILE_WARNINGS["unreadable"])
        offset += len(chunk[1])
        yield chunk[1]
    yield bytes(-size % tarfile.BLOCKSIZE)


def _header(name: str, entry: Entry) -> bytes:
    member = tarfile.TarInfo(files.to_bytes(name).decode("latin-1"))
    member.type, member.mode, member.mtime = _TYPES[stat.S_IFMT(entry.mode)], stat.S_IMODE(entry.mode), entry.mtime
    member.size = entry.size if member.isreg() else 0
    member.uid, member.gid, member.linkname = entry.uid, entry.gid, entry.target
    member.devmajor, member.devminor = os.major(entry.device), os.minor(entry.device)
    return member.tobuf(tarfile.GNU_FORMAT, "latin-1")


def _append(target: Path, data: bytearray) -> None:
    try:
        if not has_room(str(target.parent)):
            raise TaskFailed(Message("This node does not have enough free space for a temporary copy."))
        with open(os.open(target, os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o600), "ab") as file:
            file.write(data)
    except OSError as error:
        raise os_errors.unavailable(error, target.parent) from None
