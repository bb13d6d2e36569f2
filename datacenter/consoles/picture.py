"""A small picture of a machine's screen: one frame of its console (RFB 3.8, RFC 6143), as a PNG."""

from __future__ import annotations

import asyncio
import struct
import zlib

from cluster.control.line import Line
from cluster.deadline import time_limit
from cluster.errors import Unavailable

WIDTH_MAX = 960  # of the picture; of a wider screen every second or third pixel is taken
PIXELS_MAX = 4096 * 2560
TIMEOUT_S = 5.0
RAW, RRE = 0, 2
NO_PICTURE = "The screen gives no picture."
_RGBX = struct.pack(">BxxxBBBBHHHBBBxxx", 0, 32, 24, 0, 1, 255, 255, 255, 0, 8, 16)
_ENCODINGS = struct.pack(">BxHii", 2, 2, RAW, RRE)


async def picture(line: Line) -> bytes:
    """Closes the line. Raises Unavailable."""
    try:
        async with time_limit(TIMEOUT_S):
            frame = await _Viewer(line).frame()
    except (TimeoutError, OSError):
        raise Unavailable(NO_PICTURE) from None
    finally:
        line.close()
    return await asyncio.to_thread(_png, frame)


class _Viewer:
    def __init__(self, line: Line) -> None:
        self._line, self._heard = line, bytearray()

    async def frame(self) -> list[bytearray]:
        """Rows of four bytes a pixel."""
        await self._line.write(await self._take(12))  # its own version
        await self._take((await self._take(1))[0])
        await self._line.write(b"\x01")  # no password
        await self._take(4)
        await self._line.write(b"\x01")  # beside whoever else looks
        width, height, name_bytes = await self._values(">HH16xI")
        await self._take(name_bytes)
        if not 0 < width * height <= PIXELS_MAX:
            raise Unavailable(NO_PICTURE)
        await self._line.write(_RGBX + _ENCODINGS + struct.pack(">BBHHHH", 3, 0, 0, 0, width, height))
        rows = [bytearray(4 * width) for _ in range(height)]
        kind, count = await self._values(">BxH")
        for _ in range(count if kind == 0 else 0):
            await self._draw(rows)
        return rows

    async def _draw(self, rows: list[bytearray]) -> None:
        x, y, width, height, encoding = await self._values(">HHHHi")
        if encoding not in (RAW, RRE) or 4 * (x + width) > len(rows[0]) or y + height > len(rows):
            raise Unavailable(NO_PICTURE)
        if encoding == RAW:
            for row in rows[y : y + height]:
                row[4 * x : 4 * (x + width)] = await self._take(4 * width)
            return
        (count,) = await self._values(">I")
        _fill(rows, await self._take(4), x, y, width, height)
        for _ in range(count):
            colour, (right, down, width, height) = await self._take(4), await self._values(">HHHH")
            _fill(rows, colour, x + right, y + down, width, height)

    async def _values(self, layout: str) -> tuple[int, ...]:
        return struct.unpack(layout, await self._take(struct.calcsize(layout)))

    async def _take(self, size: int) -> bytes:
        while len(self._heard) < size:
            if not (more := await self._line.read()):
                raise Unavailable(NO_PICTURE)
            self._heard += more
        taken = bytes(self._heard[:size])
        del self._heard[:size]
        return taken


def _fill(rows: list[bytearray], colour: bytes, x: int, y: int, width: int, height: int) -> None:
    for row in rows[y : y + height]:
        row[4 * x : 4 * (x + width)] = colour * width


def _png(rows: list[bytearray]) -> bytes:
    step = -(-len(rows[0]) // (4 * WIDTH_MAX))
    small = [bytearray(memoryview(row).cast("I")[::step]) for row in rows[::step]]
    for row in small:
        del row[3::4]
    head = struct.pack(">IIBBxxx", len(small[0]) // 3, len(small), 8, 2)
    chunks = (b"IHDR" + head, b"IDAT" + zlib.compress(b"".join(b"\0" + row for row in small)), b"IEND")
    framed = (struct.pack(">I", len(each) - 4) + each + struct.pack(">I", zlib.crc32(each)) for each in chunks)
    return b"\x89PNG\r\n\x1a\n" + b"".join(framed)
