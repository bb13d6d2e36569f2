"""The bounds that all parsers of user input share, so that no value overflows or takes long to check. Pure."""

from __future__ import annotations

DIGITS_MAX = 18  # fits the 64-bit integers of MessagePack, SQLite and libvirt
NUMBER_MAX = 10**DIGITS_MAX - 1
SIZE_MAX = 1 << 50  # bytes of a disk or of memory; the sum of thousands still fits 64 bits
MIB_MAX = 999_999_999  # of a setting in MiB; just below SIZE_MAX
ERRORS_MAX = 10  # validation stops after this many invalid parameters


def is_whole(text: str) -> bool:
    """Unlike `str.isdecimal`, guarantees that `int(text)` succeeds and that the result can be stored and sent."""
    return len(text) <= DIGITS_MAX and text.isascii() and text.isdecimal()
