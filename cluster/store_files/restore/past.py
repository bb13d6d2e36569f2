"""The earlier state that a restore starts from, and what has happened since."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable
from dataclasses import dataclass
from enum import Enum, auto
from typing import Final

from cluster.replica.tree import Tree


class Folder(Enum):
    FOLDER = auto()


FOLDER: Final = Folder.FOLDER
Content = bytes | Folder | None


@dataclass(frozen=True, slots=True)
class Edit:
    """One change. `paths` are (path, kind) pairs, as in the history. `by_hand`: an administrator edited the files."""

    paths: tuple[tuple[str, str], ...]
    by_hand: bool


@dataclass(frozen=True, slots=True)
class Past:
    content: Callable[[str], Content]
    changed: frozenset[str]  # every path that may differ now
    edits: tuple[Edit, ...] | None = None  # oldest first; None if they are unknown, as for a discarded change
    renames: tuple[tuple[str, str], ...] = ()  # of nodes, oldest first: the former and the new name
    versions: Callable[[str], Iterable[bytes]] | None = None  # a file's contents since; None if they are unknown

    def read(self, path: str) -> bytes | None:
        content = self.content(path)
        return content if isinstance(content, bytes) else None

    def is_only_edited_by_hand(self, paths: Collection[str]) -> bool:
        """Whether no operation has changed these files, so that nothing outside the store has changed with them."""
        if self.edits is None:
            return False
        return not any(path in paths for each in self.edits if not each.by_hand for path, _ in each.paths)


def content_in(tree: Tree, path: str) -> Content:
    entry = tree.find(path)
    if entry is None:
        return None
    return FOLDER if entry.is_dir else entry.data
