"""Chooses the best fully connected majority. The same input gives the same result on every node."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from functools import lru_cache

from cluster.membership.partitions.reports import Standing

Pair = tuple[int, int]
STEPS_MAX = 2000  # finding a clique is exponential; after this many steps, the best one so far is taken


def choose(nodes: Mapping[int, Standing], broken: Iterable[Pair], needed_votes: int) -> frozenset[int]:
    """Empty if there is no such majority. A link that is broken in one direction counts as broken."""
    return _search(tuple(sorted(nodes.items())), frozenset(broken), needed_votes)


def cut_from(node_id: int, broken: Iterable[Pair]) -> set[int]:
    return {other for pair in broken if node_id in pair for other in pair} - {node_id}


@lru_cache(maxsize=4)
def _search(standings: tuple[tuple[int, Standing], ...], broken: frozenset[Pair], needed_votes: int) -> frozenset[int]:
    nodes = dict(standings)
    conflicts = {each: cut_from(each, broken) for each in nodes}
    best, best_rank, pending = frozenset[int](), _rank((), nodes), [frozenset(nodes)]
    for _ in range(STEPS_MAX):
        if not pending:
            break
        group = pending.pop()
        if sum(nodes[each].votes for each in group) < needed_votes or (rank := _rank(group, nodes)) <= best_rank:
            continue  # no subset has more votes or a higher rank
        count, worst = max((len(conflicts[each] & group), each) for each in group)
        if count:
            pending += sorted([group - {worst}, group - conflicts[worst]], key=lambda each: _rank(each, nodes))
        else:
            best, best_rank = group, rank
    return best


def _rank(group: Collection[int], nodes: Mapping[int, Standing]) -> tuple[int, ...]:
    members = [nodes[each] for each in group]
    return (
        sum(each.ha_guests for each in members),
        len(members),
        sum(each.guests for each in members),
        sum(not each.is_witness for each in members),
        *(-each for each in sorted(group)),
    )
