"""Ceph's cached state on this node, for pages, alerts and metrics. Changes are published under the topic `ceph`.

Every node polls Ceph itself, so this works without Quire's quorum. A node without Ceph imports none of the polling.
"""

from __future__ import annotations

import asyncio
import logging
import time
from typing import TYPE_CHECKING

from cluster.alerts.condition import Condition
from cluster.ceph import config
from cluster.ceph.maps import Maps
from cluster.ceph.summary_types import Summary
from cluster.deadline import wait_for_event
from cluster.errors import NotFound
from cluster.message import Message
from cluster.node.ceph.client import CephClient
from cluster.node.ceph.host.interface import CephHost
from cluster.node.lifecycle import NodeService
from cluster.node.options import Options
from cluster.node.signals import Signal
from cluster.node.status.publisher import Publisher
from cluster.node.status.schedule import BEAT_S, until_beat_s
from cluster.node.storage.watch import StorageWatch
from cluster.node.store.local_store import LocalStore

if TYPE_CHECKING:
    from cluster.node.ceph.deployed import DeployedCluster
    from cluster.node.ceph.external import ExternalClusters

PAUSE_S = 0.1  # between two polls, however often a refresh is requested
REFRESH_S = 2.0  # how long a summary waits for a requested refresh
# A clean cluster is polled less often once its state has been unused for IDLE_AFTER_S. IDLE_POLL_S is shorter than
# the life of an idle worker process, and than a gap in the charts.
IDLE_AFTER_S, IDLE_POLL_S = 15.0, 4 * BEAT_S

log = logging.getLogger(__name__)


class CephWatch(NodeService):
    def __init__(
        self,
        options: Options,
        store: LocalStore,
        host: CephHost,
        client: CephClient,
        storages: StorageWatch,
        publisher: Publisher,
    ) -> None:
        self._options, self._store, self._host, self._client = options, store, host, client
        self._storages, self._publisher = storages, publisher
        self.polled: Signal[[]] = Signal()
        self._deployment: config.Deployment | None = None
        self._deployed: DeployedCluster | None = None
        self._external: ExternalClusters | None = None
        self._is_due, self._is_fresh = asyncio.Event(), asyncio.Event()
        self._used_s, self._wake = time.monotonic(), asyncio.Event()
        store.committed.connect(lambda _changes, _whole: self._follow_store())
        store.phase_changed.connect(self._follow_store)
        store.phase_changed.connect(self._note_use)  # a node may have failed

    def latest(self) -> Maps | None:
        """None without Ceph, and while it does not respond. Includes the stopped managers and metadata servers."""
        self._note_use()
        return self.peek()

    def peek(self) -> Maps | None:
        """Like `latest`, for periodic readers, which must not keep an idle cluster at the full polling rate."""
        return self._deployed.observer.maps if self._deployed else None

    def refresh_soon(self) -> None:
        self._is_fresh.clear()
        self._is_due.set()
        self._wake.set()
        self._note_use()

    def conditions(self) -> tuple[Condition, ...]:
        return self._deployed.conditions if self._deployed else ()

    async def watch(self) -> None:
        self._follow_store()
        while True:
            if self._deployed and self._is_due.is_set():
                self._deployed.observer.cache.clear()
            self._is_due.clear()
            self._wake.clear()
            if self._deployed is None:
                await self._is_due.wait()
                continue
            self._deployed.observer.cache.is_idle = self._is_idle()
            try:
                await self._deployed.poll()
            except Exception:  # it would stop the daemon on every node at once
                log.exception("Cannot evaluate Ceph's status.")
            self.polled.emit()
            if not self._wake.is_set():
                self._is_fresh.set()
            if self._is_idle():
                await wait_for_event(self._wake, until_beat_s(IDLE_POLL_S, time.time()))
            else:
                await asyncio.sleep(PAUSE_S)
                await wait_for_event(self._wake, until_beat_s(BEAT_S, time.time()))

    async def close(self) -> None:
        if self._external:
            await self._external.close()

    async def summary(self, storage: str = "") -> Summary:
        """Raises NotFound."""
        is_deployed, node = self._deployment is not None, self._options.name
        here = {each.name: each for each in self._storages.enabled() if each.kind in ("rbd", "cephfs")}
        others = [name for name, each in here.items() if each.properties.get("monhost") or not is_deployed]
        if storage and storage not in here:
            raise NotFound(Message("Node {node} has no such Ceph storage.", node=node))
        name = storage if storage in others else others[0] if others and not is_deployed else ""
        found = await (self._external_summary(name) if name else self._own_summary())
        return {**found, "is_deployed": is_deployed, "storage": name, "storages": others}

    def figures(self) -> dict[str, float]:
        return self._deployed.figures() if self._deployed else {}

    async def _own_summary(self) -> Summary:
        from cluster.ceph import health, summary

        if deployed := self._deployed:
            self._note_use()
            await wait_for_event(self._is_fresh, REFRESH_S)
            return deployed.summary()
        return summary.without_maps(health.without_monitors() if self._deployment else None)

    async def _external_summary(self, storage: str) -> Summary:
        from cluster.node.ceph.external import ExternalClusters

        self._external = self._external or ExternalClusters(self._options, self._storages, self._announce)
        return await self._external.summary(storage)

    def _is_idle(self) -> bool:
        maps = self.peek()
        if maps is None or time.monotonic() - self._used_s < IDLE_AFTER_S:
            return False
        are_up = all(each.is_up for each in maps.monitors) and all(each.is_up for each in maps.osds if each.is_in)
        return maps.is_clean and are_up

    def _note_use(self) -> None:
        if self._is_idle():
            self._is_fresh.clear()
            self._wake.set()
        self._used_s = time.monotonic()

    def _follow_store(self) -> None:
        if not self._store.is_open:
            return
        deployment = config.deployment(self._store.tree)
        if _identity(deployment) == _identity(self._deployment):
            return
        from cluster.node.ceph.deployed import DeployedCluster

        self._deployment, self._deployed = deployment, None
        if deployment and deployment.is_established:
            self._deployed = DeployedCluster(self._options, self._store, self._client, self._publisher, self._host)
        self.refresh_soon()
        self._announce()

    def _announce(self) -> None:
        self._publisher.publish("ceph", {})


def _identity(deployment: config.Deployment | None) -> tuple[str, bool] | None:
    return (deployment.fsid, deployment.is_established) if deployment else None
