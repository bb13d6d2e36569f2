"""Collects what depends on this host's network: corosync, Ceph, guests and SDN zones."""

from __future__ import annotations

import asyncio
import contextlib
import socket
from collections.abc import Awaitable, Callable, Iterator
from ipaddress import ip_address
from itertools import chain

from cluster.ceph import addresses as ceph_addresses
from cluster.ceph import placement
from cluster.corosync.names import is_literal
from cluster.deadline import time_limit
from cluster.errors import InvalidInput
from cluster.guests.keys import series_name
from cluster.guests.properties import parse_properties
from cluster.guests.vlans import vlan_of
from cluster.network.host.model import Links
from cluster.network.host.usage import GuestNic, Usage
from cluster.network.sdn.applied import applied
from cluster.network.sdn.model import Vnet
from cluster.node.guests.config.files import GuestFiles
from cluster.node.host import ceph_daemons
from cluster.node.options import Options
from cluster.node.store.local_store import LocalStore

RESOLVE_TIMEOUT_S = 3.0


class NetworkUsers:
    def __init__(
        self,
        options: Options,
        store: LocalStore,
        guests: GuestFiles,
        links: Callable[[], Awaitable[Links]],
    ) -> None:
        self._options, self._store, self._guests = options, store, guests
        self.links = links
        self._nics = guests.index(lambda guest_id: list(self._nics_of(guest_id)) if guests.is_here(guest_id) else None)

    def vnets(self) -> list[Vnet]:
        return [each for each in applied(self._store.tree.read).vnets.values() if each.zone.is_on(self._options.name)]

    async def usage(self, caller_address: str) -> Usage:
        tree, name = self._store.tree, self._options.name
        return Usage(
            links=await self.links(),
            corosync=await self._corosync_addresses(),
            node_address=self._options.address,
            caller_address=_plain(caller_address),
            nics=list(chain.from_iterable(self._nics().values())),
            zones=[each for each in applied(self._store.tree.read).zones.values() if each.is_on(self._options.name)],
            vnets=self.vnets(),
            ceph=(*ceph_addresses.subnets(tree.read), *ceph_addresses.of_monitors(tree.read, name)),
            ceph_in_use=await self._ceph_addresses(),
        )

    async def _ceph_addresses(self) -> tuple[str, ...]:
        if self._options.name not in placement.nodes(self._store.tree):
            return ()
        listening = await asyncio.to_thread(ceph_daemons.listening_addresses)
        return ceph_addresses.in_use(self._store.tree.read, self._options.name, listening)

    def _nics_of(self, guest_id: int) -> Iterator[GuestNic]:
        for key, value in self._guests.settings(guest_id).items():
            with contextlib.suppress(InvalidInput):  # the guest cannot start with such a NIC
                if series_name(key) == "net" and "bridge" in (nic := parse_properties(value)):
                    vlan = vlan_of(key, nic)
                    yield GuestNic(guest_id, nic["bridge"], vlan.tag if vlan else 0, vlan.trunks if vlan else ())

    async def _corosync_addresses(self) -> dict[int, str]:
        document = self._store.document()
        node = document.node(self._options.name) if document is not None else None
        return {link.number: await _resolved(link.address) for link in (node.links if node else ())}


async def _resolved(host: str) -> str:
    if is_literal(host):
        return _plain(host)
    with contextlib.suppress(OSError, UnicodeError):
        async with time_limit(RESOLVE_TIMEOUT_S):
            found = await asyncio.get_running_loop().getaddrinfo(host, None, type=socket.SOCK_DGRAM)
        addresses = (_plain(str(each[4][0])) for each in found)
        return next((each for each in addresses if not ip_address(each).is_loopback), host)
    return host


def _plain(text: str) -> str:
    """The canonical form of an address. A dual-stack socket reports IPv4 addresses as mapped ones."""
    if not is_literal(text):
        return text
    address = ip_address(text.partition("%")[0])
    return str(getattr(address, "ipv4_mapped", None) or address)
