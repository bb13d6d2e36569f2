"""The order in which a lease is taken, renewed and used, step by step on one tree."""

import pytest

from cluster.availability import status
from cluster.availability.effects import Ended, Guard, Propose, Renew, Sight
from cluster.availability.files import Files
from cluster.availability.lease import Lease
from cluster.availability.status import UNHEARD, Fence, Status
from cluster.availability.timing import Timing
from cluster.node.store.operations import writes
from cluster.replica.operations import Command
from cluster.replica.tree import Tree

GUEST = frozenset({"vm:100"})


class Node:
    def __init__(self) -> None:
        self.tree = Tree()
        self.lease = Lease("alpha", Files(lambda: self.tree))
        self.sight = Sight(100.0, 0, Timing(4), True, frozenset(), dict, running=GUEST)

    def step(self, at_s: float = 0.0) -> list:
        self.sight.clock_s = at_s or self.sight.clock_s
        return self.lease.step(self.sight, UNHEARD, GUEST, set(), linger=True)

    def end(self, effect, error: str = "") -> None:
        if isinstance(effect, Propose) and not error:
            self.tree.apply(Command("", 1, 0, "", "", effect.operations))
        self.lease.ended(Ended(effect, error, 4), self.sight)

    def settle(self) -> list:
        done = []
        while effects := self.step():
            for effect in effects:
                self.end(effect)
                done.append(type(effect))
        return done


@pytest.fixture
def node() -> Node:
    found = Node()
    assert found.settle() == [Propose, Renew, Guard, Propose]
    return found


def test_a_running_guest_is_pledged_last_and_then_nothing_is_written(node: Node) -> None:
    assert (node.lease.pledge.guards, node.lease.pledge.watchdog_s) == (("vm:100",), 4)
    node.sight.clock_s = 102
    assert node.settle() == [Renew, Guard] and node.lease.told == Guard(114, GUEST)


def test_a_renewal_counts_from_before_it_was_asked_for(node: Node) -> None:
    (renewal,) = node.step(102)
    node.sight.clock_s = 109
    node.end(renewal)
    assert Guard(114, GUEST) in node.step()


def test_a_renewal_that_fails_or_finds_the_lease_revoked_is_none(node: Node) -> None:
    node.end(*node.step(102), "no majority")
    (renewal,) = node.step(103)
    revoked = status.render(Status(fences={"alpha": Fence(1, 0)}))
    node.tree.apply(Command("", 2, 0, "", "", tuple(writes({status.PATH: revoked}))))
    node.end(renewal)
    assert node.step() == [] and node.lease.told == Guard(112, GUEST) and not node.lease.is_valid(112)


def test_a_guest_starts_only_when_a_lapse_would_reset_the_host(node: Node) -> None:
    node.sight.busy = GUEST
    assert not node.lease.covers("vm:100", 100)
    assert node.settle() == [Guard] and node.lease.covers("vm:100", 100) and not node.lease.covers("vm:100", 112)


def test_a_hypervisor_that_does_not_answer_keeps_the_lease_and_means_a_reset(node: Node) -> None:
    node.sight.running, node.sight.unseen, node.sight.clock_s = frozenset(), frozenset({"vm"}), 200
    node.settle()
    assert node.lease.told == Guard(212, GUEST, reset=True)


def test_an_idle_lease_is_given_back_after_the_watchdog_has_stood_down(node: Node) -> None:
    node.sight.running, node.sight.clock_s = frozenset(), 200
    assert node.settle() == [Guard, Propose] and node.lease.is_at_rest
    assert node.tree.find(status.lock_path("alpha")) is None
