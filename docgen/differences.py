"""The intended differences from Proxmox VE, which `script/compare` accepts."""

from __future__ import annotations

import tomllib
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from docgen.tables import table


def intended() -> list[dict[str, Any]]:
    return list(tomllib.loads(Path(__file__).with_suffix(".toml").read_text())["difference"])


def lines() -> Iterator[str]:
    topics: dict[str, list[tuple[str, str]]] = {}
    for entry in intended():
        topics.setdefault(entry["topic"], []).append((entry["text"], entry["reason"]))
    for topic, rows in topics.items():
        yield f"\n## {topic}"
        yield from table(("In Quire", "Reason"), rows)
