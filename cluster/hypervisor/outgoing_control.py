"""The connection from this node's libvirt to a migration's target, on which the last call can be delayed.

libvirt sends that call, Finish, when the VM is paused and its disks are flushed. It ends the source's QEMU only after
the reply, and resumes the VM if the connection closes instead. The format is in libvirt's remote_protocol.x.
"""

from __future__ import annotations

import asyncio
import struct
from collections.abc import Callable

from cluster.control.line import Line

FINISH_CALL = struct.pack(">4I", 0x20008086, 1, 306, 0)  # program, version, DOMAIN_MIGRATE_FINISH3_PARAMS, call
_NOT_CANCELED = bytes(4)  # its last argument
_LENGTH_BYTES = 4


def is_finish(message: bytes, *, canceled: bool) -> bool:
    return message.startswith(FINISH_CALL, _LENGTH_BYTES) and message.endswith(_NOT_CANCELED) != canceled


class OutgoingControl:
    """Calls `on_finish` when libvirt wants to complete the migration, and withholds that call until `proceed`.

    With `canceled`, it does so for the call that ends a failed migration instead."""

    def __init__(self, libvirt: Line, on_finish: Callable[[OutgoingControl], None], *, canceled: bool = False) -> None:
        self._libvirt, self._on_finish, self._canceled = libvirt, on_finish, canceled
        self._pending = bytearray()
        self._decided = asyncio.Event()
        self._is_closed = False

    def proceed(self) -> None:
        self._decided.set()

    async def read(self) -> bytes:
        message = await self._next_message()
        if is_finish(message, canceled=self._canceled):
            self._on_finish(self)
            await self._decided.wait()
        return b"" if self._is_closed else message

    async def write(self, data: bytes) -> None:
        await self._libvirt.write(data)

    def close(self) -> None:
        self._is_closed = True
        self._decided.set()
        self._libvirt.close()

    async def _next_message(self) -> bytes:
        while len(self._pending) < (size := max(int.from_bytes(self._pending[:_LENGTH_BYTES]), _LENGTH_BYTES)):
            if not (data := await self._libvirt.read()):
                return b""
            self._pending += data
        message = bytes(self._pending[:size])
        del self._pending[:size]
        return message
