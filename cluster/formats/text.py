"""Bytes of a file as people save it → text: a byte-order mark, UTF-16, a legacy code page, other line ends.

Pure, and used by every reader of a configuration file. A byte that is no text costs its own character and nothing else.
"""

from __future__ import annotations

import codecs
import re
from dataclasses import dataclass

from cluster.message import Message

_MARKS = ((codecs.BOM_UTF8, "utf-8"), (codecs.BOM_UTF16_LE, "utf-16-le"), (codecs.BOM_UTF16_BE, "utf-16-be"))
_MARK_WITHIN = re.compile("^\N{ZERO WIDTH NO-BREAK SPACE}+", re.MULTILINE)  # of files that were joined
_STRAY_BYTES = re.compile("[\udc80-\udcff]+")
_ZEROS_LOOKED_AT = 64  # bytes
_LONE_RETURN = re.compile(r"\r(?!\n)")


@dataclass(frozen=True, slots=True)
class Text:
    """Lines end in "\\n". `damaged`: the numbers of the lines in which a byte was replaced by U+FFFD. `oddity`: what a
    program stumbles over that takes every file for plain UTF-8, in words; empty where there is nothing."""

    text: str
    damaged: tuple[int, ...] = ()
    oddity: str = ""

    @property
    def lines(self) -> list[str]:
        """Only what ends a line in a file does so here: not the other breaks that str.splitlines() knows."""
        return self.text.removesuffix("\n").split("\n") if self.text else []


def read_text(data: bytes, code_page: str = "") -> Text:
    """Never fails. With `code_page` a byte that is not UTF-8 is a letter of that one, where it has one."""
    if data.isascii() and b"\r" not in data and b"\0" not in data:  # nearly every file, and many times faster
        return Text(data.decode())
    encoding = _encoding(data)
    mark = next((mark for mark, name in _MARKS if name == encoding and data.startswith(mark)), b"")
    body = data[len(mark) :]
    decoded = _mended(body, code_page) if code_page and encoding == "utf-8" else body.decode(encoding, "replace")
    lines = re.sub(r"\r\n?", "\n", decoded)
    text = _MARK_WITHIN.sub("", lines)
    oddity = _oddity(encoding, decoded, marked=bool(mark) or text != lines)
    if "\N{REPLACEMENT CHARACTER}" not in text:
        return Text(text, (), oddity)
    damaged = [number for number, line in enumerate(text.split("\n"), 1) if "\N{REPLACEMENT CHARACTER}" in line]
    return Text(text, tuple(damaged), oddity)


def _oddity(encoding: str, decoded: str, *, marked: bool) -> str:
    if encoding != "utf-8":
        return Message("characters in UTF-16")
    if marked:
        return Message("a byte-order mark")
    return Message("non-Unix line endings") if _LONE_RETURN.search(decoded) else ""


def _mended(body: bytes, code_page: str) -> str:
    """UTF-8, and each byte that is none by itself: a file may have been written by two editors."""
    kept = body.decode(errors="surrogateescape")
    return _STRAY_BYTES.sub(lambda found: found[0].encode(errors="surrogateescape").decode(code_page, "replace"), kept)


def _encoding(data: bytes) -> str:
    """UTF-16 without a mark is known by its zeros: every second byte of what is mostly ASCII."""
    for mark, name in _MARKS:
        if data.startswith(mark):
            return name
    start = data[:_ZEROS_LOOKED_AT]
    if len(start) >= 4 and 0 in start:
        if not any(start[0::2]):
            return "utf-16-be"
        if not any(start[1::2]):
            return "utf-16-le"
    return "utf-8"
