"""Handlers for this host's time, DNS settings, services, packages and journal."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass

from cluster.control import host_requests as requests
from cluster.node.access import require
from cluster.node.access.rights import Rights
from cluster.node.dispatch import handles
from cluster.node.host import journal, packages, services, settings
from cluster.node.membership import qdevice

# The fields of corosync-qdevice's status that API clients expect.
QDEVICE_KEYS = ("Algorithm", "Echo reply", "Last poll call", "Model", "QNetd host", "State", "Tie-breaker")


@dataclass(frozen=True)
class HostHandlers:
    node: str
    rights: Rights

    @handles(requests.HostTime, require.no_user)
    async def time(self, request: requests.HostTime) -> requests.Clock:
        return settings.clock()

    @handles(requests.HostDns, require.no_user)
    async def dns(self, request: requests.HostDns) -> dict[str, str]:
        return settings.dns()

    @handles(requests.HostNames, require.no_user)
    async def hosts_file(self, request: requests.HostNames) -> requests.Names:
        return settings.names()

    @handles(requests.HostServices, require.no_user)
    async def list_services(self, request: requests.HostServices) -> list[requests.Service]:
        return await asyncio.to_thread(services.list_services)

    @handles(requests.HostUpdates, require.no_user)
    async def updates(self, request: requests.HostUpdates) -> list[requests.PackageRow]:
        return await asyncio.to_thread(packages.updates)

    @handles(requests.HostVersions, require.no_user)
    async def versions(self, request: requests.HostVersions) -> list[requests.InstalledPackage]:
        return await asyncio.to_thread(packages.versions)

    @handles(requests.HostJournal, require.active_user)
    async def read_journal(self, request: requests.HostJournal) -> requests.JournalPage:
        self.rights.demand(request.user, f"/nodes/{self.node}", "Sys.Syslog")
        return await asyncio.to_thread(journal.read, request)

    @handles(requests.QdeviceStatus, require.no_user)
    async def qdevice_status(self, request: requests.QdeviceStatus) -> dict[str, str]:
        return {key: text for key, text in (await qdevice.status()).items() if key in QDEVICE_KEYS}
