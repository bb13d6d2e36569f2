"""Changes `ceph.conf`, the deployment record and the nodes' daemon records in the store."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence

from msgspec.structs import replace

from cluster import codec
from cluster.ceph import config, placement, safety
from cluster.ceph.config import Deployment
from cluster.ceph.placement import Entry
from cluster.conflicts import SHARED_TRIES
from cluster.formats import ceph_conf
from cluster.message import Message
from cluster.node.guests.config.files import Store
from cluster.node.proposals import propose
from cluster.replica.operations import AnyOperation, Mkdir, Remove, Write
from cluster.replica.tree import Tree
from cluster.replication.records import unchanged


class Records:
    def __init__(self, store: Store) -> None:
        self._store = store

    def find(self, node: str, key: str) -> Entry | None:
        return next((each for each in placement.entries_of(self._store.tree, node) if each.key == key), None)

    async def put(self, node: str, entry: Entry) -> None:
        """Raises Conflict if Ceph was purged, or another node has taken the name."""

        def operations(tree: Tree) -> list[AnyOperation]:
            config.check_deployed(tree)
            read = [config.DEPLOYMENT]
            if entry.state == "creating" and entry.kind != "osd":
                if (other := placement.all_daemons(tree).get(entry.daemon, node)) != node:
                    safety.refuse(Message("{daemon} already exists on {node}.", daemon=entry.daemon, node=other))
                read += [placement.path_of(each.name) for each in tree.listing("nodes") or () if each.is_dir]
            entries = {each.key: each for each in placement.entries_of(tree, node)} | {entry.key: entry}
            changes = _stored(tree, node, list(entries.values()))
            return [*(unchanged(tree, path) for path in read), *changes] if changes else []

        await self._propose(operations)

    async def drop(self, node: str, entry: Entry) -> None:
        await self._propose(
            lambda tree: _stored(
                tree, node, [each for each in placement.entries_of(tree, node) if each.key != entry.key]
            )
        )

    async def correct(self, read: Mapping[str, Sequence[Entry]], wanted: Mapping[str, Sequence[Entry]]) -> None:
        """Does nothing if one of the records has changed since it was `read`."""
        nodes = [node for node in read if set(read[node]) != set(wanted[node])]

        def operations(tree: Tree) -> list[AnyOperation]:
            if any(placement.entries_of(tree, node) != tuple(read[node]) for node in nodes):
                return []
            return [change for node in nodes for change in _stored(tree, node, wanted[node])]

        await self._propose(operations)

    async def edit_conf(self, edit: Callable[[str], str]) -> None:
        await self.edit(lambda conf, deployed: (edit(conf), deployed))

    async def edit(self, edit: Callable[[str, Deployment], tuple[str, Deployment]]) -> None:
        def operations(tree: Tree) -> list[AnyOperation]:
            before = config.text(tree), config.check_deployed(tree)
            conf, deployed = edit(*before)
            if deployed.is_established and not config.fault(conf, deployed):
                deployed = replace(deployed, mon_host=ceph_conf.monitors_of(ceph_conf.parse(conf), "admin"))
            changes = [Write(config.CONF, conf.encode())] if conf != before[0] else []
            if deployed != before[1]:
                changes.append(Write(config.DEPLOYMENT, codec.to_json(deployed)))
            return [unchanged(tree, config.CONF), unchanged(tree, config.DEPLOYMENT), *changes] if changes else []

        await self._propose(operations)

    async def purge(self, checked: Deployment, *, abandon: bool = False) -> None:
        """Deletes the configuration and keys in one change, after which each node deletes its daemons.

        `abandon` includes incomplete OSDs, which cannot be rolled back without Ceph's quorum."""

        def operations(tree: Tree) -> list[AnyOperation]:
            changes: list[AnyOperation] = [unchanged(tree, config.DEPLOYMENT)]
            for node in (each.name for each in tree.listing("nodes") or () if each.is_dir):
                entries = placement.entries_of(tree, node)
                is_busy = not abandon and any(one.uuid and one.state == "creating" for one in entries)
                if config.deployment(tree) != checked or is_busy:
                    safety.refuse(Message("Ceph's daemons are being changed. Try again when that has finished."))
                changes.append(unchanged(tree, placement.path_of(node)))
                changes += _stored(tree, node, [replace(each, state="removed") for each in entries])
            paths = (config.DEPLOYMENT, config.CONF, config.STORAGE_KEYS, *config.KEYRINGS.values())
            return [*changes, *(Remove(path, missing_ok=True) for path in paths)]

        await self._propose(operations)

    async def _propose(self, operations: Callable[[Tree], Sequence[AnyOperation]]) -> None:
        await propose(self._store, lambda: operations(self._store.tree), tries=SHARED_TRIES)


def _stored(tree: Tree, node: str, entries: Sequence[Entry]) -> list[AnyOperation]:
    """A removed node has no directory, and gets no record. A node that has just joined may not have one yet."""
    folder, path = f"nodes/{node}", placement.path_of(node)
    is_removed = tree.find(folder) is None and all(each.state != "creating" for each in entries)
    if is_removed or tuple(entries) == placement.entries_of(tree, node):
        return []
    change = Write(path, placement.render(entries)) if entries else Remove(path)
    return [unchanged(tree, path), Mkdir(folder, parents=True), change]
