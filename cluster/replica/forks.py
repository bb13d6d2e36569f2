"""Chooses between logs that have different entries at one index of the same epoch.

At most one branch is in the agreed order. The others were delivered behind a gap, to a node that restarted or lost its
engine before it could drop them. See docs/decisions/replica.md.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Mapping

from cluster.replica import electorate as votes
from cluster.replica.messages import HASH_PREFIX_BYTES, State

Logs = Mapping[int, State]


def safe_sources(holders: Logs) -> Logs:
    """Candidate logs, of which the longest has every committed entry. Empty if a missing node is needed to decide."""
    epoch = max(state.last.epoch for state in holders.values())
    logs: Logs = {node_id: state for node_id, state in holders.items() if state.last.epoch == epoch}
    index = max(state.commit.index for state in logs.values())
    while branches := _branches(logs, index):
        logs = branches[0] if len(branches) == 1 else _resolve(branches, index, holders)
        index += 1
    return logs


def _branches(logs: Logs, index: int) -> list[Logs]:
    """The logs that reach this index, grouped by their entry there."""
    by_hash: dict[bytes, dict[int, State]] = defaultdict(dict)
    for node_id, state in sorted(logs.items()):
        start = (index - state.commit.index) * HASH_PREFIX_BYTES
        if prefix := state.hashes[start : start + HASH_PREFIX_BYTES]:
            by_hash[prefix][node_id] = state
    return list(by_hash.values())


def _resolve(branches: list[Logs], index: int, present: Collection[int]) -> Logs:
    """Prefer a branch that is known to be in the agreed order, then the only one that may have been committed."""
    ordered = [
        each for each in branches if any(max(state.ordered, state.commit.index) >= index for state in each.values())
    ]
    possible = [each for each in branches if _may_be_committed(each, index, present)]
    if not ordered and len(possible) > 1:
        return {}
    return max(ordered or possible or branches, key=lambda each: max(state.last.index for state in each.values()))


def _may_be_committed(branch: Logs, index: int, present: Collection[int]) -> bool:
    """Assumes that every missing voter has this entry."""
    first, *later = branch[min(branch)].electorates
    in_force = [first, *(each for each in later if each.since < index)][-1]
    return votes.is_quorum([in_force], {*branch, *(in_force.votes.keys() - present)})
