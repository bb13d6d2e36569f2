"""A guest's current and pending settings side by side, for the API and `qm pending`. Pure."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Mapping


def pending_deletions(pending: Mapping[str, str]) -> list[str]:
    """The keys that the next start deletes."""
    return re.findall(r"[^,;\s!]+", pending.get("delete", ""))


def forced_deletions(pending: Mapping[str, str]) -> list[str]:
    """Those written as `!key`. Their volumes are deleted too, instead of becoming unused disks."""
    return re.findall(r"!([^,;\s!]+)", pending.get("delete", ""))


def set_deletions(pending: dict[str, str], keys: Iterable[str], force: Collection[str] = ()) -> None:
    """A deletion that is forced stays forced."""
    forced = {*forced_deletions(pending), *force}
    if text := ",".join(f"!{key}" if key in forced else key for key in keys):
        pending["delete"] = text
    else:
        pending.pop("delete", None)


def force_deletions(pending: dict[str, str], keys: Collection[str]) -> None:
    """Of those keys whose deletion is pending."""
    set_deletions(pending, pending_deletions(pending), keys)


def pending_keys(pending: Mapping[str, str]) -> frozenset[str]:
    """The keys that the next start sets or deletes."""
    return frozenset({*pending, *pending_deletions(pending)} - {"delete"})


def with_pending(values: Mapping[str, str], pending: Mapping[str, str]) -> dict[str, str]:
    """The settings after the next start."""
    deleted = pending_deletions(pending)
    kept = {key: value for key, value in values.items() if key not in deleted}
    return kept | {key: value for key, value in pending.items() if key != "delete"}


def pending_rows(values: dict[str, str], pending: dict[str, str]) -> list[dict[str, str | int]]:
    deleted, forced, rows = pending_deletions(pending), forced_deletions(pending), []
    for key in sorted({*values, *pending} - {"delete"}):
        row: dict[str, str | int] = {"key": key}
        row |= {name: section[key] for name, section in (("value", values), ("pending", pending)) if key in section}
        rows.append(row | {"delete": 2 if key in forced else 1} if key in deleted else row)
    return rows
