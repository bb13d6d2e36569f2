"""Opens this node's store, creates it, or quarantines it and starts blank. Safe to run in any thread.

A store starts blank if it is damaged, missing, an older copy, or belongs to another node or cluster. A blank store has
no influence on the choice of the cluster's history.
"""

from __future__ import annotations

import time
import uuid
from pathlib import Path

from cluster.errors import StoreDamaged, StoreTooNew
from cluster.replica.machine import DurableState
from cluster.store import disk as store
from cluster.store import mark as marks
from cluster.store.base import Disk
from cluster.store.mark import Mark
from cluster.store.start_blank import replace_with_blank, was_interrupted

STANDALONE_NODE_ID = 0


def open_store(path: Path, known: Mark | None = None) -> tuple[Disk, DurableState]:
    """Open and verify the store. `known` identifies the node if the mark on disk is missing.

    Raises StoreTooNew, Unavailable, or StoreDamaged if no cluster has another copy.
    """
    mark = marks.read(path) or known
    if not path.exists():
        if mark is None and not was_interrupted(path):
            store.create(path, str(uuid.uuid4()), STANDALONE_NODE_ID, 1)
        else:
            replace_with_blank(path, "The store's file is missing.", mark, int(time.time()))
    try:
        return _load(path)
    except StoreTooNew:
        raise
    except StoreDamaged as error:
        replace_with_blank(path, error.message, mark, int(time.time()))
        return _load(path)


def open_blank(path: Path, reason: str, known: Mark) -> tuple[Disk, DurableState]:
    """Quarantine the store even if it verifies, and open a blank one. Raises like `open_store`."""
    replace_with_blank(path, reason, marks.read(path) or known, int(time.time()))
    return _load(path)


def _load(path: Path) -> tuple[Disk, DurableState]:
    disk = store.open_disk(path)
    try:
        return disk, disk.load()
    except BaseException:
        disk.close()
        raise
