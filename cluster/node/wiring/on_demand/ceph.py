"""Constructs the handlers of Ceph's API."""

from __future__ import annotations

from cluster.node.ceph.handlers.daemon_handlers import DaemonHandlers
from cluster.node.ceph.handlers.osd_handlers import OsdHandlers
from cluster.node.ceph.handlers.pool_handlers import CephPoolHandlers
from cluster.node.ceph.handlers.report_handlers import ReportHandlers
from cluster.node.ceph.handlers.setup_handlers import SetupHandlers
from cluster.node.ceph.operations.handlers import CephOperationHandlers
from cluster.node.storage.scan_handlers import ScanHandlers
from cluster.node.wiring.services import Services


def build_handlers(node: Services) -> list[object]:
    scans = ScanHandlers(node.options, node.storages, node.volumes, node.access.directory.read)
    return [
        CephOperationHandlers(node.ceph_operations, node.access.rights),
        ReportHandlers(node.ceph, node.tasks, scans.report, node.options.simulates_ceph),
        SetupHandlers(node.ceph, node.tasks, node.ceph_operations.connected_nodes),
        *(kind(node.ceph, node.tasks) for kind in (DaemonHandlers, OsdHandlers, CephPoolHandlers)),
    ]
