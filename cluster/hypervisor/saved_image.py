"""The domain XML and the cookie at the start of a file in which libvirt has saved a VM. No API exposes the cookie."""

from __future__ import annotations

import os
import struct
from dataclasses import dataclass

from cluster.errors import TaskFailed

MAGIC = b"LibvirtQemudSave"
# Magic, version, size of the texts with their padding, run state, format, offset of the cookie, reserved.
_HEADER = struct.Struct("<16s5I56s")
_VERSION, _TEXTS_MAX = 2, 16 << 20


@dataclass(frozen=True, slots=True)
class SavedImage:
    path: str
    header: bytes
    domain: bytes
    cookie: bytes

    def rewrite(self, domain: bytes, cookie: bytes) -> None:
        """A new cookie goes to the other end of libvirt's 64 KiB of padding before the header points to it, so an
        interruption leaves the old one valid. The domain XML cannot move, and changes only if the cookie has no CPU."""
        if (domain, cookie) == (self.domain, self.cookie):
            return
        magic, version, size, state, format_, old, reserved = _HEADER.unpack(self.header)
        front = len(domain) + 1
        if front + len(self.cookie) + len(cookie) + 2 > size:
            raise TaskFailed(f"{self.path} has no room for the adapted CPU definition")
        offset = front if old > front + len(cookie) else size - len(cookie) - 1
        header = _HEADER.pack(magic, version, size, state, format_, offset if cookie else 0, reserved)
        start = header if domain == self.domain else header + domain + b"\0"
        with open(self.path, "r+b") as file:
            for position, data in ((_HEADER.size + offset, cookie + b"\0"), (0, start)):
                file.seek(position)
                file.write(data)
                file.flush()
                os.fsync(file.fileno())


def read(path: str) -> SavedImage | None:
    """None for a file in any other format, which is left to libvirt. Raises OSError."""
    with open(path, "rb") as file:
        header = file.read(_HEADER.size)
        magic, version, size, _, _, offset, _ = _HEADER.unpack(header.ljust(_HEADER.size, b"\0"))
        if (magic, version) != (MAGIC, _VERSION) or not offset < size <= _TEXTS_MAX:
            return None
        texts = file.read(size)
    if len(texts) < size:
        return None
    return SavedImage(path, header, texts.partition(b"\0")[0], texts[offset:].partition(b"\0")[0] if offset else b"")
