"""Alert conditions for links that are down or slow: one for each cause. Pure.

A problem that a node has with several peers is one condition of that node, or a failed switch would raise hundreds of
alerts. Latencies are rounded to steps, so that a condition's text rarely changes.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping

from cluster.alerts.condition import Condition
from cluster.message import Message
from cluster.model import LinkState, NodeState

DOWN, SLOW = "link-down", "latency"
EASED = 0.5  # hysteresis: the alert ends at this fraction of the threshold
STEPS = (0.5, 1, 2, 5, 10, 20, 50, 100)  # multiples of the threshold


def link_conditions(
    me: str, links: Iterable[LinkState], peers: Mapping[int, NodeState], threshold_ms: float, before: Collection[str]
) -> Iterator[Condition]:
    """Ignores offline peers, which have their own alert. `before` has the keys of the previous conditions."""
    looked_at: dict[int, int] = defaultdict(int)
    wrong: dict[tuple[str, int], list[tuple[str, float]]] = defaultdict(list)  # kind, link → peers, ms
    for link in links:
        peer = peers.get(link.peer_id)
        if peer is None or not peer.online:
            continue
        looked_at[link.link] += 1
        known = f"{SLOW}/{ends(me, peer.name)}/{link.link}" in before or f"{SLOW}/{me}/{link.link}" in before
        if not link.connected:
            wrong[DOWN, link.link].append((peer.name, 0.0))
        elif (link.latency_us or 0) > 1000 * threshold_ms * (EASED if known else 1):
            wrong[SLOW, link.link].append((peer.name, (link.latency_us or 0) / 1000))
    for (kind, number), found in wrong.items():
        least_ms = _step_ms(min(latency_ms for _, latency_ms in found), threshold_ms)
        if len(found) == 1:
            name = found[0][0]
            key, sentence = f"{kind}/{ends(me, name)}/{number}", _of_two(kind, number, me, name, least_ms)
        else:
            key = f"{kind}/{me}/{number}"
            sentence = _of_node(kind, number, me, len(found), looked_at[number], least_ms)
        yield Condition(key, kind, me, sentence)


def folded(found: Mapping[str, Condition], names: Collection[str]) -> dict[str, Condition]:
    """Drops the conditions of single links that a node's own condition already covers."""
    kept = dict(found)
    for one in found.values():
        if one.kind in (DOWN, SLOW) and (number := _number_of_node(one)) is not None:
            for other in names:
                kept.pop(f"{one.kind}/{ends(one.node, other)}/{number}", None)
    return kept


def ends(one: str, other: str) -> str:
    """A name for a pair of nodes that is the same on both."""
    return "-".join(sorted((one, other)))


def _number_of_node(one: Condition) -> str | None:
    """The link number, if this is a node's own condition."""
    before, _, number = one.key.rpartition("/")
    return number if before == f"{one.kind}/{one.node}" else None


def _step_ms(latency_ms: float, threshold_ms: float) -> float:
    return max((step * threshold_ms for step in STEPS if step * threshold_ms <= latency_ms), default=0.0)


def _of_two(kind: str, link: int, node: str, peer: str, least_ms: float) -> str:
    params = {"link": link, "node": node, "peer": peer}
    if kind == DOWN:
        return Message("Link {link} between {node} and {peer} is down.", **params)
    return Message("High latency on link {link} from {node} to {peer} (over {ms} ms).", ms=f"{least_ms:g}", **params)


def _of_node(kind: str, link: int, node: str, count: int, total: int, least_ms: float) -> str:
    params = {"link": link, "node": node, "count": count, "total": total}
    if kind == DOWN:
        return Message("Link {link} of {node} is down to {count} of {total} nodes.", **params)
    return Message(
        "High latency on link {link} of {node} (over {ms} ms to {count} of {total} nodes).",
        ms=f"{least_ms:g}",
        **params,
    )
