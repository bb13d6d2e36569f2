"""The record of a removed node, which allows an undo for a day and lets the node detect its own removal.

`priv/removed/NAME/` holds `stone.json`, the node's directory in `node/`, and the previous versions of the cleaned files
in `before/`. For `guests/`, see `archived_guests.py`. After an undo only `stone.json` remains."""

from __future__ import annotations

import contextlib
from collections.abc import Collection, Iterable, Mapping

import msgspec
from msgspec.structs import replace

from cluster import codec
from cluster.errors import Unavailable
from cluster.membership import references
from cluster.membership.keys import KEY_DUE
from cluster.membership.references import parent_folders
from cluster.membership.tree_change import TreeChange
from cluster.model import Link, Node
from cluster.replica.operations import digest_of

ROOT = "priv/removed"
UNDO_S = 24 * 3600


class Tombstone(msgspec.Struct, frozen=True):
    """`cleaned` maps each cleaned file to its new digest. `left` means that the node left on its own. `reinstated`
    means that the removal was undone, and the node has not returned yet. `replaced` means that its
    directory and references are kept for a successor."""

    name: str
    node_id: int
    votes: int
    links: dict[int, tuple[str, int | None]]
    time_s: int
    user: str
    fingerprint: str = ""
    left: bool = False
    cleaned: dict[str, str] = {}
    reinstated: bool = False
    replaced: bool = False
    earlier: dict[int, str] = {}  # the node IDs and fingerprints of this name's earlier retired installations
    locked_out: bool = False  # all keys were rotated since

    @property
    def retired(self) -> dict[int, str]:
        return self.earlier | ({self.node_id: self.fingerprint} if self.is_retired else {})

    @property
    def is_retired(self) -> bool:
        return self.replaced and not self.reinstated

    @property
    def node(self) -> Node:
        links = tuple(Link(number, address, priority) for number, (address, priority) in sorted(self.links.items()))
        return Node(self.name, self.node_id, self.votes, links)

    def of_retired(self) -> Tombstone | None:
        """The record of this name's retired installations alone, if there are any."""
        if not self.retired:
            return None
        node_id, fingerprint = self.retired.popitem()
        return replace(self, node_id=node_id, fingerprint=fingerprint, replaced=True, reinstated=False, left=False)

    def may_be_undone(self, now_s: float) -> bool:
        return not self.left and not self.reinstated and (self.replaced or now_s <= self.time_s + UNDO_S)


def folder(name: str) -> str:
    return f"{ROOT}/{name}"


def stone_path(name: str) -> str:
    return f"{ROOT}/{name}/stone.json"


def read(data: bytes) -> Tombstone:
    """Raises Unavailable."""
    try:
        return msgspec.json.decode(data, type=Tombstone)
    except msgspec.DecodeError as error:
        raise Unavailable("The record of a removed node cannot be read.") from error


def write(stone: Tombstone) -> bytes:
    return msgspec.json.format(codec.to_json(stone), indent=1)


def made(
    node: Node, user: str, now_s: float, fingerprint: str, files: Mapping[str, bytes], *, left: bool
) -> tuple[Tombstone, dict[str, bytes]]:
    """The tombstone, and the new content of every file that refers to the node."""
    changed = references.cleaned(files, node.name)
    links = {link.number: (link.address, link.priority) for link in node.links}
    cleaned = {path: digest_of(data) for path, data in changed.items()}
    stone = Tombstone(node.name, node.node_id, node.votes, links, int(now_s), user, fingerprint, left, cleaned)
    return stone, changed


def tree_change(
    stone: Tombstone,
    changed: Mapping[str, bytes],
    files: Mapping[str, bytes],
    paths: Iterable[str],
    *,
    archive: bool,
    staying: Collection[str] = (),
) -> TreeChange:
    """Writes the tombstone and the cleaned files, replacing an older tombstone of the same name. With `archive`, also
    archives the node's directory, except for `staying`."""
    paths = tuple(paths)
    base = folder(stone.name)
    before = {copied(path, stone.name): files[path] for path in changed}
    own = [path for path in references.own_paths(paths, stone.name) if archive and path not in staying]
    kept = parent_folders(staying)
    moved = tuple((path, archived(path, stone.name)) for path in own)
    coming = {*before, *(target for _, target in moved), stone_path(stone.name)}
    older = [path for path in paths if path.startswith(f"{base}/") and path not in coming]
    return TreeChange(
        expected={path: digest_of(files[path]) for path in changed},
        moved=moved,
        written={**changed, **before, stone_path(stone.name): write(stone), KEY_DUE: stone.name.encode()},
        removed=(*older, *(each for each in parent_folders(own) if each not in kept)),
    )


def archiving(name: str, paths: Iterable[str]) -> TreeChange:
    """Archives the directory of a node that has left."""
    own = references.own_paths(paths, name)
    return TreeChange(moved=tuple((path, archived(path, name)) for path in own), removed=tuple(parent_folders(own)))


def archived(path: str, name: str) -> str:
    return f"{folder(name)}/node/{path.removeprefix(f'nodes/{name}/')}"


def copied(path: str, name: str) -> str:
    """The path of a cleaned file's previous version."""
    return f"{folder(name)}/before/{path}"


def former(path: str, name: str) -> str:
    """The original path of an archived file."""
    return f"nodes/{name}/{path.removeprefix(f'{folder(name)}/node/')}"


def own_again(paths: Iterable[str], name: str) -> TreeChange:
    """For a removed node that becomes standalone: restores its directory and deletes its tombstone."""
    archive = f"{folder(name)}/node/"
    paths = [path for path in paths if path.startswith(f"{folder(name)}/")]
    moved = tuple((path, former(path, name)) for path in paths if path.startswith(archive))
    return TreeChange(moved=moved, removed=tuple(path for path in paths if not path.startswith(archive)))


def outdated_files(files: Mapping[str, bytes], name: str, members: Collection[str]) -> Mapping[str, bytes]:
    """The files that a leaving node ends up with, or none if no cluster can have changed its guests without it."""
    if name in members:
        return files if len(members) > 1 else {}
    with contextlib.suppress(Unavailable):  # without a readable record, it counts as removed by another node
        if read(files.get(stone_path(name), b"")).left:
            return {}
    moved = dict(own_again(files, name).moved)
    return {moved.get(path, path): data for path, data in files.items()}
