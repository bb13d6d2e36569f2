"""Chooses a view's epoch and history from its members' States, with the same result on every member.

The source is the longest history, by (epoch of the last entry, index). A majority promises an epoch on disk before
any write in it, so a minority, an old database or a restored backup cannot be ahead.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass

from cluster.message import Message
from cluster.replica import electorate as votes
from cluster.replica.events import HistoryFetched
from cluster.replica.forks import safe_sources
from cluster.replica.log import is_chain
from cluster.replica.messages import InForce, Point, State

EPOCHS_PER_RING = 1 << 20  # regroupings within one ring; the ring's sequence is the upper part of an epoch
FORKED = Message(
    "The nodes have different last changes, and either may have been acknowledged. Start the missing nodes. "
    "If their data is lost, create a new cluster from one of the remaining nodes."
)


@dataclass(frozen=True, slots=True)
class Choice:
    """The outcome of a view's States: install `epoch` on the history that ends at `want`, as node `source` has it.
    `gone` is the voter without which it begins, because somebody declared that it never comes back; 0 for none.

    Somebody knows that it is committed up to `committed`; those who do not could perhaps never find out by themselves,
    because the votes that once decided it are gone.
    """

    source: int
    contact: str
    want: Point
    committed: Point
    epoch: int
    electorates: tuple[InForce, ...]
    present_votes: int
    needed_votes: int
    gone: int = 0


@dataclass(frozen=True, slots=True)
class Impasse:
    """Nobody may write in this view; `reason` is a sentence."""

    reason: str
    present_votes: int = 0
    needed_votes: int = 0


def choose(states: Mapping[int, State], uuid: str, ring_sequence: int, gone: int = 0) -> Choice | Impasse:
    """Choose from the States of one view. Nodes of another cluster do not count.

    A majority must be there to write; half, when a voter that is not here was declared `gone` for good. What was
    committed must be known from those that have a store: a blank one votes, but has forgotten what it kept.
    """
    ours = {node_id: state for node_id, state in states.items() if state.uuid == uuid}
    holders = {node_id: state for node_id, state in ours.items() if not state.blank}
    if not holders:
        return Impasse(Message("No node that is present has the cluster's store yet."))
    # A node of release 0.3.0 sends no hashes, and must reach the same choice.
    sources = safe_sources(holders) if all(state.hashes for state in ours.values()) else holders
    source = max(
        sources or holders, key=lambda node_id: (holders[node_id].last.epoch, holders[node_id].last.index, -node_id)
    )
    reach = holders[source].last.index
    committed = max(
        (one.commit for one in holders.values() if one.commit.index <= reach), key=lambda point: point.index
    )
    electorates = in_force(holders[source].electorates, committed.index)
    enough = _may_go_on(electorates, ours, holders)
    if enough or gone not in electorates[-1].votes or gone in states:
        gone = 0
    elif _may_go_on(without := votes.without(electorates, gone), ours, holders):
        electorates, enough = without, True
    last = electorates[-1].votes
    if not enough:
        present, needed = votes.present(last, holders), votes.needed(last)
        return Impasse(
            Message("{present} of the {needed} votes needed to write are present.", present=present, needed=needed),
            present,
            needed,
        )
    if not sources:
        return Impasse(FORKED, votes.present(last, holders), sum(last.values()))
    highest = max(state.promised for state in ours.values())
    epoch = max(ring_sequence * EPOCHS_PER_RING, highest + 1)
    chosen, present, needed = holders[source], votes.present(last, ours), votes.needed(last)
    return Choice(source, chosen.contact, chosen.last, committed, epoch, electorates, present, needed, gone)


def _may_go_on(electorates: Sequence[InForce], ours: Collection[int], holders: Collection[int]) -> bool:
    return votes.are_enough(electorates, ours) and votes.all_see_what_a_majority_kept(electorates, holders)


def in_force(electorates: Sequence[InForce], committed: int) -> tuple[InForce, ...]:
    """The one that counts at a committed index, and those that would count after it."""
    past = sum(1 for one in electorates[1:] if one.since <= committed)
    return tuple(electorates[past:])


def fits(fetched: HistoryFetched, want: Point, epoch: int, ours: tuple[Point, ...]) -> bool:
    """Does a fetched history lead from something we have, or from a whole snapshot, to where it should?

    A snapshot may be past `want`, where the source has gone on writing in this epoch. When it is of another epoch, the
    source is in a later view, and this one is over.
    """
    start = fetched.snapshot.point if fetched.snapshot is not None else fetched.common
    if start is None or (fetched.snapshot is None and start not in ours) or not is_chain(start, fetched.entries):
        return False
    reached = fetched.entries[-1].point if fetched.entries else start
    gone_on = fetched.snapshot is not None and start.index > want.index and start.epoch == reached.epoch == epoch
    return reached == want or gone_on
