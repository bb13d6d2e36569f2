"""`ha/decisions/<serial>`: each round that has moved a guest, with all it depended on, so that it can be made again."""

from __future__ import annotations

import msgspec

from cluster.availability import master, status
from cluster.availability.master import Move
from cluster.availability.situation import Situation
from cluster.errors import NotFound
from cluster.message import Message, joined
from cluster.replica.operations import AnyOperation, Mkdir, Remove, Write
from cluster.replica.tree import FILE_SIZE_MAX, Tree

FOLDER = "ha/decisions"
KEPT, KEPT_BYTES = 100, 4 << 20


class Decision(msgspec.Struct, frozen=True):
    serial: int
    time_s: int
    master: str
    moves: list[Move]


class Kept(Decision, frozen=True):
    """Without `situation` where that is larger than a file may be."""

    situation: Situation | None = None


def keeping(tree: Tree, serial: int, now: Situation, moves: list[Move]) -> list[AnyOperation]:
    """The oldest go."""
    data = status.render(Kept(serial, now.now_s, now.master, moves, now))
    if len(data) > FILE_SIZE_MAX:
        data = status.render(Kept(serial, now.now_s, now.master, moves))
    size, old = len(data), []
    for count, entry in enumerate(sorted(tree.listing(FOLDER) or (), key=lambda each: -each.version), 1):
        size += entry.size
        if not entry.is_dir and (count >= KEPT or size > KEPT_BYTES):
            old.append(Remove(f"{FOLDER}/{entry.name}", missing_ok=True))
    return [Mkdir(FOLDER, parents=True), *old, Write(f"{FOLDER}/{serial}", data)]


def listed(tree: Tree) -> list[Decision]:
    """The newest first."""
    entries = sorted(tree.listing(FOLDER) or (), key=lambda each: -each.version)
    return [found for each in entries if (found := status.read(tree.read(f"{FOLDER}/{each.name}"), Decision))]


def replayed(tree: Tree, serial: int) -> tuple[Kept, list[Move]]:
    """→ the decision, and what the same inputs give now. Raises NotFound."""
    kept = status.read(tree.read(f"{FOLDER}/{serial}"), Kept)
    if kept is None or kept.situation is None:
        raise NotFound(Message("The inputs of decision {serial} are not stored.", serial=serial))
    return kept, master.decide(kept.situation).moves


def sentence(move: Move) -> str:
    moved = Message("{sid} moves from {source} to {target}.", sid=move.sid, source=move.source, target=move.target)
    return joined((moved, move.cause, move.reason))
