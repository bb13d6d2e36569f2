"""Handlers for this host's time, DNS settings, config, services, packages and journal."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass

from cluster.control import host_requests as requests
from cluster.control.apt_requests import AptSources, ListAptSources
from cluster.node.access import require
from cluster.node.access.rights import Rights
from cluster.node.dispatch import handles
from cluster.node.forwarding import Forwarding
from cluster.node.guests.config.files import Store
from cluster.node.host import apt_sources, journal, node_config, packages, services, settings
from cluster.node.host.system import System
from cluster.node.membership import qdevice
from cluster.node.proposals import propose

# The fields of corosync-qdevice's status that API clients expect.
QDEVICE_KEYS = ("Algorithm", "Echo reply", "Last poll call", "Model", "QNetd host", "State", "Tie-breaker")


@dataclass(frozen=True)
class HostHandlers:
    node: str
    rights: Rights
    system: System
    store: Store
    forwarding: Forwarding

    @handles(requests.HostTime, require.no_user)
    async def time(self, request: requests.HostTime) -> requests.Clock:
        return self.system.clock()

    @handles(requests.SetTimeZone, require.active_user)
    async def set_time_zone(self, request: requests.SetTimeZone) -> None:
        self.rights.demand(request.user, f"/nodes/{self.node}", "Sys.Modify")
        await self.system.set_time_zone(await asyncio.to_thread(settings.checked_zone, request.timezone))

    @handles(requests.HostDns, require.no_user)
    async def dns(self, request: requests.HostDns) -> dict[str, str]:
        return self.system.dns()

    @handles(requests.SetDns, require.active_user)
    async def set_dns(self, request: requests.SetDns) -> None:
        self.rights.demand(request.user, f"/nodes/{self.node}", "Sys.Modify")
        servers = {"dns1": request.dns1, "dns2": request.dns2, "dns3": request.dns3}
        await asyncio.to_thread(self.system.set_dns, settings.checked_dns(request.search, servers))

    @handles(requests.SetNodeConfig, require.privilege("Sys.Modify", "/"))
    async def set_config(self, request: requests.SetNodeConfig) -> None:
        node, store = self.forwarding.locate(request.node).name, self.store
        await propose(
            store, lambda: node_config.changing(store.tree, node, request.values, request.digest), request.user
        )

    @handles(requests.HostNames, require.no_user)
    async def hosts_file(self, request: requests.HostNames) -> requests.Names:
        return settings.names()

    @handles(requests.HostServices, require.no_user)
    async def list_services(self, request: requests.HostServices) -> list[requests.Service]:
        return await asyncio.to_thread(services.list_services)

    @handles(requests.HostUpdates, require.no_user)
    async def updates(self, request: requests.HostUpdates) -> list[requests.PackageRow]:
        return await self.system.updates()

    @handles(requests.HostVersions, require.no_user)
    async def versions(self, request: requests.HostVersions) -> list[requests.InstalledPackage]:
        return await asyncio.to_thread(packages.versions)

    @handles(ListAptSources, require.active_user)
    async def repositories(self, request: ListAptSources) -> AptSources:
        self.rights.demand(request.user, f"/nodes/{self.node}", "Sys.Audit")
        return await asyncio.to_thread(apt_sources.read_sources, apt_sources.DIRECTORY)

    @handles(requests.HostJournal, require.active_user)
    async def read_journal(self, request: requests.HostJournal) -> requests.JournalPage:
        self.rights.demand(request.user, f"/nodes/{self.node}", "Sys.Syslog")
        return await asyncio.to_thread(journal.read, request)

    @handles(requests.QdeviceStatus, require.no_user)
    async def qdevice_status(self, request: requests.QdeviceStatus) -> dict[str, str]:
        return {key: text for key, text in (await qdevice.status()).items() if key in QDEVICE_KEYS}
