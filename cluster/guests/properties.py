"""Values that are lists of properties themselves: `local:100/vm-100-disk-0.qcow2,discard=on,size=32G`."""

from __future__ import annotations

import re
from collections.abc import Iterable

from cluster.formats.bounds import SIZE_MAX

Properties = dict[str, str]

_NAME = re.compile(r"[\w-]+")
_SIZE = re.compile(r"([0-9]+)(?:\.([0-9]+))?\s*([KMGT])?i?B?", re.IGNORECASE)
_SIZE_LENGTH_MAX = 100  # `int` refuses thousands of digits
_UNITS = {"": 1, "K": 1 << 10, "M": 1 << 20, "G": 1 << 30, "T": 1 << 40}


def distinct_options(text: str) -> Iterable[str]:
    """The parts between commas. Repeating one changes nothing, so each is returned once."""
    return dict.fromkeys(text.split(","))


def split_option(part: str, default: str = "") -> tuple[str, str]:
    """The lower-case name and the value of one option. `default` is the name of an option that is given without one.

    A volume or a path may contain `=`, so only a plain word counts as a name. `volume` is an alias of `file`.
    """
    name, has_name, value = part.partition("=")
    name = name.strip().lower()
    if not (has_name and _NAME.fullmatch(name)):
        return default, part.strip()
    return default if (name, default) == ("volume", "file") else name, value.strip()


def parse_properties(text: str, default: str = "") -> Properties:
    """Empty options are skipped. If an option is repeated, the first one counts."""
    found: Properties = {}
    for part in distinct_options(text):
        name, value = split_option(part, default)
        if name and value:
            found.setdefault(name, value)
    return found


def render_properties(values: Properties, default: str = "") -> str:
    """The default first and without its name, the others by name."""
    first = [values[default]] if default in values else []
    return ",".join([*first, *(f"{key}={values[key]}" for key in sorted(values) if key != default)])


def size_bytes(text: str) -> int | None:
    """`32G`, `4.5 GiB`, `34359738368`; None if it is not a size, or exceeds `SIZE_MAX`."""
    match = _SIZE.fullmatch(text.strip())
    if match is None or len(match[0]) > _SIZE_LENGTH_MAX:
        return None
    unit = _UNITS[(match[3] or "").upper()]
    fraction = int(match[2]) * unit // 10 ** len(match[2]) if match[2] else 0
    size = int(match[1]) * unit + fraction
    return size if size <= SIZE_MAX else None


def is_size(text: str) -> bool:
    return _SIZE.fullmatch(text.strip()) is not None


def size_text(size: int) -> str:
    """In the largest unit that fits exactly."""
    for letter in ("T", "G", "M", "K"):
        if size and size % _UNITS[letter] == 0:
            return f"{size // _UNITS[letter]}{letter}"
    return str(size)


def is_true(value: str | None, default: bool = False) -> bool:
    return default if value is None else value.lower() in ("1", "on", "yes", "true")
