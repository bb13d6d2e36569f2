"""The status board: what each node says of itself in the `status` group, kept in memory and never on disk.

Announcements (name, address, certificate), samples, and who is there since when; entries of the cluster log and status
by key pass through to whoever keeps them. Replicas know nothing of it; pages are made from it. A node is online while
its daemon is a member of the group.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, TypeVar

from cluster.engine.base import Delivered, GroupChanged
from cluster.model import LinkState, MachineState, RingId, Sample, StorageState, TotemState, Unmet, WitnessSeen, runs
from cluster.node.signals import Signal
from cluster.node.status.guest_states import by_id
from cluster.node.status.messages import (
    Announcement,
    AnyMessage,
    Linked,
    Machines,
    Sampled,
    Stored,
    Trouble,
    Witnessed,
    messages,
)

M = TypeVar("M")


@dataclass(slots=True)
class Card:
    """What is known of one node. `since_s` is when `online` last changed, None before anything was heard."""

    online: bool = False
    since_s: float | None = None
    announcement: Announcement | None = None
    sample: Sample | None = None
    trouble: str = ""
    link_states: tuple[LinkState, ...] = ()
    totem: TotemState | None = None
    addresses: tuple[str, ...] = ()
    witness: WitnessSeen | None = None
    clock_apart_s: int = 0
    storages: tuple[StorageState, ...] = ()
    machines: tuple[MachineState, ...] = ()
    running_guests: int = 0
    no_machines: str = ""
    emulates: bool = False
    simulates: bool = False
    unmet: Unmet = ()
    waiting: tuple[tuple[int, str], ...] = ()
    guest_addresses: tuple[tuple[int, tuple[str, ...]], ...] = ()


class Board:
    """Cards by node ID. `changed` is called after every change that a page shows, `measured` after new figures."""

    def __init__(self, now_s: Callable[[], float], changed: Callable[[], None], measured: Callable[[], None]) -> None:
        self.now_s, self.changed, self.measured = now_s, changed, measured
        self.cards: dict[int, Card] = {}
        self.members = self.members_before = frozenset[int]()
        self._ring: RingId | None = None
        self.member_joined: Signal[[]] = Signal()
        self.sampled: Signal[[int, Sample]] = Signal()
        self.linked: Signal[[int, tuple[LinkState, ...]]] = Signal()
        self._received: defaultdict[type, Signal[[int, Any]]] = defaultdict(Signal)

    def subscribe(self, kind: type[M], listener: Callable[[int, M], object]) -> None:
        """The listener gets each message of this kind with its sender's node ID."""
        self._received[kind].connect(listener)

    def hear(self, event: GroupChanged | Delivered) -> None:
        if isinstance(event, GroupChanged):
            self._members_changed(frozenset(member.node_id for member in event.members), event.ring)
        else:
            for message in messages(event.payload):
                self.receive(event.sender.node_id, message)

    def lost(self) -> None:
        """The engine is gone: nobody is known to be there."""
        self._members_changed(frozenset())

    def card(self, node_id: int) -> Card:
        return self.cards.setdefault(node_id, Card())

    def forget(self, keep: frozenset[int]) -> None:
        """Drop the cards of nodes that are configured no longer."""
        for node_id in [known for known in self.cards if known not in keep]:
            del self.cards[node_id]

    def _members_changed(self, members: frozenset[int], ring: RingId | None = None) -> None:
        # A node that restarts within corosync's token timeout leaves and joins in one step: only the ring changes.
        arrived = members - self.members if ring == self._ring else members
        self._ring = ring
        for node_id in members | self.cards.keys():
            card = self.card(node_id)
            if card.online != (node_id in members) or card.since_s is None:
                card.online, card.since_s = node_id in members, self.now_s()
                card.addresses = () if card.online else card.addresses  # they may have changed while it was away
                card.link_states, card.totem, card.witness, card.storages = (), None, None, ()
                card.machines, card.no_machines, card.waiting, card.guest_addresses = (), "", (), ()
                card.running_guests = 0
        self.members_before, self.members = self.members, members
        if arrived:
            self.member_joined.emit()
        self.changed()

    def receive(self, node_id: int, message: AnyMessage) -> None:
        match message:
            case Sampled():
                self._sample_said(node_id, self.card(node_id), message)
            case Stored():
                self.card(node_id).storages = message.storages
                self.measured()
            case Machines():
                card, machines = self.card(node_id), by_id(message.machines)
                is_same = (runs(card.machines), card.waiting) == (runs(machines), message.waiting)
                show, card.waiting = self.measured if is_same else self.changed, message.waiting
                card.machines, card.no_machines, card.emulates = machines, message.problem, message.emulated
                card.simulates, card.guest_addresses = message.simulated, message.addresses
                card.unmet = message.unmet
                card.running_guests = sum(each.run == "running" for each in machines)
                show()
            case Linked():
                self._links_said(node_id, self.card(node_id), message)
            case Announcement() | Trouble() | Witnessed():
                if _note(self.card(node_id), message):  # else it is said again, for somebody new
                    self.changed()
        self._received[type(message)].emit(node_id, message)

    def _sample_said(self, node_id: int, card: Card, said: Sampled) -> None:
        card.sample = Sample(said.time_s, said.values)
        card.clock_apart_s = int(said.time_s - self.now_s())
        self.sampled.emit(node_id, card.sample)
        self.measured()

    def _links_said(self, node_id: int, card: Card, said: Linked) -> None:
        before = [state.standing for state in card.link_states]
        card.link_states, card.totem, card.addresses = said.links, said.totem, said.addresses
        self.linked.emit(node_id, said.links)
        if before == [state.standing for state in said.links]:
            self.measured()
        else:
            self.changed()


def _note(card: Card, said: Announcement | Trouble | Witnessed) -> bool:
    """→ whether that is news."""
    before = (card.announcement, card.trouble, card.witness)
    match said:
        case Announcement():
            card.announcement = said
        case Trouble():
            card.trouble = said.sentence
        case Witnessed():
            card.witness = said.seen
    return before != (card.announcement, card.trouble, card.witness)
