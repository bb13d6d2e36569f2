"""Which interfaces carry a node's cluster, migration and storage traffic, and where they compete."""

from __future__ import annotations

import ipaddress
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Literal

from cluster.formats.transport import Transport, Transports
from cluster.message import Message, listed
from cluster.network.host.model import Layout
from cluster.network.probes.model import Attachment

DEFAULT_MTU = 1500


@dataclass(frozen=True, slots=True)
class Use:
    role: Literal["corosync", "migration", "replication", "storage"]
    interface: str
    address: str
    link: int = 0


@dataclass(frozen=True)
class Usage:
    """`links` are this node's corosync addresses by link number, the preferred link first. `storage` has the local
    addresses of the connections to storage servers."""

    layout: Layout
    main_address: str
    links: Mapping[int, str]
    transports: Transports
    storage: Sequence[str] = ()

    def uses(self) -> list[Use]:
        owners = self._owners()
        found = [Use("corosync", owners.get(address, ""), address, link) for link, address in self.links.items()]
        if self.links:
            found += (
                Use("migration", owners.get(address, ""), address)
                for address in self._addresses(self.transports.migration)
            )
        if self.links and self.transports.replication.network != self.transports.migration.network:
            found += (
                Use("replication", owners.get(address, ""), address)
                for address in self._addresses(self.transports.replication)
            )
        found += (Use("storage", owners.get(address, ""), address) for address in sorted(set(self.storage)))
        return [use for use in found if use.interface]

    def warnings(self) -> list[str]:
        """Only for the preferred link: a fallback link on a shared network is better than none."""
        uses = self.uses()
        link = next((use for use in uses if use.role == "corosync" and use.link == next(iter(self.links))), None)
        if link is None:
            return []
        nics = self._nics(link.interface)
        shared = {use.role: nics & self._nics(use.interface) for use in uses if nics & self._nics(use.interface)}
        return [
            _sharing(role, link.link, listed(sorted(names))) for role, names in shared.items() if role != "corosync"
        ]

    def attachments(self) -> dict[str, Attachment]:
        """The hosts' own networks. Without a configured network, migration is not tested separately."""
        found = {f"link{link}": self.attachment(address) for link, address in self.links.items()}
        migration, replication = self.transports.migration, self.transports.replication
        if migration.network or migration.problem:
            found["migration"] = self._in_network(migration)
        if (replication.network, replication.problem) != (migration.network, migration.problem):
            found["replication"] = self._in_network(replication)
        return found

    def beside_only_link(self) -> list[str]:
        """The addresses whose NICs carry all of corosync's links."""
        owners = self._owners()
        links = [self._nics(owners.get(each, each)) for each in self.links.values()]
        addresses = dict.fromkeys([*owners, *self.links.values()]) if links else ()
        return [each for each in addresses if all(nics & self._nics(owners.get(each, each)) for nics in links)]

    def _in_network(self, transport: Transport) -> Attachment:
        if transport.problem:
            return Attachment(problem=transport.problem)
        addresses = self._addresses(transport)
        if len(addresses) == 1:
            return self.attachment(addresses[0])
        if addresses:
            return Attachment(problem=Message("It has several addresses in {network}.", network=transport.network))
        return Attachment(problem=Message("It has no address in {network}.", network=transport.network))

    def attachment(self, address: str) -> Attachment:
        interface = self.layout.get(self._owners().get(address, ""))
        return Attachment((interface.mtu or DEFAULT_MTU) if interface else 0, address)

    def _addresses(self, transport: Transport) -> list[str]:
        if not transport.network:
            return [] if transport.problem else [self.main_address]
        network = ipaddress.ip_network(transport.network)
        return [address for address in self._owners() if ipaddress.ip_address(address) in network]

    def _owners(self) -> dict[str, str]:
        return {
            str(ipaddress.ip_interface(cidr).ip): name
            for name, interface in self.layout.items()
            for family in (interface.ipv4, interface.ipv6)
            for cidr in (*family.addresses, *family.leased)
        }

    def _nics(self, name: str) -> set[str]:
        return set(self._lowest(name, set()))

    def _lowest(self, name: str, seen: set[str]) -> Iterator[str]:
        interface = self.layout.get(name)
        lower = [each for each in (*interface.ports, interface.vlan_parent) if each] if interface else []
        if not lower:
            yield name
        seen.add(name)
        for each in lower:
            if each not in seen:
                yield from self._lowest(each, seen)


def _sharing(role: str, link: int, nics: str) -> str:
    if role == "storage":
        return Message(
            "Corosync link {link} shares {nics} with storage traffic, which can delay it and cause fencing. "
            "Give corosync a NIC of its own.",
            link=link,
            nics=nics,
        )
    if role == "replication":
        return Message(
            "Corosync link {link} shares {nics} with replication traffic, which can delay it and cause fencing. "
            "Set a replication network on another NIC under Datacenter → Options.",
            link=link,
            nics=nics,
        )
    return Message(
        "Corosync link {link} shares {nics} with migration traffic, which can delay it and cause fencing. "
        "Set a migration network on another NIC under Datacenter → Options.",
        link=link,
        nics=nics,
    )
