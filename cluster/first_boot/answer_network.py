"""The addresses and interfaces of a generated answer file. Pure. Errors name the API's parameters."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from ipaddress import IPv4Interface, IPv6Interface

from cluster.first_boot.interfaces import MAC, NAME
from cluster.first_boot.network import refusal
from cluster.first_boot.record import HostRecord
from cluster.message import Message
from cluster.network.host import topology
from cluster.network.host.model import Interface
from cluster.network.host.values import refused

Address = IPv4Interface | IPv6Interface
ANY_NIC = "uplink"  # in checks, the port that the installer will choose


@dataclass(frozen=True, slots=True)
class Network:
    """The installer sets up `address` on `nic`, a name or MAC address. The first boot adds the `interfaces`."""

    address: Address
    gateway: str
    nic: str
    links: dict[int, str]
    interfaces: tuple[Interface, ...]
    warnings: tuple[str, ...] = ()
    skipped: tuple[Interface, ...] = ()  # as recorded; they are restored in part or not at all


def located(record: HostRecord, address: str) -> tuple[Address, Interface] | tuple[None, None]:
    """The address with its prefix length, and its interface."""
    if (holder := record.layout.get(topology.holders(record.layout).get(address, ""))) is None:
        return None, None
    return next(each for each in topology.held(holder) if str(each.ip) == address), holder


def layout_refusal(bridge: Interface, wanted: Sequence[Interface]) -> str:
    """On a server that has every NIC that the file names."""
    unlisted = {name for each in (bridge, *wanted) for name in topology.lower(each)} - {each.name for each in wanted}
    nics = dict.fromkeys(unlisted, "") | {each.name: each.mac for each in wanted if each.type == "eth"}
    return refusal(bridge, nics, wanted)


def family_of(address: Address) -> topology.Family:
    return "ipv4" if address.version == 4 else "ipv6"


def gateway_of(interface: Interface, address: Address) -> str:
    return topology.addressing(interface, family_of(address)).gateway


def checked_nic(text: str) -> str:
    if MAC.fullmatch(mac := text.lower().replace("-", ":")):
        return mac
    if text and (not NAME.fullmatch(text) or "." in text):
        raise refused("nic", Message("Enter the name or the MAC address of a NIC."))
    return text


def nic_name(nic: str) -> str:
    """A provisional name for a MAC address. The first boot replaces it with the real one."""
    return f"enx{nic.replace(':', '')}" if MAC.fullmatch(nic) else nic
