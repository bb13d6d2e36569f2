"""Applies a rename of this node: saves the new name, renames its tasks and restarts the daemon.

Every node also renames the metrics of a renamed node."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

import msgspec

from cluster import codec
from cluster.errors import QuireError, Unavailable
from cluster.membership.references import own_paths
from cluster.membership.rename.changes import ROOT, is_leftover, new_name, note_path
from cluster.membership.tree_change import TreeChange
from cluster.membership.workflow.journal import read_record, replace_durably
from cluster.node.lifecycle import NodeService
from cluster.node.metrics.archive import Archive
from cluster.node.options import Options
from cluster.node.store.local_store import LocalStore
from cluster.node.store.operations import operations_for
from cluster.node.tasks.log import TaskFiles
from cluster.replica.machine import CONFIGURATION
from cluster.replication.records import unchanged

POLL_S = 0.2

log = logging.getLogger(__name__)


class SavedName(msgspec.Struct, frozen=True):
    """Applies only while the daemon is started with the name `given`."""

    given: str
    name: str
    former: str = ""


def lasting(options: Options) -> Options:
    """The options with the node's current name. Raises Unavailable."""
    saved = _read(_unsaved_path(options)) or _read(_path(options))
    return replace(options, name=saved.name) if saved is not None and saved.given == options.name else options


class Renaming(NodeService):
    """Sets `changed` and calls `end` when the daemon has to restart. `busy` is true while a workflow runs."""

    def __init__(
        self,
        options: Options,
        given: str,
        local_store: LocalStore,
        archive: Archive,
        busy: Callable[[], bool],
        end: Callable[[], None],
    ) -> None:
        self._options, self._given, self._local_store, self._archive = options, given, local_store, archive
        self._busy, self._end = busy, end
        self.changed = False
        self._problem = ""

    def pending(self) -> str:
        """The new name if it has not been applied yet, or ""."""
        local_store = self._local_store
        document = local_store.document() if local_store.is_open else None
        if document is None:
            return ""
        own_id, own = local_store.replica.node_id, self._options.name
        listed = next((node.name for node in document.nodes() if node.node_id == own_id), own)
        return new_name({note_path(listed): local_store.tree.read(note_path(listed)) or b""}, listed, own)

    async def watch(self) -> None:
        is_tidy = False
        while True:
            if not is_tidy and self._local_store.is_open and self._local_store.replica.writable:
                await self._delete_leftovers()
                is_tidy = True
            self._rename_metrics()
            try:
                self._apply_name()
            except Unavailable as error:
                if error.message != self._problem:
                    log.warning("This node's new name is not on the disk yet: %s", error.message)
                self._problem = error.message
            if self.changed:
                self._end()
                return
            await asyncio.sleep(POLL_S)

    def _apply_name(self) -> None:
        """The name is kept in RAM first, so that the daemon can restart with it while the disk is full."""
        unsaved = _unsaved_path(self._options)
        if (name := self.pending()) and not self._busy():
            unsaved.parent.mkdir(exist_ok=True)
            replace_durably(unsaved, codec.to_json(SavedName(self._given, name, self._options.name)))
            log.warning("This node was renamed to %s; restarting.", name)
            self.changed = True
        if saved := _read(unsaved):
            TaskFiles(self._options.state_dir / "tasks").retitle(saved.former, saved.name)
            replace_durably(_path(self._options), codec.to_json(saved))
            unsaved.unlink()

    async def _delete_leftovers(self) -> None:
        """Deletes the status files that this node wrote between its rename and its restart."""
        tree, document = self._local_store.tree, self._local_store.document()
        former = (tree.read(note_path(self._options.name)) or b"").decode().strip()
        if not former or document is None or document.node(former) or not tree.find(folder := f"nodes/{former}"):
            return
        paths = own_paths((tree.path_of(each.inode) for each in tree.walk() if not each.is_dir), former)
        if all(map(is_leftover, paths)):
            operations = [unchanged(tree, CONFIGURATION), *operations_for(TreeChange(removed=(*paths, folder)), tree)]
            try:
                await self._local_store.driver.propose(operations, user="root@pam", door="node")
            except QuireError as error:
                log.warning("Cannot delete %s until the next start: %s", folder, error.message)

    def _rename_metrics(self) -> None:
        local_store = self._local_store
        tree = local_store.tree if local_store.is_open else None
        document = local_store.document() if tree is not None else None
        if tree is None or document is None or (folder := tree.find(ROOT)) is None:
            return
        for name in tree.children.get(folder.inode, ()):
            former = (tree.read(note_path(name)) or b"").decode().strip()
            if former and document.node(former) is None:
                self._archive.rename(former, name)


def _path(options: Options) -> Path:
    return options.state_dir / "name.json"


def _unsaved_path(options: Options) -> Path:
    return options.runtime_dir / "unsaved-name.json"


def _read(path: Path) -> SavedName | None:
    return read_record(path, SavedName, "this node's name")
