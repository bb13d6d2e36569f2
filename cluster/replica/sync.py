"""Chooses a view's epoch and history from its members' States, with the same result on every member.

The source is the most up-to-date log, by (epoch of the last entry, index). A majority promises an epoch on disk before
any write in it, so the log of a minority or of an old database cannot outrank a current one.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass

from cluster.message import Message
from cluster.replica import electorate as votes
from cluster.replica.events import HistoryFetched
from cluster.replica.forks import safe_sources
from cluster.replica.log import is_chain
from cluster.replica.messages import Point, State, VoterSet

EPOCHS_PER_RING = 1 << 20  # an epoch's upper bits are the ring's sequence; the lower ones count its views
FORKED = Message(
    "The nodes have different last changes, and either may have been acknowledged. Start the missing nodes. "
    "If their data is lost, create a new cluster from one of the remaining nodes."
)


@dataclass(frozen=True, slots=True)
class Choice:
    """Begin `epoch` on the log of node `source`, which ends at `want`. `lost_node`, unless 0, is removed first.

    `committed` is the highest commit point within that log. Every member adopts it, because the voters that committed
    it may have left the cluster.
    """

    source: int
    contact: str
    want: Point
    committed: Point
    epoch: int
    electorates: tuple[VoterSet, ...]
    present_votes: int
    needed_votes: int
    lost_node: int = 0


@dataclass(frozen=True, slots=True)
class NoChoice:
    """The view is read-only, for this reason."""

    reason: str
    present_votes: int = 0
    needed_votes: int = 0


def choose(states: Mapping[int, State], uuid: str, ring_sequence: int, lost_node: int = 0) -> Choice | NoChoice:
    """Choose from the States of one view. Nodes of another cluster are ignored.

    The members must be a quorum, if necessary without the absent `lost_node`. A blank node votes but has lost its
    entries, so the nodes with data must also intersect every majority.
    """
    ours = {node_id: state for node_id, state in states.items() if state.uuid == uuid}
    holders = {node_id: state for node_id, state in ours.items() if not state.blank}
    if not holders:
        return NoChoice(Message("No node that is present has the cluster's store yet."))
    # A node of release 0.3.0 sends no hashes, and must reach the same choice.
    sources = safe_sources(holders) if all(state.hashes for state in ours.values()) else holders
    source = max(
        sources or holders, key=lambda node_id: (holders[node_id].last.epoch, holders[node_id].last.index, -node_id)
    )
    last_index = holders[source].last.index
    committed = max(
        (each.commit for each in holders.values() if each.commit.index <= last_index), key=lambda point: point.index
    )
    electorates = in_force(holders[source].electorates, committed.index)
    has_quorum = _can_begin_epoch(electorates, ours, holders)
    if has_quorum or lost_node in states or all(lost_node not in each.votes for each in electorates):
        lost_node = 0
    elif _can_begin_epoch(reduced := votes.without_lost_node(electorates, lost_node), ours, holders):
        electorates, has_quorum = reduced, True
    last = electorates[-1].votes
    if not has_quorum:
        unmet = next((each.votes for each in electorates[::-1] if not votes.is_quorum((each,), holders)), last)
        present, needed = votes.present(unmet, holders), votes.needed(unmet)
        return NoChoice(
            Message("{present} of the {needed} votes needed to write are present.", present=present, needed=needed),
            present,
            needed,
        )
    if not sources:
        return NoChoice(FORKED, votes.present(last, holders), sum(last.values()))
    highest = max(state.promised for state in ours.values())
    epoch = max(ring_sequence * EPOCHS_PER_RING, highest + 1)
    chosen, present, needed = holders[source], votes.present(last, ours), votes.needed(last)
    return Choice(source, chosen.contact, chosen.last, committed, epoch, electorates, present, needed, lost_node)


def _can_begin_epoch(electorates: Sequence[VoterSet], ours: Collection[int], holders: Collection[int]) -> bool:
    return votes.is_quorum(electorates, ours) and votes.covers_committed_entries(electorates, holders)


def in_force(electorates: Sequence[VoterSet], committed: int) -> tuple[VoterSet, ...]:
    """The electorate at the committed index, and the pending ones after it."""
    past = sum(1 for each in electorates[1:] if each.since <= committed)
    return tuple(electorates[past:])


def is_valid_history(fetched: HistoryFetched, want: Point, epoch: int, ours: tuple[Point, ...]) -> bool:
    """Whether a fetched history is a valid chain from one of our points, or from a snapshot, to `want`.

    A snapshot may be past `want` if the source has already committed writes in this epoch. A snapshot of a later epoch
    means that this view has ended.
    """
    start = fetched.snapshot.point if fetched.snapshot is not None else fetched.common
    if start is None or (fetched.snapshot is None and start not in ours) or not is_chain(start, fetched.entries):
        return False
    reached = fetched.entries[-1].point if fetched.entries else start
    is_ahead = fetched.snapshot is not None and start.index > want.index and start.epoch == reached.epoch == epoch
    return reached == want or is_ahead
