"""The wire's router: rings, groups, partitions and mismatched configurations."""

import pytest

from cluster.engine import wire_frames as frames
from cluster.engine.wire_router import GROUPS_MAX, Port, Router
from cluster.errors import Conflict, InvalidInput

EVERYONE = frozenset({1, 2, 3})


class Listener:
    """A connected node that records its frames."""

    def __init__(self, router: Router, node_id: int, sequence: int = 0, nodes: frozenset[int] = EVERYONE) -> None:
        self.received: list[frames.FromWire] = []
        self.port = Port(node_id, 100 + node_id, nodes, self._receive)
        router.attach(self.port, sequence)

    def _receive(self, frame: bytes) -> None:
        (body,) = frames.Reader().feed(frame)
        self.received.append(frames.decode_from_wire(body))

    def drain(self) -> list[frames.FromWire]:
        received, self.received = self.received, []
        return received


@pytest.fixture
def router() -> Router:
    return Router()


def drain_all(*listeners: Listener) -> list[list[frames.FromWire]]:
    return [listener.drain() for listener in listeners]


def test_each_node_that_comes_or_goes_makes_a_new_ring_for_all(router):
    alpha = Listener(router, 1)
    beta = Listener(router, 2)
    assert alpha.drain() == [frames.Ring(4, 1, [1]), frames.Ring(8, 1, [1, 2])]
    assert beta.drain() == [frames.Ring(8, 1, [1, 2])]
    router.detach(alpha.port)
    assert beta.drain() == [frames.Ring(12, 2, [2])]
    router.detach(alpha.port)
    assert beta.drain() == []


def test_a_ring_is_newer_than_any_its_nodes_have_seen(router):
    Listener(router, 1, sequence=40)
    beta = Listener(router, 2, sequence=1000)
    assert beta.drain() == [frames.Ring(1004, 1, [1, 2])]


def test_a_node_id_can_be_connected_only_once(router):
    alpha = Listener(router, 1)
    alpha.drain()
    with pytest.raises(Conflict):
        Listener(router, 1)
    assert alpha.drain() == []


def test_a_join_or_leave_sends_a_view_in_the_same_ring(router):
    alpha, beta, gamma = (Listener(router, node_id) for node_id in (1, 2, 3))
    drain_all(alpha, beta, gamma)
    router.join(beta.port, "config")
    router.join(alpha.port, "config")
    router.join(alpha.port, "config")
    both = frames.View("config", 12, 1, [(1, 101), (2, 102)])
    assert drain_all(alpha, beta, gamma) == [[both], [frames.View("config", 12, 1, [(2, 102)]), both], []]
    router.leave(alpha.port, "config")
    assert drain_all(alpha, beta, gamma) == [[], [frames.View("config", 12, 1, [(2, 102)])], []]


def test_a_new_ring_precedes_its_views(router):
    alpha = Listener(router, 1)
    router.join(alpha.port, "config")
    router.join(alpha.port, "status")
    alpha.drain()
    Listener(router, 2)
    assert alpha.drain() == [
        frames.Ring(8, 1, [1, 2]),
        frames.View("config", 8, 1, [(1, 101)]),
        frames.View("status", 8, 1, [(1, 101)]),
    ]


def test_a_message_goes_to_the_members_in_the_senders_ring_and_back_to_the_sender(router):
    alpha, beta, gamma = (Listener(router, node_id) for node_id in (1, 2, 3))
    for listener in (alpha, beta):
        router.join(listener.port, "config")
    drain_all(alpha, beta, gamma)
    router.send(alpha.port, "config", b"one")
    router.send(gamma.port, "config", b"from no member")
    message = frames.Message("config", 1, 101, b"one")
    assert drain_all(alpha, beta, gamma) == [[message], [message], []]


def test_a_split_leaves_the_side_that_did_not_change_alone_and_a_heal_joins_all(router):
    alpha, beta = Listener(router, 1), Listener(router, 2)
    for listener in (alpha, beta):
        router.join(listener.port, "config")
    drain_all(alpha, beta)
    router.split([[1], [2]])
    assert alpha.drain() == [frames.Ring(12, 1, [1]), frames.View("config", 12, 1, [(1, 101)])]
    assert beta.drain() == [frames.Ring(16, 2, [2]), frames.View("config", 16, 2, [(2, 102)])]
    router.send(alpha.port, "config", b"alone")
    assert (len(alpha.drain()), beta.drain()) == (1, [])
    gamma = Listener(router, 3)
    assert drain_all(alpha, beta, gamma) == [[], [], [frames.Ring(20, 3, [3])]]
    router.split([])
    assert alpha.drain()[0] == beta.drain()[0] == gamma.drain()[0] == frames.Ring(24, 1, [1, 2, 3])


def test_nodes_connect_only_if_each_lists_the_other(router):
    alpha = Listener(router, 1, nodes=frozenset({1, 2}))
    beta = Listener(router, 2, nodes=frozenset({1, 2}))
    gamma = Listener(router, 3)
    assert alpha.drain()[-1] == beta.drain()[-1] == frames.Ring(8, 1, [1, 2])
    assert gamma.drain() == [frames.Ring(12, 3, [3])]
    router.set_nodes(alpha.port, EVERYONE)
    assert drain_all(alpha, beta, gamma) == [[], [], []], "beta does not know gamma yet"
    router.set_nodes(beta.port, EVERYONE)
    assert drain_all(alpha, beta, gamma) == [[frames.Ring(16, 1, [1, 2, 3])]] * 3
    router.set_nodes(alpha.port, {1, 2})
    router.set_nodes(beta.port, {1, 2})
    assert gamma.drain()[-1].nodes == [3], "one who was removed is alone"


def test_a_reload_reaches_the_whole_ring(router):
    alpha, beta = Listener(router, 1), Listener(router, 2)
    drain_all(alpha, beta)
    router.reload(beta.port, 7)
    assert drain_all(alpha, beta) == [[frames.Reloaded(7)]] * 2


def test_the_number_of_groups_is_limited(router):
    alpha = Listener(router, 1)
    for number in range(GROUPS_MAX):
        router.join(alpha.port, f"group-{number}")
    with pytest.raises(InvalidInput):
        router.join(alpha.port, "one-more")
