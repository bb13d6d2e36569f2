"""Hides the secret values in a file.

The patterns accept more than the parsers do, because a line that is commented out or mistyped still holds the secret.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass

from cluster.formats.text import read_text

MASK = "**********"
_CHUNK_CHARS = 4096
_LINE_END = re.compile(r"[\n\0]")  # an editor's swap file separates lines with NUL
# `\s` without the newline. A possessive character class is many times faster than an alternation.
_BLANK = r"\t\v-\r\x1c-\x20\x85\xa0\u1680\u2000-\u200a\u2028\u2029\u202f\u205f\u3000"
_START = rf"(?<![^\n\0])[#{_BLANK}]*+"
_SEPARATOR = rf"[:={_BLANK}]++(?!\n)"


@dataclass(frozen=True, slots=True)
class Pattern:
    """The groups of `line` are the text before the secret, and the secret. `key` is a quick test on lowercase text."""

    key: re.Pattern[str]
    line: re.Pattern[str]


@dataclass(frozen=True, slots=True)
class Secrets:
    patterns: tuple[Pattern, ...]
    privilege: str = ""  # on `/`; without one, only root@pam sees the secrets

    def masked(self, data: bytes) -> bytes:
        if not self.patterns:
            return data
        original = read_text(data, "cp1252").text
        text = "".join(map(self._masked_chunk, chunks(original)))
        return data if text == original else text.encode("utf-8", "replace")

    def values(self, data: bytes) -> set[str]:
        return set(self._found(data))

    def differ(self, one: bytes, other: bytes) -> bool:
        return one != other and self.values(one) != self.values(other)

    def count_masks(self, data: bytes) -> int:
        return sum(each == MASK for each in self._found(data))

    def _found(self, data: bytes) -> Iterator[str]:
        return (
            found[2].strip()
            for chunk in chunks(read_text(data, "cp1252").text)
            for pattern in self._candidates(chunk)
            for found in pattern.finditer(chunk)
        )

    def _masked_chunk(self, chunk: str) -> str:
        for pattern in self._candidates(chunk):
            chunk = pattern.sub(rf"\g<1>{MASK}", chunk)
        return chunk

    def _candidates(self, chunk: str) -> list[re.Pattern[str]]:
        lowercase = chunk.casefold()
        return [each.line for each in self.patterns if each.key.search(lowercase)]


def chunks(text: str) -> Iterator[str]:
    """Short runs of whole lines. A regular expression holds the GIL, so even in a thread it stalls the event loop."""
    start = 0
    while found := _LINE_END.search(text, start + _CHUNK_CHARS):
        yield text[start : found.end()]
        start = found.end()
    yield text[start:]


def _pattern(key: str, between: str, secret: str) -> Pattern:
    line = re.compile(f"({_START}{key}{between})({secret})", re.IGNORECASE | re.MULTILINE)
    return Pattern(re.compile(key), line)


def value(key: str) -> Pattern:
    return _pattern(key, _SEPARATOR, r"[^\n\0]+")


def option(key: str, name: str) -> Pattern:
    """One option of a property string."""
    return _pattern(key, rf"{_SEPARATOR}[^\n\0]*?\b{name}[ \t]*=", r"[^,\n\0]+")


def url_path(key: str) -> Pattern:
    """Everything after the host, or the whole value if it does not start like a plain URL."""
    origin = r"\w+://[^/?#@\s\0]+(?:[/?#]|$)"
    return _pattern(key, rf"{_SEPARATOR}(?:{origin}|(?!{origin}))", r"[^\n\0]+")


def url_password(key: str) -> Pattern:
    return _pattern(key, rf"{_SEPARATOR}(?:[\w:]+://|(?![\w:]+://))[^:/\n\0]*:", r"[^\n\0]+(?=@)")


# The `keys` field of a user. `x` and `x!type` only mean that the keys are in priv/tfa.cfg.
TOTP_KEYS = _pattern("user", r"[^\S\n]*:(?:[^:\n\0]*:){7}", r"(?!x(?:[!:]|$))[^:\n\0]+")
