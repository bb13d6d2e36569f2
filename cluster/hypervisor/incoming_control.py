"""The connection from a migration's source to this node's libvirt.

The incoming VM's CPU is adapted on it. The CPU is in the migration cookie, which neither libvirt's API nor its hooks
expose. The format of the call is in libvirt's remote_protocol.x, and never changes between releases.
"""

from __future__ import annotations

import io
import logging
import struct
from collections.abc import Callable
from xml.etree import ElementTree as ET

from cluster.control.line import Line
from cluster.hypervisor.library import STRING
from cluster.hypervisor.outgoing_control import is_finish
from cluster.hypervisor.topology_flags import TopologyFlags

PREPARE_CALL = struct.pack(">4I", 0x20008086, 1, 303, 0)  # program, version, DOMAIN_MIGRATE_PREPARE3_PARAMS, call
_WORD = struct.Struct(">I")
_HEADER_BYTES, _MESSAGE_MAX = 28, 32 << 20
_VALUE_BYTES = {1: 4, 2: 4, 3: 8, 4: 8, 5: 8, 6: 4}  # by virTypedParameterType

log = logging.getLogger(__name__)


class IncomingControl:
    """Calls `on_abandoned` with the VM's name if it is closed before the source has requested to complete the
    migration. The source then still has the VM, and the incoming one can never run."""

    def __init__(self, libvirt: Line, flags: TopologyFlags, on_abandoned: Callable[[str], None]) -> None:
        self._libvirt, self._flags, self._on_abandoned, self._pending = libvirt, flags, on_abandoned, bytearray()
        self._incoming = ""

    async def read(self) -> bytes:
        return await self._libvirt.read()

    async def write(self, data: bytes) -> None:
        self._pending += data
        while len(self._pending) >= _WORD.size:
            (size,) = _WORD.unpack_from(self._pending)
            if not _HEADER_BYTES <= size <= _MESSAGE_MAX:
                raise ConnectionError("The source did not send a libvirt message.")
            if len(self._pending) < size:
                return
            message = bytes(self._pending[:size])
            del self._pending[:size]
            if message.startswith(PREPARE_CALL, _WORD.size):
                try:
                    message = self._prepare(message)
                except (struct.error, KeyError, ValueError, ET.ParseError) as error:
                    log.warning("Cannot adapt the CPU of an incoming VM: %r", error)
            elif is_finish(message, canceled=False):
                self._incoming = ""
            await self._libvirt.write(message)

    def close(self) -> None:
        self._libvirt.close()
        name, self._incoming = self._incoming, ""
        if name:
            self._on_abandoned(name)

    def _prepare(self, message: bytes) -> bytes:
        """The arguments are typed parameters, the cookie and the migration's flags."""
        stream, strings = io.BytesIO(message[_HEADER_BYTES:]), {}
        for _ in range(_read_word(stream)):
            name, kind = _read_bytes(stream), _read_word(stream)
            if kind == STRING:
                strings[name] = _read_bytes(stream)
            else:
                stream.read(_VALUE_BYTES[kind])
        before, old = message[_WORD.size : _HEADER_BYTES + stream.tell()], strings[b"destination_xml"]
        self._incoming = ET.fromstring(old).findtext("name", "")
        domain, cookie = self._flags.adapt(old, _read_bytes(stream))
        body = before.replace(_packed(old), _packed(domain)) + _packed(cookie) + stream.read()
        return _WORD.pack(_WORD.size + len(body)) + body


def _read_word(stream: io.BytesIO) -> int:
    return int(_WORD.unpack(stream.read(_WORD.size))[0])


def _read_bytes(stream: io.BytesIO) -> bytes:
    size = _read_word(stream)
    return stream.read(size + -size % 4)[:size]


def _packed(data: bytes) -> bytes:
    return _WORD.pack(len(data)) + data + bytes(-len(data) % 4)
