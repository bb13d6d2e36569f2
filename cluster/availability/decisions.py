"""The decision log, `ha/decisions/<serial>`: every round that moved a guest, with its inputs for a replay."""

from __future__ import annotations

import msgspec

from cluster.availability import master, status
from cluster.availability.inputs import Inputs
from cluster.availability.master import Move
from cluster.errors import NotFound
from cluster.message import Message, joined
from cluster.replica.operations import AnyOperation, Mkdir, Remove, Write
from cluster.replica.tree import FILE_SIZE_MAX, Tree

FOLDER = "ha/decisions"
COUNT_MAX, BYTES_MAX = 100, 4 << 20


class Decision(msgspec.Struct, frozen=True):
    serial: int
    time_s: int
    master: str
    moves: list[Move]


class StoredDecision(Decision, frozen=True):
    situation: Inputs | None = None  # omitted if it would exceed the store's file size limit


def record(tree: Tree, serial: int, inputs: Inputs, moves: list[Move]) -> list[AnyOperation]:
    """The operations that store a decision and prune the oldest ones."""
    data = status.render(StoredDecision(serial, inputs.now_s, inputs.master, moves, inputs))
    if len(data) > FILE_SIZE_MAX:
        data = status.render(StoredDecision(serial, inputs.now_s, inputs.master, moves))
    size, pruned = len(data), []
    for count, entry in enumerate(sorted(tree.listing(FOLDER) or (), key=lambda each: -each.version), 1):
        size += entry.size
        if not entry.is_dir and (count >= COUNT_MAX or size > BYTES_MAX):
            pruned.append(Remove(f"{FOLDER}/{entry.name}", missing_ok=True))
    return [Mkdir(FOLDER, parents=True), *pruned, Write(f"{FOLDER}/{serial}", data)]


def history(tree: Tree) -> list[Decision]:
    """The stored decisions, newest first."""
    entries = sorted(tree.listing(FOLDER) or (), key=lambda each: -each.version)
    return [found for each in entries if (found := status.read(tree.read(f"{FOLDER}/{each.name}"), Decision))]


def replay(tree: Tree, serial: int) -> tuple[StoredDecision, list[Move]]:
    """A stored decision, and the moves that this release derives from its inputs. Raises NotFound."""
    stored = status.read(tree.read(f"{FOLDER}/{serial}"), StoredDecision)
    if stored is None or stored.situation is None:
        raise NotFound(Message("The inputs of decision {serial} are not stored.", serial=serial))
    return stored, master.decide(stored.situation).moves


def describe(move: Move) -> str:
    moved = Message("{sid} moves from {source} to {target}.", sid=move.sid, source=move.source, target=move.target)
    return joined((moved, move.cause, move.reason))
