"""Which guests depend on the deployed Ceph cluster, and whether it can serve them."""

from __future__ import annotations

import time
from collections.abc import Callable, Collection

from cluster.ceph import config, downtime, failures, placement
from cluster.ceph.maps import Maps
from cluster.guests.config import GuestConfig
from cluster.guests.requirements import requirements
from cluster.message import Message
from cluster.model import ClusterState, NodeState
from cluster.node.ceph.assembly import Ceph
from cluster.node.guests.config.files import GuestFiles
from cluster.storage.ceph import usage
from cluster.storage.definition import Storage

PEERING_S = 120.0  # after that, an inactive placement group may belong to another pool, or never recover


class GuestStorage:
    def __init__(self, ceph: Ceph, files: GuestFiles, state: Callable[[], ClusterState | None]) -> None:
        self._ceph, self._store, self._files, self._state = ceph, ceph.context.store, files, state
        self._unavailable_s = time.monotonic()

    def is_deployed(self) -> bool:
        return config.is_established(self._store.tree)

    def storages(self) -> set[str]:
        return {each.name for each in self._ceph.storages.all() if not each.disabled} if self.is_deployed() else set()

    def blocked(self, maps: Maps, failed: Collection[str]) -> set[str]:
        """The storages whose I/O would stop without these nodes."""
        impact = failures.impact(maps, failed)
        pools, has_mds = set(impact.blocked), impact.has_metadata_server
        return {
            each.name
            for each in self._ceph.storages.all()
            if pools & _pools(each, maps) or (each.kind == "cephfs" and not has_mds)
        }

    def running_on(self, node: NodeState, storages: set[str]) -> list[int]:
        """The node's running guests that use one of the storages."""
        running = (each.guest_id for each in node.machines if storages and self._files.kind(each.guest_id))
        return [each for each in running if self._used(GuestConfig(main=self._files.settings(each)), storages)]

    def stranded(
        self, guest_ids: Collection[int], failed: Collection[str], proposed: GuestConfig | None = None
    ) -> dict[int, str]:
        """The guests that no node could start after the failure of these nodes, each with the reason."""
        if (maps := self._ceph.watch.peek()) is None:
            states = (node.storage(name) for node in self._others() for name in self.storages())
            is_cut_off = any(each and each.active for each in states)  # then this node cannot judge
            blocked = set() if is_cut_off else self.storages()
        else:
            blocked = self.blocked(maps, failed)
        reason = Message("The guest's Ceph storage would be unavailable.")
        if proposed is not None:
            return dict.fromkeys(guest_ids, reason) if self._used(proposed, blocked) else {}
        guests = filter(self._files.kind, guest_ids)
        affected = (each for each in guests if self._used(GuestConfig(main=self._files.settings(each)), blocked))
        return dict.fromkeys(affected, reason)

    def outage(self, guest: GuestConfig) -> str:
        """Why Ceph cannot serve the guest on any node, if so."""
        if not (used := self._used(guest, self.storages())):
            return ""
        if (maps := self._ceph.watch.latest()) is None:
            if any(all((its := node.storage(each)) and its.active for each in used) for node in self._others()):
                return ""  # only this node is cut off, so HA should try another one
            self._unavailable_s = time.monotonic()
            return Message("Waiting for Ceph's monitors.")
        if maps.is_active:
            return ""
        if used & self.blocked(maps, ()):
            self._unavailable_s = time.monotonic()
            return Message("Waiting for more of Ceph's daemons to start.")
        is_peering = any("active" not in each.split("+") or "stale" in each for each in maps.pg_states)
        if is_peering and time.monotonic() < self._unavailable_s + PEERING_S:
            return Message("Waiting for Ceph's placement groups to become active.")
        return ""

    def is_server(self) -> bool:
        return bool(placement.daemons_of(self._store.tree, self._files.node))

    def dependents(self) -> list[str]:
        """The other nodes whose guests would hang if this host went down, together with those that are going."""
        if not self.is_server() or (maps := self._ceph.watch.latest()) is None:
            return []
        blocked = self.blocked(maps, {self._files.node, *downtime.read(self._store.tree).absences})
        return [each.name for each in self._others() if self.running_on(each, blocked)]

    def _others(self) -> list[NodeState]:
        return [each for each in state.nodes if each.online and not each.local] if (state := self._state()) else []

    def _used(self, guest: GuestConfig, storages: set[str]) -> set[str]:
        if not storages:
            return set()
        needed = requirements(guest)
        volumes = [*needed.paths, *(f"{each}:" for each in needed.storages)]
        return {each for each in storages if usage.any_below(volumes, self._ceph.storages.prefixes(each))}


def _pools(storage: Storage, maps: Maps) -> set[str]:
    settings = storage.properties
    if storage.kind == "rbd":
        return {settings.get("pool", "rbd"), settings.get("data-pool", "")}
    named = (each for each in maps.file_systems if settings.get("fs-name") in (None, each.name))
    return {pool for each in named for pool in (each.metadata_pool, *each.data_pools)}
