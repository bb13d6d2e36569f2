"""All of Ceph's services on a node. They may be constructed while the daemon runs, so none has a `startup`."""

from __future__ import annotations

from dataclasses import dataclass

from cluster.node.ceph.assembly import Ceph
from cluster.node.ceph.integration import CephIntegration
from cluster.node.ceph.operations.service import CephOperations
from cluster.node.lifecycle import NodeService


@dataclass(frozen=True)
class CephSubsystem:
    ceph: Ceph
    operations: CephOperations
    integration: CephIntegration

    def in_start_order(self) -> list[NodeService]:
        return [*self.ceph.in_start_order(), self.integration.downtime, self.integration.memory, self.operations]
