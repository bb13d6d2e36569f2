"""Reads the replies of a file restore VM. A crafted file system may have taken it over, so every value is checked."""

from __future__ import annotations

import asyncio
from typing import Annotated

import msgspec
from msgspec import Meta

from cluster.backup.extents import EXTENTS_MAX
from cluster.backup.listing import ROWS_MAX
from cluster.backup.restore_vm.guest.agent import HEADER
from cluster.control.backup_requests import FILE_WARNINGS

TEXT_BYTES_MAX, DATA_BYTES_MAX = 16 << 20, 1 << 20
Name = Annotated[str, Meta(pattern=r"\A(?!\.\.?\Z)[\x01-.0-\xff]{1,1024}\Z")]
Target = Annotated[str, Meta(pattern=r"\A[\x01-\xff]{0,4096}\Z")]
WarningCode = Annotated[str, Meta(pattern=rf"\A(|{'|'.join(FILE_WARNINGS)})\Z")]
Size = Annotated[int, Meta(ge=0, le=2**63 - 1)]
Word = Annotated[int, Meta(ge=0, lt=2**32)]
Short = Annotated[int, Meta(ge=0, lt=2**16)]


class Entry(msgspec.Struct, array_like=True):
    name: Name
    mode: Short = 0  # 0 if the entry cannot be read
    size: Size = 0
    mtime: Annotated[int, Meta(ge=-(2**63), le=2**63 - 1)] = 0
    allocated: Size | None = None  # only if it is less than the size
    uid: Word = 0
    gid: Word = 0
    device: Word = 0
    target: Target = ""
    inode: Annotated[str, Meta(max_length=100)] = ""
    extents: Annotated[list[int], Meta(max_length=2 * EXTENTS_MAX)] | None = None


class Volume(msgspec.Struct, array_like=True):
    name: Name
    is_readable: bool
    warning: WarningCode


class Reply(msgspec.Struct, forbid_unknown_fields=True):
    errno: Short = 0
    warning: WarningCode = ""
    has_more: bool = False
    entries: Annotated[tuple[Entry, ...], Meta(max_length=ROWS_MAX)] = ()
    volumes: Annotated[tuple[Volume, ...], Meta(max_length=ROWS_MAX)] = ()


async def receive(reader: asyncio.StreamReader) -> tuple[Reply, bytes]:
    """Raises EOFError, OSError, ValueError."""
    text_bytes, data_bytes = HEADER.unpack(await reader.readexactly(HEADER.size))
    if text_bytes > TEXT_BYTES_MAX or data_bytes > DATA_BYTES_MAX:
        raise ValueError("The reply is too long.")
    text = await reader.readexactly(text_bytes)
    if text.count(b"[") > 32 * ROWS_MAX:  # msgspec counts rows only after it has decoded them all
        raise ValueError("The reply has too many rows.")
    try:
        reply = msgspec.json.decode(text, type=Reply)
    except (msgspec.DecodeError, RecursionError) as error:
        raise ValueError(str(error)[:200]) from None
    return reply, await reader.readexactly(data_bytes)
