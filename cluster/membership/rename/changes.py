"""The changes to the store when a node is renamed: its directory, and every file that refers to it. Pure."""

from __future__ import annotations

from collections.abc import Collection, Mapping

from cluster.membership.references import own_paths
from cluster.membership.tree_change import TreeChange
from cluster.replica.machine import CONFIGURATION
from cluster.replica.operations import digest_of
from cluster.store_files.catalog import NODE_REFERENCES, declaration_of, guest_of
from cluster.store_files.declaration import Join

ROOT = "priv/renamed"  # one file per new name, which contains the former name


def note_path(name: str) -> str:
    return f"{ROOT}/{name}"


def new_name(notes: Mapping[str, bytes], listed: str | None, own: str) -> str:
    """The new name of node `own`, or "". The note distinguishes a rename from another node that reuses the node ID."""
    if listed is None or listed == own or notes.get(note_path(listed), b"").decode().strip() != own:
        return ""
    return listed


def is_leftover(path: str) -> bool:
    """Whether a daemon generates this file, which it keeps doing under its former name until it restarts."""
    return declaration_of(path).join is Join.IGNORE and guest_of(path) is None


def change(
    configuration: bytes, before: bytes, files: Mapping[str, bytes], paths: Collection[str], former: str, name: str
) -> TreeChange:
    """`files` are the existing files of `NODE_REFERENCES`."""
    moved = {path: f"nodes/{name}/{path.removeprefix(f'nodes/{former}/')}" for path in own_paths(paths, former)}
    leftovers = [path for path in own_paths(paths, name) if is_leftover(path) and path not in moved.values()]
    changed = {path: renamed(path, data, former, name) for path, data in files.items()}
    changed = {path: data for path, data in changed.items() if data != files[path]}
    return TreeChange(
        expected={CONFIGURATION: digest_of(before), **{path: digest_of(files[path]) for path in changed}},
        moved=tuple(moved.items()),
        written={CONFIGURATION: configuration, **changed, note_path(name): former.encode() + b"\n"},
        removed=(note_path(former), *leftovers),
    )


def renamed(path: str, data: bytes, former: str, name: str) -> bytes:
    """Preserves all other content byte for byte."""
    return NODE_REFERENCES[path].renamed(data, former, name)
