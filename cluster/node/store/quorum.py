"""Whether this node has quorum, and what it knows about its configuration when it has none."""

from __future__ import annotations

import errno
from collections.abc import Callable
from dataclasses import dataclass

from cluster.errors import Busy, NoQuorum, Unavailable
from cluster.message import Message
from cluster.model import ClusterState
from cluster.node.store.local_store import LocalStore
from cluster.replica.operations import AnyOperation
from cluster.replica.replica import Phase

CONFIRM_S = 30.0  # covers a membership change


def store_failure(store: LocalStore) -> str:
    """The cause and the fix if the node is read-only for a reason of its own, whatever the votes are."""
    if not store.is_open or store.replica.phase is not Phase.FAILED:
        return ""
    if store.replica.failed_errno == errno.ENOSPC:
        return Message("The node's disk is full. Free up disk space first.")
    return Message("The node's configuration store has failed. Fix the cause that the banner shows first.")


@dataclass(frozen=True)
class StoreQuorum:
    """The store's majority counts, not corosync's. `removal` returns a notice if this node is no longer a member."""

    store: LocalStore
    state: Callable[[], ClusterState | None]
    removal: Callable[[], str]
    refusal: Callable[[], str]

    def exclusion(self) -> str:
        """Why this node may no longer be a member. After a key rotation, it cannot verify a notice of its removal."""
        return self.removal() or ("" if self.is_overridden() else self.refusal())

    async def leads(self) -> bool:
        return self.is_present() and self.store.node_id() == min(self.store.replica.members) and await self.confirm()

    def is_present(self) -> bool:
        return self.store.is_open and self.store.replica.writable

    async def confirm(self) -> bool:
        """Costs a round trip, because a node that was just cut off has not noticed it yet."""
        if not self.store.is_open:
            return False
        try:
            await self.store.driver.barrier(CONFIRM_S)
        except (NoQuorum, Busy, Unavailable):
            return False
        return True

    def is_overridden(self) -> bool:
        """Whether an administrator has lowered the expected votes on this node far enough."""
        state = self.state()
        return bool(state and state.lowered and state.quorum and state.quorum.quorate)

    def failure(self) -> str:
        return store_failure(self.store)

    def has_failed_alone(self) -> bool:
        """Whether this is a standalone node that cannot write, and so has no other node to wait for."""
        return self.store.is_open and not self.store.clustered and self.store.replica.phase is Phase.FAILED

    def others_are_off(self) -> bool:
        return not self.store.clustered or self.is_overridden()

    def uncommitted(self) -> list[AnyOperation]:
        return self.store.replica.machine.uncommitted_operations()
