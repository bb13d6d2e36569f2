"""The result of a restore while its rules run, and the store operations that produce it."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass, field

from cluster.control.store_requests import Returning, Skipped
from cluster.message import Message
from cluster.replica.operations import AnyOperation, Mkdir, Remove, Write
from cluster.replica.tree import Tree
from cluster.replication.records import unchanged
from cluster.store_files.restore.past import FOLDER, Content, Past, content_in


@dataclass(slots=True)
class Draft:
    """`scope` is the path that the user asked to restore."""

    tree: Tree
    past: Past
    scope: str
    running: Collection[int]
    later_guests: set[int] = field(default_factory=set)  # they stay, but the earlier files do not know them
    contents: dict[str, Content] = field(default_factory=dict)
    relied_on: set[str] = field(default_factory=set)  # files that a decision depends on
    skipped: list[Skipped] = field(default_factory=list)
    returning: list[Returning] = field(default_factory=list)
    removed_accounts: list[str] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)

    def covers(self, path: str) -> bool:
        return not self.scope or f"{path}/".startswith(f"{self.scope}/")

    def read(self, path: str) -> bytes | None:
        """The current content. The restore fails if it changes before the commit."""
        self.relied_on.add(path)
        return self.tree.read(path)

    def result(self, path: str) -> bytes | None:
        """The content after the restore, as far as it is planned."""
        content = self.contents[path] if path in self.contents else self.read(path)
        return content if isinstance(content, bytes) else None

    def put(self, path: str, content: Content) -> None:
        if content != content_in(self.tree, path):
            self.contents[path] = content
        else:
            self.contents.pop(path, None)

    def skip(self, path: str, reason: str) -> None:
        self.skipped.append({"path": path, "reason": reason})

    def operations(self) -> list[AnyOperation]:
        """Conditional on the current content, so that a concurrent change is never undone unnoticed."""
        changes = [*self._removals(), *self._additions()]
        guarded = self.relied_on | {each.path for each in changes if isinstance(each, Write | Remove)}
        return [*(unchanged(self.tree, path) for path in sorted(guarded)), *changes] if changes else []

    def _removals(self) -> list[Remove]:
        """Deepest first. A directory stays if anything in it does."""
        needed = {folder for path, content in self.contents.items() if content is not None for folder in _parents(path)}
        removed: dict[str, Remove] = {}
        for path in sorted(self.contents, key=lambda each: (-each.count("/"), each)):
            now, wanted = content_in(self.tree, path), self.contents[path]
            if now is None or type(now) is type(wanted) or (now is FOLDER and path in needed):
                continue
            if all(f"{path}/{each.name}" in removed for each in self.tree.listing(path) or ()):
                removed[path] = Remove(path)
        return list(removed.values())

    def _additions(self) -> list[AnyOperation]:
        files = {path: content for path, content in self.contents.items() if isinstance(content, bytes)}
        folders = {path for path, content in self.contents.items() if content is FOLDER}
        folders.update(path.rpartition("/")[0] for path in files)
        return [
            *(Mkdir(path, parents=True) for path in sorted(folders) if content_in(self.tree, path) is not FOLDER),
            *(Write(path, data) for path, data in sorted(files.items())),
        ]


def changed_secret(name: str) -> str:
    return Message("{name} stays as it is, because its password or key has changed.", name=name)


def _parents(path: str) -> list[str]:
    parts = path.split("/")
    return ["/".join(parts[:depth]) for depth in range(1, len(parts))]
