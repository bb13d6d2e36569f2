"""Converts QEMU's screenshots from binary PPM to PNG."""

from __future__ import annotations

import re
import struct
import zlib

_HEAD = re.compile(rb"P6\s+([0-9]{1,5})\s+([0-9]{1,5})\s+255\s")


def png_of(ppm: bytes) -> bytes:
    """Empty if the input is not such an image."""
    head = _HEAD.match(ppm)
    if head is None or not (width := int(head[1])) or len(ppm) != head.end() + 3 * width * int(head[2]):
        return b""
    rows = b"".join(b"\0" + ppm[at : at + 3 * width] for at in range(head.end(), len(ppm), 3 * width))
    chunks = (
        b"IHDR" + struct.pack(">IIBBBBB", width, int(head[2]), 8, 2, 0, 0, 0),
        b"IDAT" + zlib.compress(rows),
        b"IEND",
    )
    return b"\x89PNG\r\n\x1a\n" + b"".join(
        (len(one) - 4).to_bytes(4) + one + zlib.crc32(one).to_bytes(4) for one in chunks
    )
