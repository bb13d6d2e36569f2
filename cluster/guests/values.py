"""Read single values of a stored VM config. Pure.

New values are validated when they are set, but a stored config may hold anything. A VM whose optional setting is
invalid starts without it, with a warning.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping

from cluster.errors import InvalidInput

Warn = Callable[[str], None]

NUMBER = r"[0-9]{1,9}"


def optional(values: Mapping[str, str], name: str, pattern: str, warn: Warn, key: str = "") -> str:
    """The value if it matches `pattern`, else an empty string. `key` is the setting that `values` are options of."""
    value = values.get(name, "")
    if not value or re.fullmatch(pattern, value):
        return value
    warn(f"{key}: {name}={value} is invalid and is ignored." if key else f"{name}: {value} is invalid and is ignored.")
    return ""


def whole(key: str, text: str) -> int:
    """A number that the VM cannot start without. Raises InvalidInput."""
    if not re.fullmatch(NUMBER, text):
        raise InvalidInput(f"{key} is not a whole number.", fields={key: "must be a whole number"})
    return int(text)
