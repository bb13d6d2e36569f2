"""Constructs Ceph's services. Only a node that needs them imports this module."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

from cluster.node.ceph.assembly import Ceph
from cluster.node.ceph.backend import make_backend
from cluster.node.ceph.client import CephClient
from cluster.node.ceph.host.interface import CephHost
from cluster.node.ceph.integration import CephIntegration
from cluster.node.ceph.operations.environment import OperationEnvironment
from cluster.node.ceph.operations.service import CephOperations
from cluster.node.ceph.subsystem import CephSubsystem
from cluster.node.host.system import System
from cluster.node.wiring.protection import ProtectionServices


def prepare(node: ProtectionServices, system: System) -> Callable[[], CephSubsystem]:
    """Imports the backend. It connects no signal, so it may run in a thread."""
    return partial(_construct, node, system, *make_backend(node.options, node.local_store, node.guests.files))


def _construct(node: ProtectionServices, system: System, host: CephHost, client: CephClient) -> CephSubsystem:
    options, store, publisher = node.options, node.local_store, node.publisher
    ceph = Ceph(
        options,
        host,
        client,
        store,
        publisher,
        node.access,
        node.storages,
        node.guests.files,
        node.ceph_lockout,
    )
    environment = OperationEnvironment(
        options=options,
        store=store,
        publisher=publisher,
        tasks=node.tasks,
        ceph=ceph,
        storages=node.storages,
        open_line=node.peer_lines.open,
        network_usage=node.network_test.usage,
        is_shutting_down=node.shutdown.has_begun,
    )
    return CephSubsystem(
        ceph,
        CephOperations(environment),
        CephIntegration(options, store, publisher.current, ceph, node.guests, node.ha_files, node.shutdown, system),
    )
