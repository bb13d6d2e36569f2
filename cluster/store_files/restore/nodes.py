"""Maps the nodes of the past to those of today, so that a restore undoes no join, rename or removal."""

from __future__ import annotations

import contextlib
from collections.abc import Callable
from dataclasses import dataclass

from cluster.corosync import conf
from cluster.errors import InvalidInput
from cluster.message import Message
from cluster.replica.machine import CONFIGURATION
from cluster.store_files.catalog import declaration_of, node_of
from cluster.store_files.restore.draft import Draft
from cluster.store_files.restore.past import FOLDER


@dataclass(frozen=True, slots=True)
class Nodes:
    current: frozenset[str]
    names: dict[str, str]  # the current name of each node that existed then and still does
    removed: frozenset[str]  # by their last names

    def path_now(self, path: str) -> str:
        node = node_of(path)
        return _moved(path, self.names[node]) if node in self.names else path

    def path_then(self, path: str) -> str | None:
        """None if the path's node did not exist both then and now."""
        if not (node := node_of(path)):
            return path
        return next((_moved(path, former) for former, name in self.names.items() if name == node), None)

    def skip_reason(self, path: str) -> str:
        if (node := node_of(path)) in self.current:
            return Message("Node {node} joined the cluster later.", node=node)
        return Message("Node {node} is not a member of the cluster.", node=node)


def find_nodes(draft: Draft) -> Nodes:
    tree, past = draft.tree, draft.past
    folders = {each.name for each in tree.listing("nodes") or () if each.is_dir}
    known = (folders | set(map(node_of, past.changed))) - {""}
    then = _members(past.read, {each for each in known if past.content(f"nodes/{each}") is FOLDER})
    current = _members(draft.read, folders)
    names = {each: each for each in then}
    for former, name in past.renames:
        names = {first: name if last == former else last for first, last in names.items()}
    remaining = {first: last for first, last in names.items() if last in current}
    return Nodes(frozenset(current), remaining, frozenset(names.values()) - current)


def with_current_nodes(draft: Draft, nodes: Nodes, path: str, data: bytes) -> bytes:
    """Repeats in an earlier file what the renames and removals since have done to it."""
    if (references := declaration_of(path).nodes) is None:
        return data
    for former, name in draft.past.renames:
        data = references.renamed(data, former, name)
    for node in sorted(nodes.removed):
        cleaned, found = references.removed(data, node)
        # A removal keeps the references for a successor or a failover.
        if found and not references.removed(draft.read(path) or b"", node)[1]:
            draft.skip(path, Message("The references to the removed node {node} are left out.", node=node))
            data = cleaned
    return data


def _members(read: Callable[[str], bytes | None], folders: set[str]) -> set[str]:
    """Without a usable corosync.conf, the directories are all there is to go by."""
    with contextlib.suppress(InvalidInput):
        return {each.name for each in conf.parse(read(CONFIGURATION) or b"").nodes()} or folders
    return folders


def _moved(path: str, node: str) -> str:
    return "/".join(("nodes", node, *path.split("/")[2:]))
