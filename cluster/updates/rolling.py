"""The record of a rolling update. There is no coordinator: the first unfinished node carries out its own steps."""

from __future__ import annotations

from collections.abc import Collection
from functools import lru_cache

import msgspec
from msgspec.structs import replace

from cluster import codec
from cluster.control.update_requests import RollingUpdate, Turn
from cluster.errors import Conflict
from cluster.message import Message
from cluster.replica.tree import Tree

PATH = "rolling-update.json"
LATE_S = 3600  # after that, the maintenance window may be over, or the record comes from a backup
REBOOT_S, OFFLINE_S = 2700.0, 600.0  # systemd allows a shutdown 30 minutes
NONE_ACTIVE = Message("No rolling update is in progress.")


def read(tree: Tree) -> RollingUpdate | None:
    return _parsed(tree.read(PATH) or b"")


@lru_cache(maxsize=1)
def _parsed(data: bytes) -> RollingUpdate | None:
    try:
        return codec.unpack_json(data, RollingUpdate)
    except (msgspec.MsgspecError, ValueError):
        return None


def with_turn(run: RollingUpdate, turn: Turn) -> RollingUpdate:
    run = replace(run, nodes=tuple(turn if each.node == turn.node else each for each in run.nodes))
    return replace(run, state="done") if run.current is None and run.state != "canceled" else run


def failed(run: RollingUpdate, reason: str) -> RollingUpdate:
    if run.current is None:
        return run
    message = Message("Stopped at {node}: {reason}", node=run.current.node, reason=reason)
    return replace(run, state="failed", message=message)


def is_under_way(run: RollingUpdate | None, now_s: float) -> bool:
    """Unlike `is_working`, also between two nodes."""
    return run is not None and (run.is_working or (run.state == "running" and run.is_due(now_s)))


def is_late(run: RollingUpdate, now_s: float, unchanged_s: float) -> bool:
    """`unchanged_s` is how long ago this node saw the record change. Its dates are from other nodes' clocks."""
    return unchanged_s > LATE_S and now_s > max(run.start, run.changed) + LATE_S


def offline_limit_s(turn: Turn) -> float:
    return REBOOT_S if turn.step == "reboot" else OFFLINE_S


def controlled(run: RollingUpdate, command: str, user: str, online: Collection[str]) -> RollingUpdate:
    """A step is never cut short, so that two nodes are never down at once. Raises Conflict."""
    if run.current is None:
        raise Conflict(NONE_ACTIVE)
    is_in_step = run.is_working and run.current.node in online
    if command == "resume":
        return replace(run, state="running", message="", user=user)
    if command == "pause":
        return run if run.state == "failed" else replace(run, state="pausing" if is_in_step else "paused")
    if is_in_step:
        raise Conflict(Message("{node} is being updated. Pause the update first.", node=run.current.node))
    return replace(run, state="canceled", message="")
