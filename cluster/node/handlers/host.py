"""Requests about this host: its time, names, services, journal and certificates."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Any

from cluster.control.conversation import Handler
from cluster.control.host_requests import (
    HostDns,
    HostJournal,
    HostNames,
    HostServices,
    HostTime,
    HostUpdates,
    HostVersions,
    NodeCertificates,
    QdeviceStatus,
)
from cluster.control.request import Request
from cluster.node.certificates.listing import list_certificates
from cluster.node.host import journal, packages, services, settings
from cluster.node.membership import qdevice

if TYPE_CHECKING:
    from cluster.node.parts import Parts

# Of what corosync-qdevice says, clients know these.
PROXMOX_KEYS = ("Algorithm", "Echo reply", "Last poll call", "Model", "QNetd host", "State", "Tie-breaker")


def handlers(node: Parts) -> dict[type[Request], Handler]:
    async def time(request: HostTime) -> Any:
        return settings.clock()

    async def dns(request: HostDns) -> Any:
        return settings.dns()

    async def names(request: HostNames) -> Any:
        return settings.names()

    async def list_services(request: HostServices) -> Any:
        return await asyncio.to_thread(services.list_services)

    async def updates(request: HostUpdates) -> Any:
        return await asyncio.to_thread(packages.updates)

    async def versions(request: HostVersions) -> Any:
        return await asyncio.to_thread(packages.versions)

    async def read_journal(request: HostJournal) -> Any:
        node.access.rights.demand(request.user, f"/nodes/{node.options.name}", "Sys.Syslog")
        return await asyncio.to_thread(journal.read, request)

    async def certificates(request: NodeCertificates) -> Any:
        return list_certificates(node.local_store.tree, node.options.name)

    async def qdevice_status(request: QdeviceStatus) -> Any:
        return {key: text for key, text in (await qdevice.status()).items() if key in PROXMOX_KEYS}

    return {
        HostTime: time,
        HostDns: dns,
        HostNames: names,
        HostServices: list_services,
        HostUpdates: updates,
        HostVersions: versions,
        HostJournal: read_journal,
        NodeCertificates: certificates,
        QdeviceStatus: qdevice_status,
    }
