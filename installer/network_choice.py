"""Decides the node's name, its address and the port of vmbr0. Pure."""

from __future__ import annotations

import itertools
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from ipaddress import ip_address, ip_interface

from installer import filters, values
from installer.model import Addressing, Answer, Lease, Network, Nic
from installer.table import checking, refuse


@dataclass(frozen=True)
class HostNetwork:
    fqdn: str
    nic: Nic
    addressing: Addressing
    pinned: Mapping[str, str]  # MAC address → name
    warnings: tuple[str, ...]

    @property
    def port(self) -> str:
        return self.pinned.get(self.nic.mac, self.nic.name)

    @property
    def address(self) -> str:
        return self.addressing.cidr.partition("/")[0]

    @property
    def url(self) -> str:
        return f"https://[{self.address}]:8006/" if ":" in self.address else f"https://{self.address}:8006/"


def choose(answer: Answer, nics: Sequence[Nic]) -> HostNetwork:
    pinned = _pinned(answer.network, nics)
    nic, addressing = _port(answer.network, nics, pinned)
    own, warnings = ip_interface(addressing.cidr), []
    if nic.lease and nic.lease.addressing.cidr == addressing.cidr:
        warnings.append(f"The leased address {own.ip} becomes static. Reserve it for {nic.mac} on the DHCP server.")
    if not nic.carrier:
        warnings.append(f"{nic.name} has no link.")
    if nic.is_usb and not all(each.is_usb for each in nics):
        warnings.append(f"{nic.name} is a USB interface. On a server, that is usually the link to its BMC.")
    # Hosting providers route like this, so it is not an error.
    if addressing.gateway and (via := ip_address(addressing.gateway)) not in own.network and not via.is_link_local:
        warnings.append(f"The gateway {via} is outside {own.network}.")
    fqdn = answer.fqdn or _leased_name(nic.lease, answer.default_domain)
    if answer.default_domain and fqdn.partition(".")[2].lower() != answer.default_domain.lower():
        warnings.append("global.fqdn.domain has no effect: the DHCP server sent a domain.")
    return HostNetwork(fqdn, nic, addressing, pinned, tuple(warnings))


def describe(nic: Nic) -> str:
    lease = f"  DHCP {nic.lease.addressing.cidr}" if nic.lease else ""
    return f"{nic.name}  {nic.mac}  {'link up' if nic.carrier else 'no link'}{'  USB' if nic.is_usb else ''}{lease}"


def leased(nics: Sequence[Nic]) -> list[tuple[Nic, Lease]]:
    """Those with a gateway come first, and then those that are not USB."""
    found = ((nic, nic.lease) for nic in nics if nic.lease)
    return sorted(found, key=lambda each: (not each[1].addressing.gateway, each[0].is_usb))


def _port(network: Network, nics: Sequence[Nic], pinned: Mapping[str, str]) -> tuple[Nic, Addressing]:
    def is_selected(nic: Nic) -> bool:
        future = {"ID_NET_NAME": pinned[nic.mac]} if nic.mac in pinned else {}
        return not network.filter or any(filters.matches(network.filter, each) for each in (nic.udev, future))

    listing = "\n".join(f"  {describe(nic)}" for nic in nics) or "No network interface was found."
    matching = [nic for nic in nics if is_selected(nic)]
    if not matching:
        refuse("network.filter", f"No network interface matches.\n\n{listing}")
    if network.static:
        by_mac = {key: patterns for key, patterns in network.filter.items() if key == "ID_NET_NAME_MAC"}
        matching = [nic for nic in matching if filters.matches(by_mac, nic.udev)] or matching
    working = [nic for nic in matching if (nic.carrier if network.static else nic.lease)]
    candidates = [nic for nic in matching if not nic.is_usb] or matching
    connected = [nic for nic in candidates if nic in working]
    if working and not connected:
        reason = f"Only the USB interface {working[0].name} has a {'link' if network.static else 'lease'}"
        advice = "Connect another interface, or select one with filter.ID_NET_NAME."
        refuse("network.filter", f"{reason}, and it may lead to the server's BMC. {advice}\n\n{listing}")
    if not network.static:
        for nic, lease in leased(connected):
            return nic, lease.addressing
        refuse("network.source", f'No DHCP server responded. Check the cable, or use "from-answer".\n\n{listing}')
    if len(connected or candidates) > 1:
        refuse("network.filter", f"Several interfaces match. Select one with filter.ID_NET_NAME.\n\n{listing}")
    return (connected or candidates)[0], network.static


def _leased_name(lease: Lease | None, default_domain: str) -> str:
    if not lease or not lease.hostname:
        refuse("global.fqdn", "The DHCP server sent no host name. Set the name in the answer file.")
    host, _, domain = lease.hostname.partition(".")
    if not (domain := domain or lease.domain or default_domain):
        refuse("global.fqdn.domain", "The DHCP server sent no domain. Set this key.")
    with checking("global.fqdn (from DHCP)"):
        return values.fqdn(f"{host}.{domain}")


def _pinned(network: Network, nics: Sequence[Nic]) -> dict[str, str]:
    if (named := network.pinning) is None:
        return {}
    owners = {nic.name: nic.mac for nic in nics}
    for mac, name in named.items():
        if owners.get(name, mac) != mac:
            refuse("network.interface-name-pinning.mapping", f"Another interface is already named {name}.")
    free = (name for number in itertools.count() if (name := f"nic{number}") not in named.values())
    return {nic.mac: next(free) for nic in nics if nic.mac not in named} | dict(named)
