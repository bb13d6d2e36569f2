"""Replaces a damaged store with a blank one, which then synchronizes from the cluster.

The other nodes have all committed data. Only the conflict journal and uncommitted entries are carried over.
"""

from __future__ import annotations

import logging
import os
from contextlib import closing
from pathlib import Path

from cluster.errors import StoreDamaged
from cluster.store import conflicts, quarantine, schema
from cluster.store.base import first_point
from cluster.store.disk import locked, replace_database
from cluster.store.mark import Mark
from cluster.store.salvage import Salvage, salvage
from cluster.store.schema import translate_errors

log = logging.getLogger(__name__)


def replace_with_blank(path: Path, reason: str, mark: Mark | None, now_s: int) -> None:
    """Quarantine the store, if it exists, and create a blank one with the identity in `mark` or the old header.

    Raises StoreDamaged on a standalone node, which has no other copy, and Unavailable. It is safe to retry.
    """
    with locked(path), translate_errors(path):
        staged = _staged_path(path)
        if path.exists():
            saved = salvage(path)
            _create_blank(staged, _require_member(mark or saved.identity, reason, path), saved)
            for evicted in quarantine.set_aside(path, reason, now_s):
                log.warning("Removed to make room in the quarantine: %s (%s)", evicted.name, evicted.reason)
        elif not staged.exists():
            _create_blank(staged, _require_member(mark, reason, path), Salvage())
        replace_database(staged, path)
    log.error("%s It was set aside; this node begins with a blank store, and the others fill it.", reason)


def was_interrupted(path: Path) -> bool:
    """Whether the old store was quarantined but the blank one is not in place yet."""
    return not path.exists() and _staged_path(path).exists()


def _staged_path(path: Path) -> Path:
    return path.with_name(path.name + ".blank")


def _require_member(mark: Mark | None, reason: str, path: Path) -> Mark:
    if mark is None or mark.node_id == 0:
        raise StoreDamaged(
            f"{reason} This node is in no cluster, so no other has a copy. Stop it; then either put a backup of it in"
            f" place of {path}, or move {path}, {path.name}-wal and {path.stem}.mark away to begin with an empty store."
        )
    return mark


def _create_blank(staged: Path, mark: Mark, saved: Salvage) -> None:
    """Create the blank store durably, under a temporary name."""
    temporary = staged.with_name(staged.name + ".new")
    schema.create(temporary)
    before = saved.before if saved.entries else first_point(mark.uuid)
    header = schema.Header(mark.uuid, mark.node_id, True, mark.promised, before, before, 1, 0, 0, {})
    with closing(schema.connect(temporary)) as connection:
        connection.execute("BEGIN IMMEDIATE")
        schema.write_header(connection, header)
        for entry in saved.entries:
            row = (entry.point.index, entry.point.epoch, entry.point.hash, entry.body)
            connection.execute("INSERT INTO log VALUES (?, ?, ?, ?)", row)
        connection.executemany(conflicts.INSERT, saved.conflicts)
        connection.execute("COMMIT")
    os.chmod(temporary, 0o600)
    replace_database(temporary, staged)
