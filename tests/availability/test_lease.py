"""The order in which a lease is acquired, renewed and released, step by step on one tree."""

import pytest

from cluster.availability import status
from cluster.availability.effects import Completed, Observation, Propose, RenewLease, SetWatchdog
from cluster.availability.files import Files
from cluster.availability.lease import Lease
from cluster.availability.status import NO_REPORT, Fence, Status
from cluster.availability.timing import Timing
from cluster.node.store.operations import writes
from cluster.replica.operations import Command
from cluster.replica.tree import Tree

GUEST = frozenset({"vm:100"})


class Node:
    def __init__(self) -> None:
        self.tree = Tree()
        self.lease = Lease("alpha", Files(lambda: self.tree))
        self.observed = Observation(100.0, 0, Timing(4), True, frozenset(), dict, running=GUEST)

    def step(self, at_s: float = 0.0) -> list:
        self.observed.clock_s = at_s or self.observed.clock_s
        return self.lease.step(self.observed, NO_REPORT, GUEST, set(), linger=True)

    def complete(self, effect, error: str = "") -> None:
        if isinstance(effect, Propose) and not error:
            self.tree.apply(Command("", 1, 0, "", "", effect.operations))
        self.lease.on_completed(Completed(effect, error, 4), self.observed)

    def settle(self) -> list:
        done = []
        while effects := self.step():
            for effect in effects:
                self.complete(effect)
                done.append(type(effect))
        return done


@pytest.fixture
def node() -> Node:
    found = Node()
    assert found.settle() == [Propose, RenewLease, SetWatchdog, Propose]
    return found


def test_a_running_guest_is_published_as_guarded_last_and_renewals_write_nothing(node: Node) -> None:
    assert (node.lease.published.guards, node.lease.published.watchdog_s) == (("vm:100",), 4)
    node.observed.clock_s = 102
    assert node.settle() == [RenewLease, SetWatchdog] and node.lease.confirmed == SetWatchdog(114, GUEST)


def test_a_renewal_counts_from_the_start_of_its_read(node: Node) -> None:
    (renewal,) = node.step(102)
    node.observed.clock_s = 109
    node.complete(renewal)
    assert SetWatchdog(114, GUEST) in node.step()


def test_a_failed_or_revoked_renewal_does_not_extend_the_lease(node: Node) -> None:
    node.complete(*node.step(102), "no majority")
    (renewal,) = node.step(103)
    revoked = status.render(Status(fences={"alpha": Fence(1, 0)}))
    node.tree.apply(Command("", 2, 0, "", "", tuple(writes({status.PATH: revoked}))))
    node.complete(renewal)
    assert node.step() == [] and node.lease.confirmed == SetWatchdog(112, GUEST) and not node.lease.is_valid(112)


def test_a_guest_starts_only_when_expiry_would_reset_the_host(node: Node) -> None:
    node.observed.busy = GUEST
    assert not node.lease.covers("vm:100", 100)
    assert node.settle() == [SetWatchdog] and node.lease.covers("vm:100", 100) and not node.lease.covers("vm:100", 112)


def test_an_unresponsive_hypervisor_keeps_the_lease_and_requires_a_reset(node: Node) -> None:
    node.observed.running, node.observed.unknown_kinds, node.observed.clock_s = frozenset(), frozenset({"vm"}), 200
    node.settle()
    assert node.lease.confirmed == SetWatchdog(212, GUEST, reset=True)


def test_an_idle_lease_is_released_after_the_watchdog_is_disarmed(node: Node) -> None:
    node.observed.running, node.observed.clock_s = frozenset(), 200
    assert node.settle() == [SetWatchdog, Propose] and node.lease.is_released
    assert node.tree.find(status.lock_path("alpha")) is None
