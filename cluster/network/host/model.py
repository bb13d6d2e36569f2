"""A host's network interfaces, independent of the network manager that configures them."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Literal

import msgspec

Type = Literal["eth", "bridge", "bond", "vlan", "unknown"]
Method = Literal["manual", "static", "dhcp", "auto"]  # `auto` is IPv6 autoconfiguration


class Route(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """A static route other than the default one."""

    destination: str
    gateway: str = ""
    metric: int = 0


class Addressing(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The settings of one address family. They move as a whole when a bridge or bond takes over an interface."""

    method: Method = "manual"
    addresses: tuple[str, ...] = ()  # static ones, as 192.0.2.1/24; the first is the primary
    gateway: str = ""
    routes: tuple[Route, ...] = ()
    dns_servers: tuple[str, ...] = ()
    leased: tuple[str, ...] = ()  # the addresses that DHCP or autoconfiguration has assigned; not a setting


class Interface(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    name: str
    type: Type
    mac: str = ""  # a NIC's permanent address, or the one that a bridge or bond must use
    ipv4: Addressing = Addressing()
    ipv6: Addressing = Addressing()
    dns_domains: tuple[str, ...] = ()
    mtu: int = 0  # 0: not set
    autostart: bool = True
    ports: tuple[str, ...] = ()  # of a bridge or bond; never those of guests
    vlan_aware: bool = False
    vlan_ids: tuple[tuple[int, int], ...] = ()  # the ranges that a VLAN-aware bridge's ports carry
    bond_mode: str = ""
    bond_primary: str = ""
    bond_hash_policy: str = ""
    vlan_id: int = 0
    vlan_parent: str = ""
    forwarding: bool = False  # the host routes for the guests behind this interface
    proxy_arp: bool = False
    comments: str = ""
    addresses_from: str = ""  # in a change: the interface whose addresses and DHCP identity this one takes over
    read_only: str = ""  # why Quire cannot change this interface


Layout = Mapping[str, Interface]


class Change(msgspec.Struct, frozen=True):
    """Both layouts are complete."""

    before: dict[str, Interface]
    after: dict[str, Interface]

    @property
    def names(self) -> list[str]:
        """The interfaces that are added, changed or deleted."""
        return sorted(name for name in {*self.before, *self.after} if self.before.get(name) != self.after.get(name))


class Link(msgspec.Struct, frozen=True, kw_only=True):
    """The current state of an interface, as opposed to its settings."""

    active: bool = False
    carrier: bool = False
    physical: bool = False
    kind: str = ""  # `wlan` or `tunnel`, which are not types that can be configured
    speed_mbit: int = 0
    mtu: int = 0
    addresses: tuple[str, ...] = ()
    gateway: str = ""
    gateway6: str = ""
    guest_ports: tuple[str, ...] = ()
    active_member: str = ""
    miimon_ms: int = 100  # of a bond; the default is what a new bond gets
    alternative_names: tuple[str, ...] = ()
    stp: bool = False
    nat: bool = False
    advice: str = ""


Links = Mapping[str, Link]
