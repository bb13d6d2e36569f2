"""Lists in `alerts.cfg`, and the `name=NAME,value=BASE64` pairs of a webhook's headers and secrets. Pure.

A list is one line of JSON, because 0.4.0 drops repeated keys when it rewrites the file.
"""

from __future__ import annotations

import base64
import json
from collections.abc import Iterable

import msgspec

from cluster.formats.sections import Section


def packed(items: Iterable[str]) -> str:
    return json.dumps(list(items))


def unpacked(value: str) -> list[str]:
    """Any other text is one item, as in a hand-edited file."""
    try:
        return msgspec.json.decode(value, type=list[str])
    except msgspec.DecodeError:
        return [value] if value else []


def items(section: Section, key: str) -> list[str]:
    return unpacked(section.properties.get(key, ""))


def encoded(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


def decoded(text: str) -> str:
    """Raises ValueError."""
    return base64.b64decode(text + "=" * (-len(text) % 4), validate=True).decode()


def pair(text: str) -> tuple[str, str | None]:
    """The name and the decoded value, if there is one. Raises ValueError."""
    given = [each.strip().partition("=") for each in text.split(",")]
    parts = {key: value.strip('"') for key, _, value in given}
    if len(parts) < len(given) or not {"name"} <= parts.keys() <= {"name", "value"}:
        raise ValueError("not a name and a value")
    return parts["name"], decoded(parts["value"]) if "value" in parts else None
