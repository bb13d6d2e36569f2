"""Undoes a node's removal within a day, restoring its entry and the files that referred to it.

A file that has changed since is left alone. The node rejoins automatically (`cluster/node/membership/readmission.py`).
"""

from __future__ import annotations

from msgspec.structs import replace

from cluster.control.membership_requests import Preview
from cluster.corosync import conf, names
from cluster.errors import Conflict, NoQuorum, NotFound
from cluster.membership import waiting
from cluster.membership.configuration import finish_earlier, read_configuration
from cluster.membership.host import Host
from cluster.membership.join.add_node import Additions
from cluster.membership.references import guests_in, own_paths
from cluster.membership.removal import archived_guests, tombstone
from cluster.membership.removal.remove_node import certificate_fingerprint
from cluster.membership.removal.retired import predecessor, tombstones
from cluster.membership.tree_change import TreeChange
from cluster.membership.votes import witness_rule
from cluster.membership.workflow.clock import Clock
from cluster.message import Message
from cluster.replica.machine import CONFIGURATION


async def removed_nodes(host: Host) -> list[tombstone.Tombstone]:
    """The tombstones of nodes that are not members now, newest first."""
    configuration = await host.store_read(CONFIGURATION)
    members = {node.name for node in conf.parse(configuration.data).nodes()} if configuration is not None else set()
    absent = [stone for stone in await tombstones(host) if stone.name not in members]
    stones = [stone for stone in absent if await _is_current(host, stone)]
    return sorted(stones, key=lambda stone: -stone.time_s)


async def _is_current(host: Host, stone: tombstone.Tombstone) -> bool:
    """A later installation with this name has another certificate, and may only be missing from corosync.conf."""
    if stone.is_retired:
        return await predecessor(host, stone.name) is not None
    return await certificate_fingerprint(host, stone.name) in ("", stone.fingerprint)


async def undo_removal(host: Host, additions: Additions, clock: Clock, node: str, user: str) -> tuple[str, ...]:
    """Returns warnings. Raises InvalidInput, NotInCluster, NotFound, Conflict, NoQuorum, Busy, OutcomeUnknown."""
    name = names.node_name(node)
    async with additions.in_turn():
        stored = await read_configuration(host)
        if conf.parse(stored.data).node(name) is not None:
            await finish_earlier(host)
        changed, tree_change, warnings = await _prepared(host, clock, name, stored.data)
        await host.store_clean(tree_change.beside(CONFIGURATION, stored.digest, changed))
        await host.activate_configuration()
        await host.cluster_log(f"removal of node {name} undone by {user}")
        return warnings


async def preview_undo(host: Host, clock: Clock, node: str) -> Preview:
    """Raises InvalidInput, NotInCluster."""
    name = names.node_name(node)
    stored = await read_configuration(host)
    try:
        _, tree_change, warnings = await _prepared(host, clock, name, stored.data)
    except (NotFound, Conflict, NoQuorum) as error:
        return Preview((), obstacle=error.message)
    files = [path for path in tree_change.written if not path.startswith(f"{tombstone.ROOT}/")]
    own = own_paths((target for _, target in tree_change.moved), name)
    steps = [
        f"Restore {len(own)} files in the directory of {name}.",
        *(f"Restore {path}." for path in files),
    ]
    return Preview((*steps, f"List {name} in corosync.conf again."), warnings)


async def _prepared(
    host: Host, clock: Clock, name: str, configuration: bytes
) -> tuple[bytes, TreeChange, tuple[str, ...]]:
    """The new corosync.conf, the restoring change, and warnings."""
    document = conf.parse(configuration)
    stone = await _stone(host, name)
    _check_undoable(document, stone, clock.unix_s())
    if not await _is_current(host, stone):
        raise Conflict(f"{name} was replaced, so its old installation cannot return.")
    state = await waiting.settled(host, clock)
    if not state.writable:
        raise NoQuorum(Message("The removal of {name} cannot be undone now: {reason}", name=name, reason=state.reason))
    await waiting.until_daemons_respond(host, document.nodes(), clock)
    changed = conf.render(await witness_rule.fit(host, conf.add_node(document, stone.node))).encode()
    await host.check_configuration(changed)
    change, warnings = await restoration(host, stone)
    if reused := guests_in(target for _, target in change.moved) & guests_in(await host.store_paths()):
        raise Conflict(
            Message(
                "Guest IDs of {name} are in use again: {ids}. "
                "Clone the new guests to other IDs and delete them, then undo the removal.",
                name=name,
                ids=", ".join(map(str, sorted(reused))),
            )
        )
    if stone.locked_out:
        warnings += (
            Message("{name} cannot return, because the keys were rotated. Replace it, or remove it again.", name=name),
        )
    return changed, change, warnings


async def _stone(host: Host, name: str) -> tombstone.Tombstone:
    stored = await host.store_read(tombstone.stone_path(name))
    if stored is None:
        raise NotFound(f"No node named {name} was removed from this cluster.")
    return tombstone.read(stored.data)


def _check_undoable(document: conf.Document, stone: tombstone.Tombstone, now_s: float) -> None:
    name = stone.name
    for node in document.nodes():
        if node.name == name:
            raise Conflict(f"{name} is part of the cluster; there is nothing to undo.")
        if node.node_id == stone.node_id:
            raise Conflict(f"{node.name} now has the ID {stone.node_id} of {name}. Join {name} again instead.")
    if stone.left:
        raise Conflict(f"{name} left the cluster and is standalone. Join it again instead.")
    if not stone.may_be_undone(now_s):
        raise Conflict(f"{name} was removed more than a day ago. Use Leave cluster on that node, then join it again.")


async def restoration(host: Host, stone: tombstone.Tombstone) -> tuple[TreeChange, tuple[str, ...]]:
    """Restores the node's directory and the cleaned files that are unchanged since. The copies of the others are
    kept."""
    paths = await host.store_paths()
    base = tombstone.folder(stone.name)
    archive = f"{base}/node/"
    moved = tuple((path, tombstone.former(path, stone.name)) for path in paths if path.startswith(archive))
    written: dict[str, bytes] = {tombstone.stone_path(stone.name): tombstone.write(replace(stone, reinstated=True))}
    expected, warnings, gone = {}, [], [f"{base}/node"]
    for path, digest in stone.cleaned.items():
        copy = tombstone.copied(path, stone.name)
        present, before = await host.store_read(path), await host.store_read(copy)
        if present is None or present.digest != digest or before is None:
            warnings.append(
                f"{path} was changed since and is not restored. Its history has the references to {stone.name}."
            )
            continue
        written[path], expected[path] = before.data, digest
        gone.append(copy)
    if not warnings:
        gone.append(f"{base}/before")
    change = TreeChange(expected, moved, written, tuple(gone))
    change, guest_warnings = await archived_guests.restored(host, stone.name, change)
    return change, (*warnings, *guest_warnings)
