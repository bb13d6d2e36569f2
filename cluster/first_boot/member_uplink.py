"""Copies the bond and the VLAN beneath a member's address for a new node. Pure. Errors name the API's parameters."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from msgspec.structs import replace

from cluster.first_boot.answer_network import checked_nic, nic_name
from cluster.first_boot.interfaces import MAC
from cluster.first_boot.network import renamed
from cluster.first_boot.record import HostRecord, is_restorable
from cluster.message import Message
from cluster.network.host import topology, values
from cluster.network.host.model import Addressing, Interface


@dataclass(frozen=True, slots=True)
class Uplink:
    """`interfaces` have no addresses, and begin with the one that gets the node's. `nic` is a name or MAC address."""

    interfaces: tuple[Interface, ...]
    nic: str
    nic_names: dict[str, str]  # the member's → the new node's


def of_member(member: HostRecord) -> tuple[list[Interface], list[Interface]]:
    """The bridges, VLANs and bonds from the address down, and their NICs. Empty if there is nothing to copy.

    A bridge keeps one port: the new node gets no STP, and a second port could form a loop."""
    layout = member.layout
    top = topology.holders(layout).get(member.address, "")
    path, below = list[Interface](), [layout[top]] if top and is_restorable(layout, top) else []
    while below and (step := min(below, key=lambda each: each.type == "eth")).type != "eth" and step not in path:
        path.append(step)
        below = [layout[each] for each in topology.lower(step) if topology.uplinks(layout, each)]
        if step.type == "bond":
            break
    is_on_nics = below and all(each.type == "eth" for each in below)
    if not is_on_nics or all(each.type == "bridge" for each in path):
        return [], []
    return path, below if path[-1].type == "bond" else below[:1]


def copied(member: HostRecord, given: str) -> Uplink | None:
    """`given` has the NICs that replace the member's, in the same order. A bond may get more or fewer."""
    path, old = of_member(member)
    if not path:
        return None
    words = values.words(given) if path[-1].type == "bond" else filter(None, [given])
    wanted = list(dict.fromkeys(map(checked_nic, words))) or [each.name for each in old]
    if any(each.name in wanted for each in path):
        raise values.refused("nic", Message("Enter the name or the MAC address of a NIC."))
    nics = [replace(blank(old[0]), name=nic_name(each), mac=each if MAC.fullmatch(each) else "") for each in wanted]
    names = {before.name: after.name for before, after in zip(old, nics, strict=False)}
    stack: Sequence[Interface] = nics
    for each in reversed(renamed([blank(each) for each in path], names)):
        ports = tuple(port.name for port in (nics if each.type == "bond" else stack[:1]))
        stack = [_with_ports(each, ports), *stack]
    return Uplink(tuple(stack), wanted[0], names)


def blank(interface: Interface) -> Interface:
    """Without what identifies the member."""
    return replace(interface, mac="", ipv4=Addressing(), ipv6=Addressing())


def _with_ports(interface: Interface, ports: tuple[str, ...]) -> Interface:
    if interface.type == "vlan":
        return interface
    return replace(
        interface, ports=ports, bond_primary=interface.bond_primary if interface.bond_primary in ports else ""
    )
