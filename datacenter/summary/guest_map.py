"""The map of guests on nodes, as it is or as it would be after a node's failure. Pure.

A guest's block is as wide as its configured memory, on one scale for all nodes. CPU load is not part of a row, so a row
is pushed again only when its guests change; `static/summary/map.js` colours the blocks.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Literal

from django.utils.translation import gettext

from cluster.model import NodeState
from datacenter.language.translation import translate
from datacenter.machines.inventory import Guest

BLOCKS_MAX = 24  # in a row; the smallest guests beyond that share one block
OFF = frozenset({"stopped", "hibernated", "template"})
Outcome = Literal["", "moved", "down"]


@dataclass(frozen=True, slots=True)
class Block:
    """`width` is in thousandths of the row."""

    vmid: int
    name: str
    memory: int
    width: int
    status: str
    outcome: Outcome


@dataclass(frozen=True, slots=True)
class Row:
    """`more` guests have no block of their own. `unallocated` is in bytes, and negative on an overcommitted node."""

    node: str
    state: str
    blocks: tuple[Block, ...]
    more: int
    more_width: int
    unallocated: int
    unallocated_width: int
    stopped: int


@dataclass(frozen=True, slots=True)
class Failure:
    """What a node's failure would do: the new nodes of guests by ID, and the guests that stay down by the reason."""

    node: str
    moved: Mapping[int, str]
    down: Mapping[str, Sequence[Guest]]

    @property
    def down_count(self) -> int:
        return sum(map(len, self.down.values()))


def failure(node: str, guests: Iterable[Guest], fates: Iterable[Mapping[str, Any]]) -> Failure:
    """`fates` are HA's decisions. They include guests of other nodes if those would lose quorum."""
    by_id = {int(fate["sid"].partition(":")[2]): fate for fate in fates}
    moved: dict[int, str] = {}
    down: dict[str, list[Guest]] = {}
    for guest in guests:
        fate = by_id.get(guest.vmid)
        if guest.status in OFF or guest.status == "unknown" or (fate is None and guest.node != node):
            continue
        if fate is None:
            down.setdefault(gettext("Not managed by HA."), []).append(guest)
        elif not fate["target"]:
            down.setdefault(translate(fate["reason"]), []).append(guest)
        elif not fate["starts"]:
            down.setdefault(gettext("The requested HA state is stopped."), []).append(guest)
        else:
            moved[guest.vmid] = fate["target"]
    return Failure(node, moved, down)


def rows(nodes: Sequence[NodeState], guests: Iterable[Guest], failed: Failure | None = None) -> list[Row]:
    moved = failed.moved if failed else {}
    outcomes: dict[int, Outcome] = dict.fromkeys(moved, "moved")
    if failed:
        outcomes.update({guest.vmid: "down" for listed in failed.down.values() for guest in listed})
    active: dict[str, list[Guest]] = {node.name: [] for node in nodes}
    stopped = dict.fromkeys(active, 0)
    for guest in guests:
        if guest.node not in active or guest.template:
            continue
        if guest.status in OFF:
            stopped[guest.node] += 1
        else:
            active.get(moved.get(guest.vmid, guest.node), []).append(guest)
    scale = max([1, *map(_memory, nodes), *(sum(guest.maxmem for guest in listed) for listed in active.values())])
    return [
        _row(node, _state(node, failed), active[node.name], stopped[node.name], outcomes, scale)
        for node in sorted(nodes, key=lambda node: node.node_id)
    ]


def loads(guests: Iterable[Guest], shown: Iterable[Row]) -> dict[int, int]:
    """The CPU usage in percent of the guests that have a block."""
    ids = {block.vmid for row in shown for block in row.blocks}
    return {guest.vmid: round(guest.cpu * 100) for guest in guests if guest.vmid in ids}


def _row(
    node: NodeState, state: str, guests: list[Guest], stopped: int, outcomes: Mapping[int, Outcome], scale: int
) -> Row:
    def width(memory: int) -> int:
        return max(0, round(1000 * memory / scale))

    ranked = sorted(guests, key=lambda guest: (guest.vmid not in outcomes, -guest.maxmem, guest.vmid))
    count = len(ranked) if len(ranked) <= BLOCKS_MAX else BLOCKS_MAX - 1
    shown = sorted(ranked[:count], key=lambda guest: (outcomes.get(guest.vmid) == "moved", guest.vmid))
    memory = _memory(node) if state == "online" else 0
    unallocated = memory - sum(guest.maxmem for guest in guests) if memory else 0
    return Row(
        node=node.name,
        state=state,
        blocks=tuple(
            Block(one.vmid, one.name, one.maxmem, width(one.maxmem), one.status, outcomes.get(one.vmid, ""))
            for one in shown
        ),
        more=len(ranked) - count,
        more_width=width(sum(guest.maxmem for guest in ranked[count:])),
        unallocated=unallocated,
        unallocated_width=width(unallocated),
        stopped=stopped,
    )


def _state(node: NodeState, failed: Failure | None) -> str:
    if failed and failed.node == node.name:
        return "failed"
    return {True: "online", False: "offline", None: "unknown"}[node.online]


def _memory(node: NodeState) -> int:
    values = node.sample.values if node.sample else {}
    return max(int(values.get("memtotal", 0) - values.get("cephmem", 0)), 0)
