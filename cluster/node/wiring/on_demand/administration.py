"""Constructs the handlers of host settings, updates, shells, ACME and failure analysis."""

from __future__ import annotations

from cluster.node.acme.account_handlers import AccountHandlers
from cluster.node.acme.handlers import AcmeHandlers
from cluster.node.acme.plugin_handlers import PluginHandlers
from cluster.node.alerts.notification_handlers import NotificationHandlers
from cluster.node.console_offers import Offers
from cluster.node.host.handlers import HostHandlers
from cluster.node.power.handlers import HostPowerHandlers
from cluster.node.shell.handlers import ShellHandlers
from cluster.node.store.api_store import ApiStore
from cluster.node.updates.handlers import UpdateHandlers
from cluster.node.updates.releases.handlers import ReleaseHandlers
from cluster.node.what_if.ceph import CephSimulator
from cluster.node.what_if.handlers import WhatIfHandlers
from cluster.node.wiring.services import Services


def build_handlers(node: Services) -> list[object]:
    name, rights, store = node.options.name, node.access.rights, ApiStore(node.local_store)
    state, open_line = node.publisher.current, node.peer_lines.open
    ceph = node.ceph_integration
    simulator = CephSimulator(store, node.ceph.watch.latest, ceph.storage, state, rights)
    return [
        HostHandlers(name, rights, node.system, store, node.forwarding),
        HostPowerHandlers(
            name, node.system, state, node.guests, node.ha_files, node.cluster_log, rights, ceph.downtime
        ),
        UpdateHandlers(name, node.updates, state, open_line, node.cluster_log, rights),
        ReleaseHandlers(name, node.updates, state, open_line, node.uploads, node.tasks, node.cluster_log),
        ShellHandlers(node.shells, Offers(node.tasks, "vncshell"), node.forwarding, open_line, node.keys),
        AcmeHandlers(name, node.acme, rights),
        AccountHandlers(store, node.acme.authority, node.tasks, rights),
        PluginHandlers(store, rights),
        NotificationHandlers(node.alerting, store, state, rights),
        WhatIfHandlers(node.local_store.document, simulator),
    ]
