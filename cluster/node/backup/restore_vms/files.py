"""Lists and reads files through a file restore VM. A path is `/DISK/VOLUME/…`."""

from __future__ import annotations

import errno
import os
import posixpath
import stat
from collections.abc import Callable, Sequence
from contextlib import AbstractAsyncContextManager
from typing import Any

import msgspec

from cluster.backup import extents
from cluster.backup.listing import to_bytes, to_text
from cluster.backup.members import PAGE_MEMBERS, Member, Page, Range
from cluster.control.backup_requests import FILE_WARNINGS, FileEntry, FileSelection
from cluster.errors import NotFound, TaskFailed
from cluster.message import Message
from cluster.node.backup.restore_vms.replies import Entry, Reply
from cluster.node.backup.restore_vms.vm import RestoreVm

MTIME_MAX = 2**37  # later than the year 6000, and still a valid date


async def listing(vm: RestoreVm, path: str, selection: FileSelection) -> list[FileEntry]:
    reply, _ = await _call(vm, "browse", path, **msgspec.structs.asdict(selection))
    if reply.warning == "damaged" and not reply.entries:
        raise _unreadable(path, FILE_WARNINGS["damaged"])
    return [_warned(_row(each), reply.warning if each.mode else "unreadable") for each in reply.entries]


async def volumes(vm: RestoreVm, path: str) -> list[FileEntry]:
    reply, _ = await _call(vm, "volumes", path)
    return [
        _warned({"name": _text(each.name), "type": "v" if each.is_readable else "l"}, each.warning)
        for each in reply.volumes
    ]


class VmReader:
    """The `Reader` of a download. A key is the path below the top, in the VM's Latin-1 form.

    The VM only reports single names, so it cannot add paths that lead outside of the tar."""

    def __init__(self, use: Callable[[], AbstractAsyncContextManager[RestoreVm]], path: str) -> None:
        self._use, self._path = use, path

    async def top(self, as_tar: bool) -> Member:
        reply, _ = await self._call("describe", "", find_holes=as_tar)
        if len(reply.entries) != 1:
            raise _unreadable(self._path, FILE_WARNINGS["unreadable"])
        # An entry for a volume's "." would change the directory that the tar is unpacked in.
        name = to_bytes(posixpath.basename(self._path)) if self._path.count("/") > 2 else b""
        member = self._member(reply.entries[0], name, "")
        if not stat.S_ISDIR(member.mode) and not (stat.S_ISREG(member.mode) and name):
            raise NotFound(Message("The backup has no file or folder {path}.", path=self._path))
        return member

    async def page(self, folder: Member, after: Sequence[int]) -> Page:
        skip = after[0] if after else 0
        reply, _ = await self._call("page", folder.key, below=folder.key, skip=skip, limit=PAGE_MEMBERS)
        if reply.warning or (reply.has_more and not reply.entries):
            raise _unreadable(self._path_of(folder.key), FILE_WARNINGS[reply.warning or "unreadable"])
        prefix = (folder.name or b".") + b"/"
        members = [
            self._member(each, prefix + each.name.encode("latin-1"), f"{folder.key}/{each.name}")
            for each in sorted(reply.entries, key=lambda each: each.name)
        ]
        return Page(members, [skip + len(members)] if reply.has_more else None)

    async def read(self, ranges: Sequence[Range]) -> bytes:
        _, data = await self._call("read", ranges[0][0], ranges=ranges)
        if not 0 < len(data) <= sum(length for _, _, length in ranges):
            raise _unreadable(self._path_of(ranges[0][0]), FILE_WARNINGS["unreadable"])
        return data

    def close(self) -> None:
        """The pool stops idle VMs."""

    async def _call(self, action: str, key: str, **more: Any) -> tuple[Reply, bytes]:
        async with self._use() as vm:
            return await _call(vm, action, self._path, self._path_of(key), **more)

    def _path_of(self, key: str) -> str:
        return self._path + _text(key)

    def _member(self, entry: Entry, name: bytes, key: str) -> Member:
        if not entry.mode or not extents.are_normalized(entry.extents or (), entry.size):
            raise _unreadable(self._path_of(key), FILE_WARNINGS["unreadable"])
        member = Member(name, key, entry.mode, entry.size, entry.mtime, entry.uid, entry.gid, entry.device)
        if stat.S_ISREG(entry.mode):
            member.inode, member.extents = entry.inode, entry.extents
        elif stat.S_ISLNK(entry.mode):
            member.target = entry.target.encode("latin-1")
        return member


async def _call(vm: RestoreVm, action: str, path: str, shown: str = "", **more: Any) -> tuple[Reply, bytes]:
    """Errors name `shown`, if it is given."""
    _, disk, volume, inside = f"{to_bytes(path).decode('latin-1')}//".split("/", 3)
    reply, data = await vm.call(action=action, disk=disk, volume=volume, path=inside, **more)
    if reply.errno == errno.ENOENT:
        raise NotFound(Message("The backup has no file or folder {path}.", path=shown or path))
    if reply.errno:
        raise _unreadable(shown or path, FILE_WARNINGS.get(reply.warning) or f"{os.strerror(reply.errno)}.")
    return reply, data


def _text(name: str) -> str:
    return to_text(name.encode("latin-1"))


def _unreadable(path: str, reason: str) -> TaskFailed:
    return TaskFailed(Message("Cannot read {path} in the backup: {reason}", path=path, reason=reason))


def _row(entry: Entry) -> FileEntry:
    row: FileEntry = {"name": _text(entry.name), "type": "d" if stat.S_ISDIR(entry.mode) else "l"}
    if stat.S_ISREG(entry.mode):
        row["type"], row["size"] = "f", entry.size
        if entry.allocated is not None:
            row["allocated"] = entry.allocated
    if entry.mode and 0 <= entry.mtime < MTIME_MAX:
        row["mtime"] = entry.mtime
    return row


def _warned(row: FileEntry, warning: str) -> FileEntry:
    if warning:
        row["warning"] = warning
    return row
