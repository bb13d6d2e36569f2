"""Storages that are nearly full on nodes where machines run, for the bar above every page. Pure."""

from __future__ import annotations

from collections.abc import Iterable
from typing import NamedTuple

from cluster.model import NodeState

TOLD_FROM_PERCENT = 95


class Filling(NamedTuple):
    percent: int
    storage: str
    node: str


def fullest(nodes: Iterable[NodeState]) -> Filling | None:
    """What is kept back for root is no room for a machine."""
    found = (
        Filling(one.used * 100 // (one.used + one.available), one.name, node.name)
        for node in nodes
        if node.running_guests or node.paused_guests
        for one in node.storages
        if one.active and one.used
    )
    return max((each for each in found if each.percent >= TOLD_FROM_PERCENT), default=None)
