"""Hides the secret values in a file.

The patterns accept more than the parsers do, because a line that is commented out or mistyped still holds the secret.
"""

from __future__ import annotations

import re
from dataclasses import dataclass

from cluster.formats.text import read_text

MASK = "**********"
_START = r"(?:^|(?<=\0))(?:#|[^\S\n])*"  # an editor's swap file separates lines with NUL
_SEPARATOR = r"(?:[:=]|[^\S\n])+(?![:=\s])"


@dataclass(frozen=True, slots=True)
class Secrets:
    """Each pattern's first group is the text before the secret, and its second group is the secret."""

    patterns: tuple[re.Pattern[str], ...]
    privilege: str = ""  # on `/`; without one, only root@pam sees the secrets

    def masked(self, data: bytes) -> bytes:
        if not self.patterns:
            return data
        text = original = read_text(data, "cp1252").text
        for pattern in self.patterns:
            text = pattern.sub(rf"\g<1>{MASK}", text)
        return data if text == original else text.encode("utf-8", "replace")

    def count_masks(self, data: bytes) -> int:
        text = read_text(data, "cp1252").text
        return sum(found[2].strip() == MASK for pattern in self.patterns for found in pattern.finditer(text))


def _pattern(before: str, secret: str) -> re.Pattern[str]:
    return re.compile(f"({_START}{before})({secret})", re.IGNORECASE | re.MULTILINE)


def value(key: str) -> re.Pattern[str]:
    return _pattern(key + _SEPARATOR, r"[^\n\0]+")


def option(key: str, name: str) -> re.Pattern[str]:
    """One option of a property string."""
    return _pattern(rf"{key}{_SEPARATOR}[^\n\0]*?\b{name}[ \t]*=", r"[^,\n\0]+")


def url_path(key: str) -> re.Pattern[str]:
    """Everything after the host, or the whole value if it does not start like a plain URL."""
    origin = r"\w+://[^/?#@\s\0]+(?:[/?#]|$)"
    return _pattern(rf"{key}{_SEPARATOR}(?:{origin}|(?!{origin}))", r"[^\n\0]+")


def url_password(key: str) -> re.Pattern[str]:
    return _pattern(rf"{key}{_SEPARATOR}(?:[\w:]+://|(?![\w:]+://))[^:/\n\0]*:", r"[^\n\0]+(?=@)")


# The `keys` field of a user. `x` and `x!type` only mean that the keys are in priv/tfa.cfg.
TOTP_KEYS = _pattern(r"user[^\S\n]*:(?:[^:\n\0]*:){7}", r"(?!x(?:[!:]|$))[^:\n\0]+")
