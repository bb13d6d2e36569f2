"""Reads what a restore starts from: the store at an earlier revision, or after a discarded change."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from functools import cache

from cluster.errors import NotFound
from cluster.membership.rename import changes as renames
from cluster.replica.entry import clean
from cluster.replica.operations import Command, Mkdir, Write
from cluster.replica.tree import Tree
from cluster.store.history import History
from cluster.store_files.restore.past import FOLDER, Content, Edit, Past, content_in

_EDITORS = ("mount", "page", "cli")  # Quire's own operations use other entry points


def at_revision(history: History, index: int) -> Past:
    """Valid while `history` is open. Reading from it raises NotHeld for expired content."""

    @cache
    def content(path: str) -> Content:
        state = history.at(path, index)
        return FOLDER if state.kind == "dir" else state.data

    def versions(path: str) -> Iterator[bytes]:
        for change in changes:
            if any(each == path for each, _ in change.paths):
                with contextlib.suppress(NotFound):  # expired
                    yield history.at(path, change.point.index).data or b""

    changes = list(history.changes_since(index))
    edits, renamed = [], []
    for change in changes:
        edits.append(Edit(change.paths, by_hand=change.door in _EDITORS))
        for path, _ in change.paths:
            folder, _, name = path.rpartition("/")
            if folder == renames.ROOT and (former := history.at(path, change.point.index).data):
                renamed.append((former.decode(errors="replace").strip(), name))
    changed = frozenset(path for each in edits for path, _ in each.paths)
    return Past(content, changed, tuple(edits), tuple(renamed), versions)


def after_command(tree: Tree, command: Command) -> Past:
    """`tree` with the command's writes, but without its conditions, deletions and moves."""
    written: dict[str, Content] = {}
    for each in command.operations:
        if isinstance(each, Write | Mkdir):
            written[clean(each.path)] = each.data if isinstance(each, Write) else FOLDER
    return Past(lambda path: written[path] if path in written else content_in(tree, path), frozenset(written))
