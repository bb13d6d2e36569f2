"""Two mutants that count a QDevice's vote for writes: always, or only directly after a writable view.

Like `corosync-qnetd`, the witness is stateless and votes for the larger partition. It counts only in clusters with an
even number of votes. docs/decisions/replica.md explains why the real replica ignores it.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from contextlib import ExitStack
from typing import Any
from unittest.mock import patch

from cluster.replica import electorate, view_change
from cluster.replica.effects import Effect
from cluster.replica.events import Event, ViewChanged
from cluster.replica.messages import State
from cluster.replica.replica import EVENT_HANDLERS, Phase, Replica
from cluster.replica.sync import Choice, NoChoice, choose
from cluster.replica.view_change import ViewChange
from tests.simulation.network import Network

Votes = Mapping[int, int]


class Witness:
    """`side` are the nodes it votes for, and `counts` whether the current replica counts that vote."""

    def __init__(self, only_after_writable: bool) -> None:
        self.only_after_writable = only_after_writable
        self.side: set[int] = set()
        self.counts = True

    def choose_side(self, network: Network) -> None:
        sides: dict[int, set[int]] = {}
        for node_id, host in network.hosts.items():
            if host.up:
                sides.setdefault(network.side[node_id], set()).add(node_id)
        most = max(map(len, sides.values()), default=0)
        self.side = network.rng.choice([nodes for _, nodes in sorted(sides.items()) if len(nodes) == most] or [set()])

    def needed(self, votes: Votes) -> int:
        return (sum(votes.values()) + self._weight(votes)) // 2 + 1

    def present(self, votes: Votes, nodes: Collection[int]) -> int:
        here = [node_id for node_id in votes if node_id in nodes]
        own = self._weight(votes) if here and self.counts and self.side.issuperset(here) else 0
        return sum(votes[node_id] for node_id in here) + own

    def _weight(self, votes: Votes) -> int:
        return 1 - sum(votes.values()) % 2

    def is_majority(self, votes: Votes, nodes: Collection[int]) -> bool:
        return bool(votes) and self.present(votes, nodes) >= self.needed(votes)

    def index_held(self, votes: Votes, held: Mapping[int, int]) -> int:
        indexes = sorted({held.get(node_id, 0) for node_id in votes}, reverse=True)
        for index in indexes:
            if self.is_majority(votes, [node_id for node_id in votes if held.get(node_id, 0) >= index]):
                return index
        return 0


def counting(stack: ExitStack, *, only_after_writable: bool) -> None:
    witness = Witness(only_after_writable)

    def reform(self: Network, number: int) -> None:
        if number == self._reforms:
            witness.choose_side(self)
        original_reform(self, number)

    def on_view(self: Replica, event: ViewChanged, effects: list[Effect]) -> None:
        self.contact = "writable" if self.phase is Phase.ACTIVE else ""
        original_on_view(self, event, effects)

    def step(self: Replica, event: Event) -> list[Effect]:
        witness.counts = getattr(self, "witness_counts", False)
        return original_step(self, event)

    def choose_with_it(
        states: Mapping[int, State], uuid: str, ring_sequence: int, lost_node: int = 0
    ) -> Choice | NoChoice:
        witness.counts = False
        outcome = choose(states, uuid, ring_sequence, lost_node)
        may_count = not only_after_writable or all(state.contact for state in states.values())
        if isinstance(outcome, NoChoice) and may_count:
            witness.counts = True
            outcome = choose(states, uuid, ring_sequence, lost_node)
        return outcome

    def choose_and_remember(self: ViewChange, effects: list[Effect], lost_node: int = 0) -> None:
        original_choose(self, effects, lost_node)
        self.witness_counts = witness.counts  # type: ignore[attr-defined]

    original_reform, original_on_view, original_step = Network._reform, Replica._on_view_changed, Replica.step
    original_choose, original_sees = ViewChange._choose, electorate.intersects_every_majority
    patches: list[tuple[Any, str, Any]] = [
        (electorate, "needed", witness.needed),
        (electorate, "is_majority", witness.is_majority),
        (electorate, "majority_flushed_index", witness.index_held),
        (electorate, "intersects_every_majority",
         lambda votes, nodes: original_sees(votes, nodes) or witness.is_majority(votes, nodes)),
        (Network, "_reform", reform),
        (Replica, "step", step),
        (view_change, "choose", choose_with_it),
        (ViewChange, "_choose", choose_and_remember),
    ]  # fmt: skip
    for owner, name, value in patches:
        stack.enter_context(patch.object(owner, name, value))
    stack.enter_context(patch.dict(EVENT_HANDLERS, {ViewChanged: on_view}))


def witness_vote_counts(stack: ExitStack) -> None:
    counting(stack, only_after_writable=False)


def witness_vote_counts_out_of_a_writable_view(stack: ExitStack) -> None:
    counting(stack, only_after_writable=True)
