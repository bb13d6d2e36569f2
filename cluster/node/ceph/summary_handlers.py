"""Handlers for Ceph's cached state."""

from __future__ import annotations

from dataclasses import dataclass

from cluster.ceph.summary_types import Summary
from cluster.control.ceph_status_requests import CephFigures, CephSummary
from cluster.node.access import require
from cluster.node.access.rights import Rights
from cluster.node.ceph.loader import CephLoader
from cluster.node.dispatch import handles


def _may_audit(rights: Rights, request: CephSummary) -> None:
    rights.demand(request.user, "/", "Sys.Audit", "Datastore.Audit", one_is_enough=True)


@dataclass(frozen=True)
class CephSummaryHandlers:
    loader: CephLoader

    @handles(CephSummary, _may_audit)
    async def summary(self, request: CephSummary) -> Summary:
        ceph = (await self.loader.load()).ceph
        found = await ceph.watch.summary(request.storage)
        if found["is_deployed"] and not found["storage"] and (reason := ceph.lockout.reason()):
            from cluster.ceph.health import locked_out  # a node without Ceph never imports it

            return {**found, "checks": [locked_out(reason), *found["checks"]]}
        return found

    @handles(CephFigures, require.no_user)
    async def figures(self, request: CephFigures) -> dict[str, float]:
        return loaded.ceph.watch.figures() if (loaded := self.loader.loaded) else {}
