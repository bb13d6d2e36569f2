"""The wire's routing for one cluster: forms rings, tracks groups and orders messages. Pure.

Each event is queued for all its receivers before the next one is handled, which gives total order and virtual
synchrony. As with corosync, two nodes are connected only if each has the other in its configuration.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field

from cluster.engine.wire_frames import Message, Reloaded, Ring, View, encode
from cluster.errors import Conflict, InvalidInput

GROUPS_MAX = 16  # groups one node may be in
SEQUENCE_STEP = 4  # as corosync counts its rings


@dataclass(eq=False, slots=True)
class Port:
    """A connected node. `send` queues a frame, and must not call back into the router."""

    node_id: int
    pid: int
    nodes: frozenset[int]
    send: Callable[[bytes], None]
    groups: set[str] = field(default_factory=set)
    partition: Partition | None = None


@dataclass(eq=False, slots=True)
class Partition:
    """The ports that share a ring, sorted by node ID."""

    ports: tuple[Port, ...]
    sequence: int

    @property
    def representative(self) -> int:
        return self.ports[0].node_id


class Router:
    def __init__(self) -> None:
        self.ports: dict[int, Port] = {}
        self._partitions: list[Partition] = []
        self._side_of: dict[int, int] = {}
        self._sequence = 0

    def attach(self, port: Port, sequence: int) -> None:
        """`sequence` is the node's highest ring sequence. Raises `Conflict` if its ID is in use."""
        if port.node_id in self.ports:
            raise Conflict(f"A node with id {port.node_id} is already connected.")
        self.ports[port.node_id] = port
        self._sequence = max(self._sequence, sequence)
        self._form_rings()

    def detach(self, port: Port) -> None:
        if self.ports.get(port.node_id) is port:
            del self.ports[port.node_id]
            self._form_rings()

    def set_nodes(self, port: Port, nodes: Iterable[int]) -> None:
        port.nodes = frozenset(nodes)
        self._form_rings()

    def split(self, sides: Sequence[Sequence[int]]) -> None:
        self._side_of = {node_id: number for number, side in enumerate(sides) for node_id in side}
        self._form_rings()

    def join(self, port: Port, group: str) -> None:
        """Raises `InvalidInput` when the node is in too many groups."""
        if group in port.groups:
            return
        if len(port.groups) >= GROUPS_MAX:
            raise InvalidInput(f"A node may be in at most {GROUPS_MAX} groups.")
        port.groups.add(group)
        self._send_view(_partition_of(port), group)

    def leave(self, port: Port, group: str) -> None:
        if group in port.groups:
            port.groups.remove(group)
            self._send_view(_partition_of(port), group)

    def send(self, port: Port, group: str, payload: bytes) -> None:
        """Deliver to the group's members in the sender's ring, including the sender. Ignores non-members."""
        if group in port.groups:
            message = Message(group, port.node_id, port.pid, payload)
            self._broadcast(_members(_partition_of(port), group), encode(message))

    def reload(self, port: Port, version: int) -> None:
        self._broadcast(_partition_of(port).ports, encode(Reloaded(version)))

    def _form_rings(self) -> None:
        """Form a new ring for each partition whose nodes have changed."""
        existing = {partition.ports: partition for partition in self._partitions}
        cliques = self._cliques()
        self._partitions = [existing.get(ports) or self._new_ring(ports) for ports in cliques]

    def _cliques(self) -> list[tuple[Port, ...]]:
        """Divide the nodes into fully connected sets, greedily by node ID."""
        cliques: list[list[Port]] = []
        for node_id in sorted(self.ports):
            port = self.ports[node_id]
            for clique in cliques:
                if all(self._are_connected(port, other) for other in clique):
                    clique.append(port)
                    break
            else:
                cliques.append([port])
        return [tuple(ports) for ports in cliques]

    def _are_connected(self, one: Port, other: Port) -> bool:
        same_side = self._side_of.get(one.node_id) == self._side_of.get(other.node_id)
        return same_side and one.node_id in other.nodes and other.node_id in one.nodes

    def _new_ring(self, ports: tuple[Port, ...]) -> Partition:
        self._sequence += SEQUENCE_STEP
        partition = Partition(ports, self._sequence)
        for port in ports:
            port.partition = partition
        ring = Ring(partition.sequence, partition.representative, [port.node_id for port in ports])
        self._broadcast(ports, encode(ring))
        for group in sorted(set().union(*(port.groups for port in ports))):
            self._send_view(partition, group)
        return partition

    def _send_view(self, partition: Partition, group: str) -> None:
        members = _members(partition, group)
        listed = [(port.node_id, port.pid) for port in members]
        self._broadcast(members, encode(View(group, partition.sequence, partition.representative, listed)))

    def _broadcast(self, ports: Iterable[Port], frame: bytes) -> None:
        for port in ports:
            port.send(frame)


def _members(partition: Partition, group: str) -> list[Port]:
    return [port for port in partition.ports if group in port.groups]


def _partition_of(port: Port) -> Partition:
    assert port.partition is not None, "a port is in a ring from the moment it is attached"
    return port.partition
