"""Finds network partitions in the recorded memberships of all nodes. Pure.

Two running nodes are partitioned only if neither saw the other: a one-sided view may mean that a node has just died.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator, Sequence

from cluster.events.causes import Placed
from cluster.model import NetworkPartition, PartitionSide

SHORTEST_S = 0.5  # nodes notice a change at slightly different times
ENDINGS = frozenset({"stopped", "started", "started-unclean"})


def partitions(events: Sequence[Placed]) -> list[NetworkPartition]:
    """Newest first."""
    return [one for one in _joined(_spans(events)) if _length_s(one) >= SHORTEST_S][::-1]


def _length_s(one: NetworkPartition) -> float:
    return math.inf if one["to_s"] is None else one["to_s"] - one["from_s"]


def _spans(events: Sequence[Placed]) -> Iterator[NetworkPartition]:
    sees: dict[str, tuple[tuple[str, ...], bool | None]] = {}
    began_s, parts = 0.0, _parts(sees)
    for one in sorted(events, key=lambda each: (each.time_s, each.node, each.event.number)):
        if one.event.code in ENDINGS:
            sees.pop(one.node, None)
        elif one.event.sees is not None:
            sees[one.node] = (one.event.sees, one.event.quorate)
        now = _parts(sees)
        if now != parts:
            if parts:
                yield NetworkPartition(from_s=began_s, to_s=one.time_s, parts=parts)
            began_s, parts = one.time_s, now
    if parts:
        yield NetworkPartition(from_s=began_s, to_s=None, parts=parts)


def _parts(sees: dict[str, tuple[tuple[str, ...], bool | None]]) -> list[PartitionSide]:
    """The sides of the partition; empty if there is none."""
    apart = {
        name
        for name, (seen, _) in sees.items()
        for other, (back, _) in sees.items()
        if other != name and other not in seen and name not in back
    }
    found: dict[tuple[str, ...], bool | None] = {}
    for name in sorted(apart):
        seen, quorate = sees[name]
        found.setdefault(tuple(sorted(seen)), quorate)
    return [PartitionSide(nodes=list(nodes), quorate=quorate) for nodes, quorate in sorted(found.items())]


def _joined(spans: Iterable[NetworkPartition]) -> Iterator[NetworkPartition]:
    """Merges adjacent spans: quorum and membership are recorded a moment apart. The longest span's sides win."""
    together: list[NetworkPartition] = []
    for span in spans:
        last_s = together[-1]["to_s"] if together else None
        if last_s is not None and span["from_s"] - last_s >= 2 * SHORTEST_S:
            yield _one_of(together)
            together = []
        together.append(span)
    if together:
        yield _one_of(together)


def _one_of(spans: Sequence[NetworkPartition]) -> NetworkPartition:
    return NetworkPartition(from_s=spans[0]["from_s"], to_s=spans[-1]["to_s"], parts=max(spans, key=_length_s)["parts"])
