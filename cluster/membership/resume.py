"""Rolls back or completes a workflow that was interrupted by the daemon's death.

Runs at startup, before the store is opened and the engine is started, and again later while a peer still has to be
notified."""

from __future__ import annotations

from dataclasses import dataclass

from cluster.errors import QuireError
from cluster.membership import create
from cluster.membership.host import Host
from cluster.membership.join import workflow as join
from cluster.membership.join.peer import Peers
from cluster.membership.removal import leave
from cluster.membership.rename import workflow as rename
from cluster.membership.workflow.journal import Journal, Record
from cluster.membership.workflow.steps import INTERRUPTED, UndoStep, roll_back
from cluster.message import joined


@dataclass(frozen=True, slots=True)
class Resumed:
    """The log lines and the final status of the interrupted task."""

    upid: str
    lines: tuple[str, ...]
    status: str


async def resume_or_undo(journal: Journal, host: Host, peers: Peers) -> Resumed | None:
    """None if nothing was interrupted. Raises Unavailable if the journal cannot be read."""
    record = journal.read()
    if record is None:
        return None
    if record.state == "complete":
        return await _complete(journal, host, record)
    interrupted = "" if record.state == "remainder" else INTERRUPTED
    rollback = await roll_back(_undo_steps(record, host, peers), record, journal)
    return Resumed(record.upid, rollback.lines, joined([interrupted, rollback.outcome]))


async def _complete(journal: Journal, host: Host, record: Record) -> Resumed:
    """Only finishing steps were left. The daemon issues a missing certificate once the store is writable."""
    lines = ["The daemon stopped after the operation had completed; only the cleanup was left."]
    try:
        await host.settle()
        journal.clear()
    except QuireError as error:
        lines.append(error.message)
    return Resumed(record.upid, tuple(lines), "OK")


def _undo_steps(record: Record, host: Host, peers: Peers) -> dict[str, UndoStep]:
    if record.workflow == "join":
        return join.undo_steps(host, peers, at_start=True)
    if record.workflow == "leave":
        return leave.undo_steps(host, at_start=True)
    if record.workflow == "rename":
        return rename.undo_steps(host, at_start=True)
    return create.undo_steps(host)
