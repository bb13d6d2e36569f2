"""What a `config.db` holds as files by their paths, and the same with other files. Reading one is `exchange.py`."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace

from cluster.replica.tree import Entry, Tree
from cluster.store.exchange import Foreign


def files_of(foreign: Foreign) -> dict[str, bytes]:
    tree = Tree.from_entries(foreign.entries, foreign.version)
    return {tree.path_of(one.inode): one.data for one in tree.walk() if one.data is not None}


def with_files(foreign: Foreign, files: Mapping[str, bytes]) -> Foreign:
    """All as of its last change, and no empty folders. Raises StoreRefusal where they make no tree."""
    inodes, entries = {"": 0}, []
    for path, data in files.items():
        parent, steps = "", path.split("/")
        for depth, name in enumerate(steps, 1):
            if (own := f"{parent}/{name}") not in inodes:
                inode = inodes[own] = len(inodes) + 1
                content = data if depth == len(steps) else None
                written = 0 if content is None else inode
                entries.append(Entry(inode, inodes[parent], name, inode, 0, foreign.mtime_s, content, written))
            parent = own
    version = max(foreign.version, len(inodes))
    Tree.from_entries(entries, version)
    return replace(foreign, entries=tuple(entries), version=version)
