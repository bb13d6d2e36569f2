"""A guest's current and pending settings side by side, for the API and `qm pending`. Pure."""

from __future__ import annotations

import re


def pending_rows(values: dict[str, str], pending: dict[str, str]) -> list[dict[str, str | int]]:
    deleted, rows = re.split(r"[,; ]+", pending.get("delete", "")), []
    for key in sorted({*values, *pending} - {"delete"}):
        row: dict[str, str | int] = {"key": key}
        row |= {name: section[key] for name, section in (("value", values), ("pending", pending)) if key in section}
        rows.append(row | {"delete": 1} if key in deleted else row)
    return rows
