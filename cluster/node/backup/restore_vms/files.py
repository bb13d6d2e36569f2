"""Lists and reads files through a file restore VM. A path is `/DISK/VOLUME/…`."""

from __future__ import annotations

import errno
import os
import re
import stat
from collections.abc import AsyncIterator

from cluster.backup.restore_vm.guest.files import ROWS_MAX
from cluster.control.backup_requests import FILE_WARNINGS, FileEntry
from cluster.errors import NotFound, TaskFailed
from cluster.message import Message
from cluster.node.backup.restore_vms.replies import DATA_BYTES_MAX, Entry, Reply
from cluster.node.backup.restore_vms.vm import RestoreVm

MTIME_MAX = 2**37  # later than the year 6000, and still a valid date
# Paths must be valid Unicode. A byte that is not UTF-8 becomes a private use character.
_ESCAPE = 0x10FE00
_NEEDS_ESCAPE = re.compile("[\udc80-\udcff\U0010fe80-\U0010feff]")
_UNESCAPE = {_ESCAPE + byte: 0xDC00 + byte for byte in range(0x80, 0x100)}


def to_text(name: str) -> str:
    """Converts the VM's Latin-1 form of a name."""
    return _NEEDS_ESCAPE.sub(
        lambda found: "".join(chr(_ESCAPE + byte) for byte in found[0].encode(errors="surrogateescape")),
        name.encode("latin-1").decode(errors="surrogateescape"),
    )


def to_bytes(text: str) -> bytes:
    return text.translate(_UNESCAPE).encode(errors="surrogateescape")


def unreadable(path: str, reason: str) -> TaskFailed:
    return TaskFailed(Message("Cannot read {path} in the backup: {reason}", path=path, reason=reason))


async def listing(vm: RestoreVm, path: str) -> list[FileEntry]:
    if path.count("/") > 1:
        reply, _ = await _call(vm, "browse", path)
        if reply.warning == "damaged" and not reply.entries:
            raise unreadable(path, FILE_WARNINGS["damaged"])
        return [_warned(_row(each), reply.warning if each.mode else "unreadable") for each in reply.entries]
    reply, _ = await _call(vm, "volumes", path)
    return [
        _warned({"name": to_text(each.name), "type": "v" if each.is_readable else "l"}, each.warning)
        for each in reply.volumes
    ]


async def entries(vm: RestoreVm, path: str) -> AsyncIterator[Entry]:
    """All entries of a directory, each name once. Links are not followed."""
    last, count = "", ROWS_MAX
    while count == ROWS_MAX:
        reply, _ = await _call(vm, "page", path, after=last)
        count = len(reply.entries)
        for entry in reply.entries:
            if entry.name <= last or not entry.mode:
                raise unreadable(f"{path}/{to_text(entry.name)}", FILE_WARNINGS["unreadable"])
            last = entry.name
            yield entry
        if reply.warning:
            raise unreadable(path, FILE_WARNINGS[reply.warning])


async def directory(vm: RestoreVm, path: str) -> Entry:
    reply, _ = await _call(vm, "describe", path)
    if not reply.entries or not stat.S_ISDIR(reply.entries[0].mode):
        raise unreadable(path, FILE_WARNINGS["unreadable"])
    return reply.entries[0]


async def read(vm: RestoreVm, path: str, offset: int) -> tuple[int, bytes] | None:
    """Returns the file's size and one chunk, or None for a directory."""
    reply, data = await _call(vm, "read", path, offset=offset, length=DATA_BYTES_MAX)
    if reply.errno:
        return None
    if len(data) != max(0, min(DATA_BYTES_MAX, reply.size - offset)):
        raise unreadable(path, FILE_WARNINGS["unreadable"])
    return reply.size, data


async def _call(vm: RestoreVm, action: str, path: str, **more: str | int) -> tuple[Reply, bytes]:
    _, disk, volume, inside = f"{to_bytes(path).decode('latin-1')}//".split("/", 3)
    reply, data = await vm.call(action=action, disk=disk, volume=volume, path=inside, **more)
    if reply.errno == errno.ENOENT:
        raise NotFound(Message("The backup has no file or folder {path}.", path=path))
    if reply.errno and (action, reply.errno) != ("read", errno.EISDIR):
        raise unreadable(path, FILE_WARNINGS.get(reply.warning) or f"{os.strerror(reply.errno)}.")
    return reply, data


def _row(entry: Entry) -> FileEntry:
    row: FileEntry = {"name": to_text(entry.name), "type": "d" if stat.S_ISDIR(entry.mode) else "l"}
    if stat.S_ISREG(entry.mode):
        row["type"], row["size"] = "f", entry.size
    if entry.mode and 0 <= entry.mtime < MTIME_MAX:
        row["mtime"] = entry.mtime
    return row


def _warned(row: FileEntry, warning: str) -> FileEntry:
    if warning:
        row["warning"] = warning
    return row
