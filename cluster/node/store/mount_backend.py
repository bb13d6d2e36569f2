"""Connects the FUSE mount to this node's tree, proposals and virtual files, and keeps the counters of `.version`."""

from __future__ import annotations

import logging
import time
from collections import Counter
from collections.abc import Callable, Sequence
from typing import Any

from cluster.errors import QuireError
from cluster.model import ClusterState
from cluster.node.engine.configuration_check import ConfigurationCheck
from cluster.node.status.keys import StatusKeys
from cluster.node.store import virtual_files
from cluster.node.store.local_store import LocalStore
from cluster.node.store.lock_ages import LockWatch
from cluster.node.store.operations import changed_paths
from cluster.replica.effects import Committed
from cluster.replica.guests import guest_id_of, place_of
from cluster.replica.locks import FOLDER, is_lock
from cluster.replica.operations import AnyOperation, Expire
from cluster.replica.tree import Tree

LogRows = list[dict[str, Any]]

TIMEOUT_S = 10.0
LOCKS = "/".join(FOLDER) + "/"

log = logging.getLogger(__name__)


class MountBackend:
    """Implements the mount's `StoreBackend`."""

    def __init__(
        self,
        node_name: str,
        local_store: LocalStore,
        keys: StatusKeys,
        state: Callable[[], ClusterState | None],
        log_rows: Callable[[int], LogRows],
        check: ConfigurationCheck,
        write_log: Callable[[str], None],
    ) -> None:
        self.node_name = node_name
        self._local_store, self._state, self._log_rows, self._keys = local_store, state, log_rows, keys
        self._check, self._write_log = check, write_log
        self._started_s = int(time.time())
        self._observed = Counter(dict.fromkeys(virtual_files.OBSERVED, 0))
        self._cluster_version = self._guest_version = 1
        self._members: object = None  # the last content of `.members`
        self._locks = LockWatch(time.monotonic)

    def tree(self) -> Tree:
        return self._local_store.tree

    def writable(self) -> bool:
        return self._local_store.replica.writable

    async def propose(self, operations: Sequence[AnyOperation], uid: int) -> None:
        """The caller receives only an errno, so the reason for rejecting a corosync.conf goes to the cluster log."""
        try:
            admitted = await self._check.admit(operations)
        except QuireError as error:
            self._write_log(f"rejected a change to corosync.conf by uid {uid} through the mount: {error.message}")
            raise
        await self._local_store.driver.propose(admitted, user=f"uid {uid}", door="mount", timeout_s=TIMEOUT_S)

    async def unlock(self, path: str, uid: int) -> bool:
        lock = self.tree().find(path)
        if lock is None or not is_lock(path.split("/"), is_dir=lock.is_dir):
            return False
        if self._locks.has_expired(lock):
            try:
                await self.propose([Expire(path, lock.version)], uid)
            except QuireError as error:
                log.info("The lock %s stays for now: %s", path, error.message)
        return True

    def virtual(self, name: str) -> bytes:
        state = self._state()
        if name == ".members" and state is not None:
            return virtual_files.members(state, self._cluster_version)
        if name == ".version":
            return virtual_files.version(
                self._started_s, self._cluster_version, self._guest_version, self._observed, self._key_versions(state)
            )
        if name == ".vmlist":
            return virtual_files.guests(self._local_store.tree, self._guest_version)
        if name == ".rrd" and state is not None:
            named = {node.name: node.sample for node in state.nodes if node.sample is not None}
            return virtual_files.samples(named, self._keys.rrd(), time.time())
        if name == ".clusterlog":
            return virtual_files.cluster_log(self._log_rows(virtual_files.LOG_ROWS_MAX))
        if name == ".debug":
            return virtual_files.debug(logging.getLogger().isEnabledFor(logging.DEBUG))
        return b""

    def set_debug(self, on: bool) -> None:
        logging.getLogger().setLevel(logging.DEBUG if on else logging.INFO)

    # --- version counters ---------------------------------------------------------------------------------------------

    def committed(self, changes: tuple[Committed, ...], whole: bool) -> None:
        if whole:
            self._observed.update(virtual_files.OBSERVED)
            self._guest_version += 1
        paths = list(changed_paths(changes))
        for path in paths:
            if path in self._observed:
                self._observed[path] += 1
            if _is_guest(path.split("/")):
                self._guest_version += 1
        if whole or any(path.startswith(LOCKS) for path in paths):
            self._locks.observe(self.tree())

    def on_cluster_state(self, state: ClusterState) -> None:
        members = (
            state.name,
            state.config_version,
            [(node.name, node.node_id, bool(node.online), node.address) for node in state.nodes],
        )
        if members != self._members:
            self._members = members
            self._cluster_version += 1

    def _key_versions(self, state: ClusterState | None) -> dict[str, dict[str, int]]:
        ids = {self.node_name: self._local_store.replica.node_id} | {
            node.name: node.node_id for node in (state.nodes if state is not None else ())
        }
        versions = {name: self._keys.versions(node_id) for name, node_id in ids.items()}
        return {name: of_node for name, of_node in versions.items() if of_node}


def _is_guest(parts: list[str]) -> bool:
    return guest_id_of(parts[-1]) is not None and place_of(parts[:-1]) is not None
