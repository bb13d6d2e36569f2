"""The names in a directory of a backup: their text form, their order, the filter and paging.

It also runs in the file restore VM, so it imports only the standard library.
"""

from __future__ import annotations

import heapq
import re
from collections.abc import Iterable

ROWS_MAX = 10_000
Key = tuple[bool, bytes]  # whether it is no directory, and the name: directories come first

# Paths must be valid Unicode. A byte that is not UTF-8 becomes a private use character.
_ESCAPE = 0x10FE00
_NEEDS_ESCAPE = re.compile("[\udc80-\udcff\U0010fe80-\U0010feff]")
_UNESCAPE = {_ESCAPE + byte: 0xDC00 + byte for byte in range(0x80, 0x100)}


def to_text(name: bytes) -> str:
    return _NEEDS_ESCAPE.sub(
        lambda found: "".join(chr(_ESCAPE + byte) for byte in found[0].encode(errors="surrogateescape")),
        name.decode(errors="surrogateescape"),
    )


def to_bytes(text: str) -> bytes:
    return text.translate(_UNESCAPE).encode(errors="surrogateescape")


def key_of(name: str, type_: str) -> Key:
    """`type_` is that of a `FileEntry`."""
    return type_ not in "dv", to_bytes(name)


def select(keys: Iterable[Key], search: str = "", after: str = "", before: str = "", limit: int = 0) -> list[Key]:
    """One page in sorted order, with no more than that page in memory.

    `after` and `before` are names. That of a directory ends with a slash."""
    limit, wanted = limit or ROWS_MAX, search.casefold()
    if wanted:
        keys = (key for key in keys if wanted in to_text(key[1]).casefold())
    if after:
        lowest = _bound(after)
        keys = (key for key in keys if key > lowest)
    if before:
        highest = _bound(before)
        return sorted(heapq.nlargest(limit, (key for key in keys if key < highest)))
    return heapq.nsmallest(limit, keys)


def _bound(name: str) -> Key:
    return not name.endswith("/"), to_bytes(name.removesuffix("/"))
