"""A guest's current and pending settings side by side, for the API and `qm pending`. Pure."""

from __future__ import annotations

import re
from collections.abc import Mapping


def pending_deletions(pending: Mapping[str, str]) -> list[str]:
    """The keys that the next start deletes. Proxmox VE writes a forced deletion as `!key`."""
    return re.findall(r"[^,;\s!]+", pending.get("delete", ""))


def pending_keys(pending: Mapping[str, str]) -> frozenset[str]:
    """The keys that the next start sets or deletes."""
    return frozenset({*pending, *pending_deletions(pending)} - {"delete"})


def with_pending(values: Mapping[str, str], pending: Mapping[str, str]) -> dict[str, str]:
    """The settings after the next start."""
    deleted = pending_deletions(pending)
    kept = {key: value for key, value in values.items() if key not in deleted}
    return kept | {key: value for key, value in pending.items() if key != "delete"}


def pending_rows(values: dict[str, str], pending: dict[str, str]) -> list[dict[str, str | int]]:
    deleted, rows = pending_deletions(pending), []
    for key in sorted({*values, *pending} - {"delete"}):
        row: dict[str, str | int] = {"key": key}
        row |= {name: section[key] for name, section in (("value", values), ("pending", pending)) if key in section}
        rows.append(row | {"delete": 1} if key in deleted else row)
    return rows
