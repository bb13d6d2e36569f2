"""How a host's interfaces depend on each other, and which of them a change affects. Pure."""

from __future__ import annotations

from collections.abc import Iterable

from msgspec.structs import replace

from cluster.network.host.model import Addressing, Change, Interface, Layout
from cluster.network.host.topology import has_addresses


def addressing(interface: Interface | None, family: str) -> Addressing:
    if interface is None:
        return Addressing()
    return interface.ipv4 if family == "inet" else interface.ipv6


def lowers(interface: Interface) -> tuple[str, ...]:
    """The interfaces that this one is built on."""
    return (interface.vlan_parent,) if interface.vlan_parent else interface.ports


def master(layout: Layout, name: str) -> str:
    return next((each.name for each in layout.values() if name in each.ports), "")


def successor(change: Change, name: str) -> str:
    """The interface that has this one's addresses after the change."""
    return next((each.name for each in change.after.values() if each.addresses_from == name), name)


def handovers(change: Change) -> dict[str, str]:
    """The successor of each interface that keeps no address. It also gets the settings that the model lacks."""
    sources = sorted({each.addresses_from for each in change.after.values()} - {""})
    return {
        name: successor(change, name)
        for name in sources
        if name not in change.after or not has_addresses(change.after[name]) or master(change.after, name)
    }


def bottom_up(layout: Layout, names: Iterable[str]) -> list[str]:
    """Each interface after those that it is built on."""
    return sorted(names, key=lambda name: (len(below(layout, [name])), name))


def below(layout: Layout, names: Iterable[str]) -> set[str]:
    """Every interface that these are built on, directly or not."""
    found: set[str] = set()
    todo = list(names)
    while todo:
        if (interface := layout.get(todo.pop())) is not None:
            todo += set(lowers(interface)) - found
            found.update(lowers(interface))
    return found


def reconfigured(change: Change) -> set[str]:
    """The interfaces whose change concerns the running system: not just a comment, or turning autostart off."""
    found = set()
    for name in change.names:
        before, after = change.before.get(name), change.after.get(name)
        if before is None or after is None or after.autostart > before.autostart or _running(before) != _running(after):
            found.add(name)
    return found


def affected(change: Change) -> set[str]:
    """The reconfigured interfaces, the ports that they gain or lose, and everything that is built on those."""
    names = reconfigured(change)
    names |= {port for port in change.before if master(change.before, port) != master(change.after, port)}
    return names | {
        name for layout in (change.before, change.after) for name in layout if below(layout, [name]) & names
    }


def _running(interface: Interface) -> Interface:
    ipv4, ipv6 = replace(interface.ipv4, leased=()), replace(interface.ipv6, leased=())
    return replace(interface, ipv4=ipv4, ipv6=ipv6, comments="", autostart=True)
