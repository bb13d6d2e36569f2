"""Decides whether this node is locked out of the deployed Ceph, because it is no longer in that cluster."""

from __future__ import annotations

from collections.abc import Callable

from cluster.ceph import config
from cluster.errors import Conflict
from cluster.message import Message
from cluster.node.polling import until
from cluster.node.store.local_store import LocalStore
from cluster.replica.operations import Remove
from cluster.storage.ceph import lockout

QUORUM_S = 5.0  # every membership change pauses the store briefly
LEFT = Message(
    "Ceph belongs to the cluster that this node has left or was restored from. Join that cluster, or see "
    "'pveceph help unlock'."
)
STILL_MANAGES = Message(
    "This node would manage its former cluster's Ceph, and could delete the disks of that cluster's guests. Join that "
    "cluster, or reinstall this node. Use --gone-for-good only if that cluster will never run again."
)
STILL_CONFIGURED = Message(
    "This node still has storages on its former cluster's Ceph, and could delete the disks of that cluster's guests. "
    "Remove the storages. Use --gone-for-good only if that cluster will never run again."
)


class CephLockout:
    def __init__(self, store: LocalStore, removal_notice: Callable[[], str]) -> None:
        self._store, self._removal_notice = store, removal_notice

    def reason(self) -> str:
        """Empty unless this node is locked out."""
        return self._removal_notice() if self._store.tree.read(lockout.PATH) is None else LEFT

    def obstacle(self, storage: str) -> str:
        return self.reason() if storage in self._storages() else ""

    async def confirm_membership(self, storage: str) -> None:
        """A node without quorum may have been removed or replaced without a notice. Raises Unavailable."""
        if storage in self._storages():
            refusal = Message("Storage {name} cannot be changed while this node has no quorum.", name=storage)
            await until(lambda: self._store.is_open and self._store.replica.writable, QUORUM_S, refusal)

    async def lift(self, user: str, *, is_cluster_lost: bool) -> None:
        """Repeatable. Raises Conflict."""
        if notice := self._removal_notice():
            raise Conflict(notice)
        if not self.reason():
            return
        if not is_cluster_lost and config.is_deployed(self._store.tree):
            raise Conflict(STILL_MANAGES)
        if not is_cluster_lost and self._storages():
            raise Conflict(STILL_CONFIGURED)
        await self._store.driver.propose([Remove(lockout.PATH, missing_ok=True)], user=user, door="api")

    def _storages(self) -> frozenset[str]:
        return lockout.storages(self._store.tree.read)
