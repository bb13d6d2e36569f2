"""Monitors the Ceph cluster that Quire has deployed: its state, its alerts and the forecast of its usage."""

from __future__ import annotations

import contextlib
import time

from cluster.alerts.ceph_conditions import CephConditions
from cluster.alerts.condition import Condition
from cluster.ceph import config, health, networks, placement, summary
from cluster.ceph.locating import located
from cluster.ceph.maps import Maps
from cluster.ceph.summary_types import Finding, Summary
from cluster.errors import QuireError
from cluster.health import releases
from cluster.node.ceph.client import CephClient
from cluster.node.ceph.host.interface import CephHost
from cluster.node.ceph.lock import holder_of
from cluster.node.ceph.observer import Observer
from cluster.node.options import Options
from cluster.node.status.publisher import Publisher
from cluster.node.storage.history import UsageHistory
from cluster.node.store.local_store import LocalStore
from cluster.process.base import not_installed
from cluster.storage.usage import Usage

KNOWS_CEPH_ALERTS = "0.4.0"


class DeployedCluster:
    def __init__(
        self, options: Options, store: LocalStore, client: CephClient, publisher: Publisher, host: CephHost
    ) -> None:
        self._host = host
        self._local_cause: Finding | None = None
        self._node, self._store, self._publisher = options.name, store, publisher
        self.observer = Observer(client.command, lambda: publisher.publish("ceph", {}), self._located)
        self.conditions: tuple[Condition, ...] = ()
        self._alerts = CephConditions(options.name)
        self._history = UsageHistory(options.state_dir / "ceph-history.json")
        self._full_in_days: int | None = None

    async def poll(self) -> None:
        await self.observer.poll()
        maps = self.observer.maps
        if (cause := None if maps else await self._diagnose()) != self._local_cause:
            self._local_cause = cause
            self._publisher.publish("ceph", {})
        self.conditions = self._conditions(maps)
        if maps and maps.has_manager and maps.data_pools:
            stored, available = summary.stored_and_available(maps)
            usage = Usage(stored + available, stored, available)
            self._full_in_days = await self._history.days_until_full(maps.fsid, usage, time.time())

    def summary(self) -> Summary:
        found = self.observer.summary(self._full_in_days)
        return {**found, "checks": [self._local_cause]} if self._local_cause else found

    def figures(self) -> dict[str, float]:
        return summary.figures(self.observer.maps) if self.observer.has_result.is_set() else {}

    async def _diagnose(self) -> Finding | None:
        """Why this node could not reach even a healthy Ceph, if so."""
        if self.observer.problem == not_installed("rbd").message:
            return health.without_packages(self._node)
        network = config.setting(self._store.tree, "public_network")
        with contextlib.suppress(QuireError):
            if not networks.addresses_in(network, await self._host.addresses()):
                return health.without_address(self._node, network)
        return None

    def _located(self, maps: Maps) -> Maps:
        return located(maps, placement.all_entries(self._store.tree), with_stopped=True)

    def _conditions(self, maps: Maps | None) -> tuple[Condition, ...]:
        if maps is None and not placement.daemons_of(self._store.tree, self._node):
            return ()  # it need not have Ceph's packages or network
        return self._alerts.update(
            maps,
            self.observer.problem,
            time.monotonic(),
            is_busy=holder_of(self._store.tree, time.time()) is not None,
            has_older_nodes=bool(releases.upgrade_needed(self._publisher.current(), KNOWS_CEPH_ALERTS)),
        )
