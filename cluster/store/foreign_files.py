"""Converts between a `config.db` and a mapping from paths to contents."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace

from cluster.replica.tree import Entry, Tree
from cluster.store.exchange import ConfigDatabase


def files_of(database: ConfigDatabase) -> dict[str, bytes]:
    tree = Tree.from_entries(database.entries, database.version)
    return {tree.path_of(entry.inode): entry.data for entry in tree.walk() if entry.data is not None}


def with_files(database: ConfigDatabase, files: Mapping[str, bytes]) -> ConfigDatabase:
    """Replace all entries with these files and their directories. Raises StoreRefusal if they do not form a tree."""
    inodes, entries = {"": 0}, []
    for path, data in files.items():
        parent, parts = "", path.split("/")
        for depth, name in enumerate(parts, 1):
            if (prefix := f"{parent}/{name}") not in inodes:
                inode = inodes[prefix] = len(inodes) + 1
                content = data if depth == len(parts) else None
                content_version = 0 if content is None else inode
                entries.append(Entry(inode, inodes[parent], name, inode, 0, database.mtime_s, content, content_version))
            parent = prefix
    version = max(database.version, len(inodes))
    Tree.from_entries(entries, version)
    return replace(database, entries=tuple(entries), version=version)


def with_written(database: ConfigDatabase, files: Mapping[str, bytes]) -> ConfigDatabase:
    """Add or overwrite files in existing directories. The other entries keep their versions and times."""
    tree = Tree.from_entries(database.entries, database.version)
    entries = {entry.inode: entry for entry in database.entries}
    version = max([database.version, *entries])
    for path, data in files.items():
        folder, _, name = path.rpartition("/")
        parent, old, version = tree.find(folder), tree.find(path), version + 1
        assert parent is not None
        inode = version if old is None else old.inode
        entries[inode] = Entry(inode, parent.inode, name, version, 0, database.mtime_s, data, version)
    return replace(database, entries=tuple(entries.values()), version=version)
