"""Converts between a `config.db` and a mapping from paths to contents."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace

from cluster.replica.tree import Entry, Tree
from cluster.store.exchange import ConfigDatabase


def files_of(database: ConfigDatabase) -> dict[str, bytes]:
    return files_in(Tree.from_entries(database.entries, database.version))


def files_in(tree: Tree) -> dict[str, bytes]:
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
    """Add or overwrite files. The other entries keep their versions and times."""
    entries = {(entry.parent, entry.name): entry for entry in database.entries}
    version = max([database.version, *(entry.inode for entry in database.entries)])
    for path, data in files.items():
        parent, (*folders, name) = 0, path.split("/")
        for folder in folders:
            if (parent, folder) not in entries:
                version += 1
                entries[parent, folder] = Entry(version, parent, folder, version, 0, database.mtime_s, None, 0)
            parent = entries[parent, folder].inode
        old, version = entries.get((parent, name)), version + 1
        inode = version if old is None else old.inode
        entries[parent, name] = Entry(inode, parent, name, version, 0, database.mtime_s, data, version)
    return replace(database, entries=tuple(entries.values()), version=version)
