"""Writes the subset of TOML that answer files use; the standard library only reads it. Pure."""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping
from typing import Any


def render(sections: Mapping[str, Mapping[str, Any]]) -> str:
    """Keys must be bare words or quoted. Empty values are omitted."""
    lines = []
    for name, table in sections.items():
        arrays = {key: value for key, value in table.items() if _is_array_of_tables(value)}
        lines += ["", f"[{name}]", *_pairs({key: value for key, value in table.items() if key not in arrays})]
        for key, items in arrays.items():
            for item in items:
                lines += ["", f"[[{name}.{key}]]", *_pairs(item)]
    return "\n".join(lines) + "\n"


def _is_array_of_tables(value: object) -> bool:
    return isinstance(value, list | tuple) and any(isinstance(each, dict) for each in value)


def _pairs(table: Mapping[str, Any], prefix: str = "") -> Iterator[str]:
    for key, value in table.items():
        if isinstance(value, dict):
            yield from _pairs(value, f"{prefix}{key}.")
        elif value not in ("", (), []):
            yield f"{prefix}{key} = {_value(value)}"


def _value(value: object) -> str:
    if isinstance(value, dict):
        return f"{{ {', '.join(_pairs(value))} }}"
    if isinstance(value, list | tuple):
        return f"[{', '.join(map(_value, value))}]"
    # TOML has JSON's escapes, but no surrogate pairs, and DEL must be escaped too.
    return json.dumps(value, ensure_ascii=False).replace("\x7f", "\\u007f")
