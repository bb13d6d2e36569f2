"""A node's name as it is now, where it is not the one the node was started with: it was renamed.

What the tree says of the node's id is its name; a machine that sees another than its own there keeps it on its disk and
begins anew, with its tasks under the new name. Figures of a renamed node go with it, on every node. Who renames is
`cluster/membership/rename/workflow.py`.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

import msgspec

from cluster import codec
from cluster.errors import Unavailable
from cluster.membership.rename.changes import ROOT, new_name, note_path
from cluster.membership.workflow.journal import replace_durably
from cluster.node.lifecycle import NodeService
from cluster.node.metrics.archive import Archive
from cluster.node.options import Options
from cluster.node.store.local_store import LocalStore
from cluster.node.tasks.log import TaskFiles

LOOK_EVERY_S = 0.2

log = logging.getLogger(__name__)


class Kept(msgspec.Struct, frozen=True):
    """`given` is the name the node is started with; started with another, that one counts."""

    given: str
    name: str


def lasting(options: Options) -> Options:
    """The options with the name the node has now. Raises Unavailable."""
    kept = _read(_path(options))
    return replace(options, name=kept.name) if kept is not None and kept.given == options.name else options


class Renaming(NodeService):
    """`changed` once this node has another name and has to start again, which `end` asks for. `given` is the name that
    it was started with; `busy` says whether a workflow runs."""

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

    def pending(self) -> str:
        """The new name, as long as this node has not taken it; else ""."""
        local_store = self._local_store
        document = local_store.document() if local_store.is_open else None
        if document is None:
            return ""
        own_id, own = local_store.replica.node_id, self._options.name
        listed = next((node.name for node in document.nodes() if node.node_id == own_id), own)
        return new_name({note_path(listed): local_store.tree.read(note_path(listed)) or b""}, listed, own)

    async def watch(self) -> None:
        """Until this node has another name. Its own workflow is seen to its end first."""
        while True:
            self._carry_figures()
            if (name := self.pending()) and not self._busy():
                log.warning("This node is called %s now; it begins anew with that name.", name)
                TaskFiles(self._options.state_dir / "tasks").retitle(self._options.name, name)
                replace_durably(_path(self._options), codec.to_json(Kept(self._given, name)))
                self.changed = True
                self._end()
                return
            await asyncio.sleep(LOOK_EVERY_S)

    def _carry_figures(self) -> None:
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


def _read(path: Path) -> Kept | None:
    try:
        return msgspec.json.decode(path.read_bytes(), type=Kept)
    except FileNotFoundError:
        return None
    except (OSError, msgspec.DecodeError) as error:
        raise Unavailable(f"The record of this node's name, {path}, cannot be read.") from error
