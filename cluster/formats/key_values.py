"""The grammar of files of `key: value` lines (`datacenter.cfg`), and of values that are property strings themselves.

Pure; a line that does not fit is passed over, and keys are lower-case however they were typed. What the keys mean is
each file's own. A file is written again after a change of one key, so a letter of a legacy code page is read as what it
most likely is: as a replacement character it would be lost for good.
"""

from __future__ import annotations

import re
from dataclasses import dataclass
from urllib.parse import unquote

from cluster.formats.text import read_text

_KEY = re.compile(r"[a-z][\w.-]*")
_COMMENT = re.compile(r"(?<!\s)\s+#")


@dataclass(frozen=True, slots=True)
class KeyValues:
    """`description` is the text of the comment lines above the first key."""

    values: dict[str, str]
    description: str


def read_key_values(data: bytes) -> KeyValues:
    values: dict[str, str] = {}
    comment: list[str] = []
    for line in lines_of(data):
        if line.startswith("#"):
            comment.append(unquote(line.removeprefix("#")))
        elif (pair := read_pair(line)) is not None:
            values[pair[0]] = pair[1]
    return KeyValues(values, "".join(f"{line}\n" for line in comment))


def lines_of(data: bytes) -> list[str]:
    """Without the blanks around them."""
    return [line.strip() for line in read_text(data, code_page="cp1252").lines]


def read_pair(line: str) -> tuple[str, str] | None:
    """None for a line that is no key with a value."""
    key, is_pair, value = line.partition(":")
    key = key.strip().lower()
    return (key, value.strip()) if is_pair and _KEY.fullmatch(key) else None


def write_key_values(parsed: KeyValues) -> str:
    """Sorted by key, below the comment."""
    comment = "".join(f"#{_escaped(line)}\n" for line in parsed.description.splitlines())
    lines = "".join(f"{key}: {value}\n" for key, value in sorted(parsed.values.items()))
    return comment + ("\n" if comment and lines else "") + lines


def read_property_string(text: str, default_key: str = "") -> dict[str, str]:
    """`[default_key=]value,key=value,…`. Raises ValueError for a part without a key, a key twice, or no part at all."""
    found: dict[str, str] = {}
    for part in filter(str.strip, text.split(",")):
        key, has_key, value = part.partition("=")
        key, value = (key.strip().lower(), value) if has_key else (default_key, part)
        if not key or key in found:
            raise ValueError
        found[key] = value.strip()
    if not found:
        raise ValueError
    return found


def before_comment(value: str) -> str:
    """What stands before a comment that somebody wrote behind a value: a `#` after a blank begins one."""
    return _COMMENT.split(value, maxsplit=1)[0]


def _escaped(line: str) -> str:
    return "".join(char if char.isprintable() and char != "%" else _percent(char) for char in line)


def _percent(char: str) -> str:
    return "".join(f"%{byte:02X}" for byte in char.encode("utf-8", "replace"))
