"""Whether the load is uneven, and the one move that evens it most."""

from __future__ import annotations

import math
from collections.abc import Collection, Iterator

from cluster.availability.loads import Shares, closeness, criteria
from cluster.availability.placing import Placing, highest, is_settled
from cluster.availability.situation import Situation
from cluster.availability.status import MOVING


def imbalance(shares: Collection[Shares]) -> float:
    """The nodes' standard deviation over their mean."""
    loads = [(cores + memory) / 2 for cores, memory in shares]
    mean = math.fsum(loads) / len(loads) if loads else 0.0
    spread = math.sqrt(math.fsum((load - mean) ** 2 for load in loads) / len(loads)) if mean > 0 else 0.0
    return round(spread / mean, 12) if spread else 0.0


def is_uneven(now: Situation, placing: Placing) -> bool:
    """Not while something moves: its load is counted twice."""
    if not now.settings.rebalance or placing.loads.scheduler == "basic":
        return False
    if any(each.state in MOVING or each.cmd for each in placing.services.values()):
        return False
    return imbalance(placing.loads.shares().values()) > now.settings.threshold


def best_move(now: Situation, placing: Placing) -> tuple[str, str] | None:
    """A resource and its new node; None where no move gains enough."""
    shares, moves = placing.loads.shares(), list(_moves(now, placing))
    if not moves:
        return None

    def after(move: tuple[str, str]) -> list[Shares]:
        sid, target = move
        return list((shares | placing.loads.moved(placing.bundle(sid), placing.services[sid].node, target)).values())

    if now.settings.method == "topsis":
        scores = [-each for each in closeness([criteria(after(move)) for move in moves])]
    else:
        scores = [imbalance(after(move)) for move in moves]
    best, before = min(zip(scores, moves, strict=True))[1], imbalance(shares.values())
    gain = (before - imbalance(after(best))) / before
    return best if gain > 0 and gain >= now.settings.margin else None


def _moves(now: Situation, placing: Placing) -> Iterator[tuple[str, str]]:
    for sid, service in placing.services.items():
        bundle = placing.bundle(sid)
        if sid != min(bundle) or service.node not in placing.open or service.moves_s > now.now_s:
            continue
        if all(
            is_settled(placing.services[each]) and now.resources[each].rebalance and not now.guests[each].locked
            for each in bundle
        ):
            nodes = set(highest(placing.rules.priorities(sid, placing.open))) - placing.opponents(sid) - {service.node}
            for each in bundle:
                nodes -= set(now.guests[each].unfit)
                if not now.hosts[service.node].emulates:
                    nodes = set(placing.accelerated(each, nodes))
            yield from ((sid, node) for node in nodes if placing.loads.has_room(sid, node))
