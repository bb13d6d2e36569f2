"""Opens this node's store, creates it, or quarantines it and starts blank. Safe to run in any thread.

A store starts blank if it is damaged, missing, an older copy, or belongs to another node or cluster. A blank store has
no influence on the choice of the cluster's history.
"""

from __future__ import annotations

import time
import uuid
from dataclasses import replace
from pathlib import Path

from cluster.errors import StoreDamaged, StoreTooNew
from cluster.replica.machine import DurableState, StateMachine
from cluster.store import disk as store
from cluster.store import mark as marks
from cluster.store.base import Disk
from cluster.store.mark import Mark
from cluster.store.start_blank import replace_with_blank, was_interrupted

STANDALONE_NODE_ID = 0


def open_store(path: Path, known: Mark | None = None, *, even_if_full: bool = False) -> tuple[Disk, DurableState]:
    """Open and verify the store. `known` identifies the node if the mark on disk is missing. With
    `even_if_full`, a full disk opens the store read-only.

    Raises StoreTooNew, Unavailable, or StoreDamaged if no cluster has another copy.
    """
    mark = marks.read(path) or known
    if not path.exists():
        if mark is None and not was_interrupted(path):
            store.create(path, str(uuid.uuid4()), STANDALONE_NODE_ID, 1)
        else:
            replace_with_blank(path, "The store's file is missing.", mark, int(time.time()))
    try:
        return _load(path, even_if_full=even_if_full)
    except StoreTooNew:
        raise
    except StoreDamaged as error:
        replace_with_blank(path, error.message, mark, int(time.time()))
        return _load(path)


def open_blank(path: Path, reason: str, known: Mark) -> tuple[Disk, DurableState]:
    """Quarantine the store even if it verifies, and open a blank one. Raises like `open_store`."""
    replace_with_blank(path, reason, marks.read(path) or known, int(time.time()))
    return _load(path)


def _load(path: Path, *, even_if_full: bool = False) -> tuple[Disk, DurableState]:
    disk = store.open_disk(path, even_if_full=even_if_full)
    try:
        durable = disk.load()
    except BaseException:
        disk.close()
        raise
    is_standalone = durable.node_id == STANDALONE_NODE_ID and not durable.blank
    return disk, _with_log_applied(durable) if disk.is_read_only and is_standalone else durable


def _with_log_applied(durable: DurableState) -> DurableState:
    """A standalone node's whole log is committed, but its replica applies it only once it can write."""
    machine = StateMachine(durable, lambda _text: {})
    machine.commit({durable.node_id: machine.log.last.index}, [])
    return replace(durable, snapshot=machine.snapshot(), suffix=tuple(machine.log.suffix))
