"""What a simulated guest shows and answers: a login, and a shell that knows `echo`, as text and on a screen.

The screen speaks RFB 3.8 (RFC 6143) without a password, as QEMU does on its socket, and draws in rectangles.
"""

from __future__ import annotations

import asyncio
import struct
from collections.abc import Callable

GREETING = "\r\nlogin: "
PROMPT = "$ "
WIDTH, HEIGHT, DOT = 640, 400, 4
COLUMNS, LINES = WIDTH // (4 * DOT), HEIGHT // (6 * DOT)
INK, PAPER = (0xD0, 0xD8, 0xE0), (0x10, 0x18, 0x20)
NAME = b"simulated guest"
RRE = 2
WAITING_MAX = 1024
BACKSPACE, RETURN = 0xFF08, 0xFF0D
LENGTHS = {0: 20, 3: 10, 4: 8, 5: 6}  # of a client's messages that are always as long
# Each letter in five rows of three dots; a row is the octal digit that its dots make.
_LETTERS = (
    "A25755 B65656 C34443 D65556 E74647 F74644 G34553 H55755 I72227 J11152 K55655 L44447 M57755 N65555 O25552 P65644 "
    "Q25563 R65655 S34216 T72222 U55557 V55552 W55775 X55255 Y55222 Z71247 075557 126227 261247 361216 455711 574616 "
    "634757 771122 875757 975716 :02020 -00700 .00002 _00007 /11244 $36736 ,00024 '22000 !22202"
)
FONT = {each[0]: each[1:] for each in _LETTERS.split(" ")}


class _Shell:
    """What is typed → what appears."""

    def __init__(self) -> None:
        self._line, self._is_in = "", False

    def type(self, text: str) -> str:
        return "".join(map(self._key, text))

    def _key(self, key: str) -> str:
        if key in "\r\n":
            said, self._line = self._answer(self._line.strip()), ""
            return f"\r\n{said}{PROMPT}"
        if key in "\x08\x7f":
            had, self._line = bool(self._line), self._line[:-1]
            return "\x08 \x08" if had else ""
        self._line += key if key.isprintable() else ""
        return key if key.isprintable() else ""

    def _answer(self, line: str) -> str:
        if not self._is_in:
            self._is_in = True
            return ""
        command, _, rest = line.partition(" ")
        if command == "echo":
            return f"{rest}\r\n"
        return f"{command}: not available in a simulated guest\r\n" if command else ""


class _Queue:
    """A line's reading half."""

    def __init__(self) -> None:
        self._said: asyncio.Queue[bytes] = asyncio.Queue()
        self._closed = False

    def say(self, data: bytes) -> None:
        if self._said.qsize() >= WAITING_MAX:
            self.close()  # its client does not read
        elif data and not self._closed:
            self._said.put_nowait(data)

    async def read(self) -> bytes:
        return await self._said.get()

    def close(self) -> None:
        if not self._closed:
            self._closed = True
            self._said.put_nowait(b"")


class SimulatedSerial(_Queue):
    def __init__(self) -> None:
        super().__init__()
        self._shell = _Shell()
        self.say(GREETING.encode())

    async def write(self, data: bytes) -> None:
        self.say(self._shell.type(data.decode("utf-8", "replace")).encode())


class SimulatedScreen(_Queue):
    def __init__(self) -> None:
        super().__init__()
        self._shell, self._text = _Shell(), GREETING.replace("\r", "")
        self._received = bytearray()
        self._next: Callable[[], bool] = self._version
        self._pixel = struct.Struct("<I")
        self._shifts = (16, 8, 0)
        self._changed, self._wanted = True, False
        self.say(b"RFB 003.008\n")

    async def write(self, data: bytes) -> None:
        self._received += data
        while self._next():
            pass
        if self._wanted and self._changed:
            self._wanted = self._changed = False
            self.say(self._update())

    # --- what a client says, in its order ---------------------------------------------------------------------------

    def _take(self, size: int) -> bytes:
        """That many bytes, or none as long as they are not all here."""
        if len(self._received) < size:
            return b""
        taken = bytes(self._received[:size])
        del self._received[:size]
        return taken

    def _version(self) -> bool:
        return self._then(12, b"\x01\x01", self._security)

    def _security(self) -> bool:
        return self._then(1, bytes(4), self._begin)

    def _begin(self) -> bool:
        pixels = struct.pack(">BBBBHHHBBBxxx", 32, 24, 0, 1, 255, 255, 255, *self._shifts)
        size = struct.pack(">HH", WIDTH, HEIGHT)
        return self._then(1, size + pixels + struct.pack(">I", len(NAME)) + NAME, self._message)

    def _then(self, size: int, answer: bytes, following: Callable[[], bool]) -> bool:
        if not self._take(size):
            return False
        self.say(answer)
        self._next = following
        return True

    def _message(self) -> bool:
        if not self._received:
            return False
        kind, size = self._received[0], LENGTHS.get(self._received[0], 0)
        if kind == 2 and len(self._received) >= 4:
            size = 4 + 4 * int.from_bytes(self._received[2:4], "big")
        elif kind == 6 and len(self._received) >= 8:
            size = 8 + abs(int.from_bytes(self._received[4:8], "big", signed=True))
        elif not size:
            if kind not in (2, 6):
                self.close()  # nobody can tell where the next message begins
            return False
        said = self._take(size)
        if said:
            self._hear(kind, said)
        return bool(said)

    def _hear(self, kind: int, said: bytes) -> None:
        if kind == 0:
            self._pixel = struct.Struct(">I" if said[6] else "<I")
            self._shifts = (said[14], said[15], said[16])
        elif kind == 3:
            self._wanted = True
            self._changed |= not said[1]
        elif kind == 4 and said[1]:
            key = int.from_bytes(said[4:8], "big")
            typed = {BACKSPACE: "\x08", RETURN: "\r"}.get(key, chr(key) if key < 0x100 else "")
            self._show(self._shell.type(typed))

    # --- what it sees -------------------------------------------------------------------------------------------------

    def _show(self, text: str) -> None:
        for part in text.replace("\r", ""):
            self._text = self._text[:-1] if part == "\x08" else self._text + part
        self._text = "\n".join(self._text.split("\n")[-LINES:])
        self._changed = True

    def _update(self) -> bytes:
        ink, paper = (self._pixel.pack(sum(c << s for c, s in zip(each, self._shifts, strict=True)))
                      for each in (INK, PAPER))  # fmt: skip
        dots = [ink + struct.pack(">HHHH", x, y, DOT, DOT) for x, y in self._dots()]
        head = struct.pack(">BxHHHHHi", 0, 1, 0, 0, WIDTH, HEIGHT, RRE)
        return head + struct.pack(">I", len(dots)) + paper + b"".join(dots)

    def _dots(self) -> list[tuple[int, int]]:
        return [
            ((column * 4 + bit) * DOT, (line * 6 + row) * DOT)
            for line, text in enumerate(f"{self._text}_".split("\n")[-LINES:])
            for column, letter in enumerate(text[:COLUMNS])
            for row, digit in enumerate(FONT.get(letter.upper(), "00000"))
            for bit in range(3)
            if int(digit) & (4 >> bit)
        ]
