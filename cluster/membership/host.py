"""The interface through which workflows act on their node. `cluster/node/membership/host.py` implements it.

Every method has its own deadline, and either takes effect or raises, so a retry is safe. Any method may raise
Unavailable if the disk or the engine does not respond.

The rollback methods (`stop_engine`, `restore_configuration`, `restore_store`, `settle`) are idempotent. After `kill -9`
they run at startup, before the engine is started and the store is opened."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Protocol

from cluster.corosync.conf import Document
from cluster.engine.base import EngineStatus
from cluster.membership.tree_change import NOTHING, TreeChange
from cluster.model import Node, StoreState


@dataclass(frozen=True, slots=True)
class StoredFile:
    """`digest` is the SHA-1 that a conditional write expects."""

    data: bytes
    digest: str


class BaseHost(Protocol):
    """The methods that link changes and the witness setup also use."""

    async def store_read(self, path: str) -> StoredFile | None: ...

    async def store_state(self) -> StoreState:
        """The store is writable when it is synchronized, in a settled view that holds a majority."""

    async def online_nodes(self) -> frozenset[str]:
        """The configured nodes that are in the current membership, including this one."""

    async def check_configuration(self, conf: bytes) -> None:
        """Runs `corosync -t`. Raises InvalidInput with its output."""

    async def cluster_log(self, sentence: str) -> None:
        """Never raises."""


class Host(BaseHost, Protocol):
    name: str
    engine_name: str  # "corosync", "loopback" or "simulated"; only corosync forbids loopback addresses on links
    address: str  # the address the node's name resolves to; the default link uses it

    async def local_addresses(self) -> Mapping[str, str]:
        """Maps each address of this node to its network, like 10.0.0.1/24."""

    async def resolve(self, host_name: str) -> tuple[str, ...]:
        """Empty if the name does not resolve. A literal address resolves to itself."""

    async def configured_cluster(self) -> str:
        """The cluster's name; empty on a standalone node."""

    async def engine_status(self) -> EngineStatus:
        """`running` is also true for a corosync that Quire did not start."""

    async def reported_removed(self) -> bool:
        """Whether a member has reported that this node was removed, which the local store may not show."""

    async def answering_nodes(self) -> Mapping[str, tuple[str, ...]]:
        """The offline nodes that still respond, with the addresses at which they do."""

    async def addresses_with_certificate(self, node: Node) -> tuple[str, ...]:
        """The addresses of an offline node at which its certificate is still served."""

    async def read_local_configuration(self) -> bytes | None: ...

    async def read_local_key(self) -> bytes | None: ...

    async def generate_key(self) -> bytes: ...

    async def install_configuration(self, conf: bytes, key: bytes) -> None:
        """Atomically writes corosync.conf and authkey. The first call saves the previous files for the rollback."""

    async def remove_configuration(self) -> None:
        """Removes both files, and saves them for the rollback."""

    async def restore_configuration(self) -> None:
        """Restores the saved files with their modes, or their absence."""

    async def start_engine(self) -> None:
        """Starts corosync and joins the groups, without waiting for quorum."""

    async def stop_engine(self) -> None: ...

    async def running_machines(self) -> frozenset[int]:
        """The running guests whose IDs libvirt uses, so that the IDs cannot change."""

    async def store_paths(self, folder: str = "") -> tuple[str, ...]:
        """The files below `folder`, sorted."""

    async def store_clean(self, tree_change: TreeChange) -> None:
        """Applies the change atomically. Raises Conflict, NoQuorum, OutcomeUnknown."""

    async def store_is_pristine(self) -> bool:
        """Whether the store has only the keys and certificates that every new node generates."""

    async def cluster_uuid(self) -> str:
        """The UUID of the store's lineage."""

    async def backup_store(self) -> str:
        """Copies the store to `<state>/backup/` and returns the name of the copy. Ten copies are kept."""

    async def found_cluster(self, uuid: str, conf: bytes) -> None:
        """Turns the standalone store into that of cluster `uuid`, keeping its content. Idempotent; needs no engine."""

    async def adopt_cluster(self, uuid: str) -> None:
        """Empties the store, which then synchronizes only from cluster `uuid`. The previous ticket key is kept for
        `renew-after-join`."""

    async def separate_store(self, confirmed: bool) -> None:
        """Makes the store standalone, with a new lineage and new keys. With `confirmed` (the cluster has removed this
        node), also deletes the other nodes' directories. The engine must be stopped."""

    async def restore_store(self, backup: str, *, keep: bool = False) -> None:
        """Restores a backup, including its lineage, and then deletes it; a missing backup counts as restored. With
        `keep` the backup stays and its certificate is served. The engine must be stopped."""

    async def write_configuration(self, conf: bytes, expected_digest: str, withdrawn: str = "") -> None:
        """Commits corosync.conf and reloads it on all members. Raises NoQuorum, Conflict, OutcomeUnknown.

        `withdrawn` names a node whose incomplete join this write undoes. The majority is counted without that node,
        whose vote may be the missing one. That is safe: majorities that differ by one unit-vote node always overlap."""

    async def commit_removal(
        self, conf: bytes, expected_digest: str, node_id: int, tree_change: TreeChange = NOTHING
    ) -> None:
        """Commits a corosync.conf without `node_id`, together with `tree_change`, and waits until that node's vote no
        longer counts in the store. Does not reload corosync. Raises Unavailable if the vote still counts."""

    async def departing_names(self) -> tuple[str, ...]:
        """The nodes that are no longer listed, while the rest still needs their votes."""

    async def departing(self, name: str) -> Document | None:
        """If this is one of them, a corosync.conf that lists it."""

    async def may_go_on_without(self, node_id: int) -> bool:
        """Whether the store is read-only, but would be writable if that node were declared permanently lost."""

    async def members_before(self, release: str) -> tuple[str, ...]:
        """The online nodes that run an earlier release of Quire."""

    async def declare_gone(self, node_id: int) -> None:
        """Drops the vote of a permanently lost node. The store is writable when this returns."""

    async def activate_configuration(self) -> None:
        """Reloads corosync.conf on all members."""

    async def end_member(self, node_id: int) -> bool:
        """Has the engine kill that member, and returns whether it existed."""

    async def leave_groups(self) -> None:
        """Leaves the store and status groups, while the engine keeps running. Never raises."""

    async def refresh_certificate(self) -> str:
        """Issues this node's certificate from the cluster CA and returns its fingerprint. It is served after a short
        delay, so that open pages are notified first. Raises NoQuorum."""

    async def settle(self) -> None:
        """Discards the rollback data, and accepts the previous ticket key in `renew-after-join` for ten minutes."""
