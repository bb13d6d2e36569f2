"""Finds and removes the references to a node in the store's files. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping

from cluster.control.membership_requests import Reference
from cluster.message import Message
from cluster.store_files.catalog import NODE_REFERENCES

GUEST = re.compile(r"nodes/([^/]+)/(?:qemu-server|lxc)/([0-9]+)\.conf")


def guests_in(paths: Iterable[str]) -> frozenset[int]:
    """The IDs of the guest configs among these paths."""
    return frozenset(int(found[2]) for path in paths if (found := GUEST.fullmatch(path)))


def references(files: Mapping[str, bytes], paths: Iterable[str], node: str) -> tuple[Reference, ...]:
    """`files` are the existing files of `NODE_REFERENCES`, and `paths` are all paths in the store."""
    found = [
        Reference(path, NODE_REFERENCES[path].kind, what, becomes)
        for path, data in files.items()
        for what, becomes in NODE_REFERENCES[path].removed(data, node)[1]
    ]
    return (*found, *(_of_its_folder(path, node) for path in own_paths(paths, node)))


def cleaned(files: Mapping[str, bytes], node: str) -> dict[str, bytes]:
    """The new content of each file that names the node."""
    changed = {path: NODE_REFERENCES[path].removed(data, node)[0] for path, data in files.items()}
    return {path: data for path, data in changed.items() if data != files[path]}


def own_paths(paths: Iterable[str], node: str) -> list[str]:
    return sorted(path for path in paths if path.startswith(f"nodes/{node}/"))


def parent_folders(paths: Iterable[str]) -> list[str]:
    """The parent directories of these files, deepest first, without `nodes` itself."""
    found = {"/".join(path.split("/")[:depth]) for path in paths for depth in range(2, path.count("/") + 1)}
    return sorted(found, key=lambda path: -path.count("/"))


def _of_its_folder(path: str, node: str) -> Reference:
    if guest := GUEST.fullmatch(path):
        becomes = Message("Archived, unless the guest is migrated first.")
        return Reference(path, "guest", f"guest {guest[2]}", becomes)
    if path.endswith((".pem", ".key", ".crt")):
        return Reference(path, "certificate", path.rsplit("/", 1)[1], Message("Archived and no longer trusted."))
    return Reference(path, "file", path.removeprefix(f"nodes/{node}/"), Message("Archived."))
