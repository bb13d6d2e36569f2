"""Moves a closed store to another lineage: a UUID with its own log. Each operation is one transaction.

Creating or leaving a cluster keeps the tree and starts a new log. Joining a cluster empties the store.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import closing, contextmanager
from dataclasses import replace
from itertools import groupby
from pathlib import Path

from cluster.replica.log import FIRST, Entry
from cluster.replica.machine import CONFIGURATION, StateMachine, body_of
from cluster.replica.operations import Command, Mkdir, Remove, Write
from cluster.replica.snapshot import Snapshot
from cluster.store import mark, schema
from cluster.store.base import first_point
from cluster.store.disk import locked
from cluster.store.load import load
from cluster.store.records import Records
from cluster.store.schema import translate_errors

Rewrite = Callable[[Mapping[str, bytes]], Mapping[str, bytes]]  # from the files that remain to those to write


def found(path: Path, uuid: str, node_id: int, votes: int) -> None:
    """Start a new lineage from the committed tree, with this node as the only voter.

    A standalone node's whole log counts as committed. A member's uncommitted entries go to the conflict journal.
    """
    with locked(path):
        machine = _committed_machine(path)
        _start_lineage(path, machine, uuid, node_id, votes, machine.log.suffix)


def begin(path: Path, uuid: str, node_id: int, snapshot: Snapshot) -> None:
    """Replace the store with a cluster's initial snapshot."""
    with locked(path), _transaction(path) as records:
        records.reset_lineage(uuid, node_id, snapshot, blank=False, dropped=())


def separate(path: Path, uuid: str, node_id: int, without: Callable[[str], bool], rewrite: Rewrite) -> None:
    """Like `found`, but for leaving a cluster: also delete the paths that `without` selects, and apply `rewrite`."""
    with locked(path):
        machine = _committed_machine(path)
        dropped = _apply_remaining(machine)
        contents = {machine.tree.path_of(entry.inode): entry.data for entry in machine.tree.walk()}
        kept = {each: data for each, data in contents.items() if data is not None and not without(each)}
        changed = rewrite(kept)
        operations: tuple[Remove | Mkdir | Write, ...] = (
            *(Remove(each) for each in sorted(contents, reverse=True) if without(each)),
            *(Mkdir(each.rpartition("/")[0], parents=True) for each in changed if "/" in each),
            *(Write(each, data) for each, data in changed.items()),
        )
        machine.tree.apply(Command(f"separate {uuid}", node_id, int(time.time() * 1000), "", "", operations))
        _start_lineage(path, machine, uuid, node_id, 1, dropped)


def blank(path: Path, uuid: str, node_id: int) -> None:
    """Erase the store, so that it synchronizes from the cluster `uuid`."""
    with locked(path), _transaction(path) as records:
        records.reset_lineage(uuid, node_id, Snapshot(point=FIRST), blank=True, dropped=())


def _committed_machine(path: Path) -> StateMachine:
    """Load the store, and commit as much as this node's own vote allows."""
    durable, _ = load(path)
    machine = StateMachine(durable, lambda text: {})
    machine.commit({durable.node_id: machine.log.last.index}, [])
    return machine


def _apply_remaining(machine: StateMachine) -> list[Entry]:
    """After a crash, entries beyond the saved commit point may have been acknowledged.

    Membership changes could rename or delete this node's files, so they are skipped. They are returned with the
    later writes that fail without them."""
    skipped: list[Entry] = []
    for is_membership, group in groupby(tuple(machine.log.suffix), _changes_membership):
        *_, last = entries = list(group)
        if is_membership:
            skipped += machine.log.take_committed(last.point.index)
        else:
            machine.commit({}, [], known=last.point)
            skipped += [each for each in entries if skipped and not _succeeded(machine, each)]
    return skipped


def _succeeded(machine: StateMachine, entry: Entry) -> bool:
    if not isinstance(body := body_of(entry), Command):
        return True
    result = machine.remembered.get(body.request_id)
    return result is not None and not result.errno


def _changes_membership(entry: Entry) -> bool:
    operations = body.operations if isinstance(body := body_of(entry), Command) else ()
    return any(isinstance(each, Write) and each.path == CONFIGURATION for each in operations)


def _start_lineage(
    path: Path, machine: StateMachine, uuid: str, node_id: int, votes: int, dropped: Iterable[Entry]
) -> None:
    snapshot = replace(machine.snapshot(), point=first_point(uuid), electorate={node_id: votes}, remembered=())
    with _transaction(path) as records:
        records.reset_lineage(uuid, node_id, snapshot, blank=False, dropped=dropped)


@contextmanager
def _transaction(path: Path) -> Iterator[Records]:
    with closing(schema.connect(path)) as connection, translate_errors(path):
        mark.delete(path)
        connection.execute("BEGIN IMMEDIATE")
        records = Records(connection)
        yield records
        records.finish()
        connection.execute("COMMIT")
