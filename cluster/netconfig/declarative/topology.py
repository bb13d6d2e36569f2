"""How a change affects the interfaces around the changed ones. Pure."""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Collection, Iterable

from cluster.errors import InvalidInput
from cluster.message import Message
from cluster.network.host.model import Addressing, Change, Interface, Layout
from cluster.network.host.topology import has_addresses, master_of

Ranges = tuple[tuple[int, int], ...]
VIRTUAL = ("bridge", "bond", "vlan")
HASHING_MODES = ("802.3ad", "balance-xor")
VLAN_ID_MAX = 4094


def vlans_on(layout: Layout, name: str) -> list[Interface]:
    return [each for _, each in sorted(layout.items()) if each.type == "vlan" and each.vlan_parent == name]


def affected(change: Change) -> list[str]:
    """The changed interfaces with their ports and parents, whose files record these relations."""
    names = set(change.names)
    for layout in (change.before, change.after):
        for each in (layout[name] for name in change.names if name in layout):
            names.update(each.ports, (each.vlan_parent, each.addresses_from))
    return sorted(name for name in names if name in change.before or name in change.after)


def starts(layout: Layout, name: str) -> bool:
    """An interface starts at boot also if one above it does."""
    above = [*filter(None, [master_of(layout, name)]), *vlans_on(layout, name)]
    return layout[name].autostart or any(starts(layout, each.name) for each in above)


def is_replaced(old: Interface, new: Interface) -> bool:
    """Whether the kernel cannot turn one into the other."""
    return (old.type, old.vlan_id, old.vlan_parent) != (new.type, new.vlan_id, new.vlan_parent)


def reverse(change: Change) -> Change:
    return Change(change.after, change.before)


def donor(change: Change, name: str) -> str:
    """The interface that hands all its IP settings to this one, including those that the model does not have."""
    source = change.after[name].addresses_from
    return "" if source in change.after and has_addresses(change.after[source]) else source


def is_donor(change: Change, name: str) -> bool:
    return any(donor(change, each) == name for each in change.after)


def require_configured(change: Change, names: Iterable[str], configured: Collection[str], manager: str) -> None:
    """A manager cannot restore what it has not set up, so only unused NICs may be new to it."""
    for name in names:
        old = change.before.get(name)
        if old is None or name in configured:
            continue
        if old.type != "eth" or has_addresses(old) or master_of(change.before, name):
            raise InvalidInput(
                Message(
                    "{name} was not set up by {manager}, so a change could not be rolled back. "
                    "Configure it there first.",
                    name=name,
                    manager=manager,
                )
            )


def is_on_link(addressing: Addressing) -> bool:
    """Whether the gateway is reachable without a route of its own. Some hosting providers' gateways are not."""
    gateway = ipaddress.ip_address(addressing.gateway)
    subnets = (ipaddress.ip_interface(each).network for each in addressing.addresses)
    return gateway.is_link_local and gateway.version == 6 or any(gateway in subnet for subnet in subnets)


def address(text: str, version: int) -> str:
    """With its prefix length and in canonical form; empty unless it is valid and of this IP version."""
    try:
        parsed = ipaddress.ip_interface(text)
    except ValueError:
        return ""
    return str(parsed) if parsed.version == version else ""


def host(text: str, version: int) -> str:
    return address(text, version).partition("/")[0]


def vlan_set(ranges: Iterable[tuple[int, int]]) -> set[int]:
    return {each for first, last in ranges for each in range(first, min(last, VLAN_ID_MAX) + 1)}


def parse_vlans(words: Iterable[str]) -> set[int]:
    found = (re.fullmatch("([0-9]{1,4})(?:-([0-9]{1,4}))?", word) for word in words)
    return vlan_set((int(each[1]), int(each[2] or each[1])) for each in found if each)


def vlan_ranges(ids: Iterable[int]) -> Ranges:
    ranges: list[tuple[int, int]] = []
    for each in sorted(ids):
        first = ranges.pop()[0] if ranges and ranges[-1][1] == each - 1 else each
        ranges.append((first, each))
    return tuple(ranges)


def vlan_words(ids: Iterable[int]) -> list[str]:
    return [str(first) if first == last else f"{first}-{last}" for first, last in vlan_ranges(ids)]


def port_vlans(layout: Layout, name: str) -> set[int] | None:
    """The tagged VLANs of a port of a VLAN-aware bridge; None for any other interface."""
    master = master_of(layout, name)
    return vlan_set(master.vlan_ids) if master and master.vlan_aware else None


def own_vlans(layout: Layout, name: str) -> set[int]:
    """The VLANs that a VLAN-aware bridge must pass to the host, for the VLAN interfaces on it."""
    return {each.vlan_id for each in vlans_on(layout, name)} if name in layout and layout[name].vlan_aware else set()
