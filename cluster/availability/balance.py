"""Automatic rebalancing: measures the load imbalance, and finds the migration that reduces it most."""

from __future__ import annotations

import math
from collections.abc import Collection, Iterator

from cluster.availability.inputs import Inputs
from cluster.availability.loads import Usage, closeness, criteria
from cluster.availability.placement import Placement, highest, is_running
from cluster.availability.status import MOVING


def imbalance(usage: Collection[Usage]) -> float:
    """The coefficient of variation of the nodes' loads."""
    loads = [(cores + memory) / 2 for cores, memory in usage]
    mean = math.fsum(loads) / len(loads) if loads else 0.0
    spread = math.sqrt(math.fsum((load - mean) ** 2 for load in loads) / len(loads)) if mean > 0 else 0.0
    return round(spread / mean, 12) if spread else 0.0


def is_imbalanced(inputs: Inputs, placement: Placement) -> bool:
    """False during a migration, because the guest's load then counts on both nodes."""
    if not inputs.settings.rebalance or placement.loads.scheduler == "basic":
        return False
    if any(each.state in MOVING or each.cmd for each in placement.services.values()):
        return False
    return imbalance(placement.loads.usage().values()) > inputs.settings.threshold


def best_move(inputs: Inputs, placement: Placement) -> tuple[str, str] | None:
    """A resource and its new node, or None if no migration improves the balance by the configured margin."""
    usage, moves = placement.loads.usage(), list(_moves(inputs, placement))
    if not moves:
        return None

    def after(move: tuple[str, str]) -> list[Usage]:
        sid, target = move
        changed = placement.loads.moved(placement.bundle(sid), placement.services[sid].node, target)
        return list((usage | changed).values())

    if inputs.settings.method == "topsis":
        scores = [-each for each in closeness([criteria(after(move)) for move in moves])]
    else:
        scores = [imbalance(after(move)) for move in moves]
    best, before = min(zip(scores, moves, strict=True))[1], imbalance(usage.values())
    gain = (before - imbalance(after(best))) / before
    return best if gain > 0 and gain >= inputs.settings.margin else None


def _moves(inputs: Inputs, placement: Placement) -> Iterator[tuple[str, str]]:
    for sid, service in placement.services.items():
        bundle = placement.bundle(sid)
        if sid != min(bundle) or service.node not in placement.eligible or service.moves_s > inputs.now_s:
            continue
        if all(
            is_running(placement.services[each]) and inputs.resources[each].rebalance and not inputs.guests[each].locked
            for each in bundle
        ):
            preferred = highest(placement.rules.priorities(sid, placement.eligible))
            nodes = set(preferred) - placement.opponents(sid) - {service.node}
            for each in bundle:
                nodes -= set(inputs.guests[each].unfit)
                if not inputs.hosts[service.node].emulates:
                    nodes = set(placement.accelerated(each, nodes))
            yield from ((sid, node) for node in nodes if placement.loads.has_capacity(sid, node))
