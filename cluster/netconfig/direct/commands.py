"""The commands of ip(8) and bridge(8) that take the kernel from its state to a target. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from ipaddress import ip_interface
from typing import NamedTuple

from cluster.netconfig import kernel, topology
from cluster.netconfig.direct.target import Target, Wanted, addresses, routes
from cluster.netconfig.kernel import State
from cluster.network.host.model import Interface, Layout

MIIMON_MS = 100


class Command(NamedTuple):
    text: str
    required: bool = True


def bond_parameters(bond: Interface) -> dict[str, str]:
    """LACP's slow rate takes 90 s to notice a dead link, which is too long for corosync."""
    parameters = {"mode": bond.bond_mode or "balance-rr", "miimon": str(MIIMON_MS)}
    parameters |= {"lacp_rate": "fast"} if bond.bond_mode == "802.3ad" else {}
    return parameters | ({"xmit_hash_policy": bond.bond_hash_policy} if bond.bond_hash_policy else {})


def vlan_ranges(numbers: Iterable[int]) -> list[str]:
    """As `2-10` or `20`, without VLAN 1, which ports carry untagged."""
    ranges: list[list[int]] = []
    for number in sorted(set(numbers) - {1}):
        if ranges and ranges[-1][1] == number - 1:
            ranges[-1][1] = number
        else:
            ranges.append([number, number])
    return [str(first) if first == last else f"{first}-{last}" for first, last in ranges]


def vlan_numbers(ranges: Iterable[tuple[int, int]]) -> set[int]:
    return {number for first, last in ranges for number in range(first, last + 1)}


def creating(state: State, target: Target) -> Iterator[Command]:
    """New interfaces stay down. A VLAN's ID and parent cannot be changed, and the pair must be unique."""
    layout, links = kernel.layout(state), _links(target)
    new = [name for name in links if name not in layout or _identity(layout[name]) != _identity(links[name])]
    taken = {_identity(links[name]) for name in new if links[name].type == "vlan"}
    for name in target:
        if name in layout and (name in new or _identity(layout[name]) in taken) and not _guests(state, layout, name):
            yield Command(f"link delete dev {name}")
    for link in (links[name] for name in topology.bottom_up(links, new)):
        if link.type == "bridge":
            yield Command(f"link add name {link.name} type bridge")
        elif link.type == "bond":
            yield Command(f"link add name {link.name} type bond {_words(bond_parameters(link))}")
        elif link.type == "vlan":
            yield Command(f"link add link {link.vlan_parent} name {link.name} type vlan id {link.vlan_id}")


def changing(state: State, target: Target) -> Iterator[Command]:
    """A link that goes down loses routes, so the result needs a second pass."""
    layout, links = kernel.layout(state), _links(target)
    wanted = {name: each or Wanted(layout[name]) for name, each in target.items() if name in layout}
    for name, each in wanted.items():
        kept = {route.key for route in each.routes}
        stale = (route for route in reversed(routes(state, name)) if route.key not in kept)
        yield from (Command(route.command("delete", name), False) for route in stale)
    released = [
        port for name in wanted for port in layout[name].ports if _releases(layout[name], links.get(name), port)
    ]
    yield from (Command(f"link set dev {port} nomaster") for port in released)
    for name in topology.bottom_up(links, links.keys() & layout.keys()):
        yield from map(Command, _link(state, layout[name], links[name], released))
    yield from _addresses(state, wanted)
    for name in reversed(topology.bottom_up(layout, wanted.keys() - links.keys())):
        if not _guests(state, layout, name):
            yield Command(f"link delete dev {name}")
    for name, each in wanted.items():
        held = {route.key for route in routes(state, name)}
        subnets = {str(ip_interface(address).network) for address in each.addresses if ":" not in address}
        for one in (one for one in each.routes if one.key not in held):
            # Some providers route the host's own subnet through the gateway. The kernel's route to it must stay.
            verb = "prepend" if one.route.gateway and one.route.destination in subnets else "replace"
            yield Command(one.command(verb, name), one.required)


def port_vlans(before: State, state: State, target: Target) -> Iterator[Command]:
    """For bridge(8). The ports of a bridge whose VLANs stay as they were `before` keep their individual ones."""
    old, layout = kernel.layout(before), kernel.layout(state)
    tagged = {
        port["ifname"]: vlan_numbers(
            (each["vlan"], each.get("vlanEnd", each["vlan"])) for each in port["vlans"] if not each.get("flags")
        )
        for port in state.port_vlans
    }
    for name, link in _links(target).items():
        if link.vlan_aware:
            was = old.get(name)
            same = was.ports if was and was.vlan_aware and was.vlan_ids == link.vlan_ids else ()
            for port in (each for each in link.ports if each not in same):
                wanted, held = vlan_numbers(link.vlan_ids), tagged.get(port, set())
                yield from (Command(f"vlan add dev {port} vid {each}") for each in vlan_ranges(wanted - held))
                yield from (Command(f"vlan delete dev {port} vid {each}") for each in vlan_ranges(held - wanted))
        parent = layout.get(link.vlan_parent)
        if parent is not None and parent.vlan_aware:  # otherwise the bridge does not pass this VLAN to the host
            yield Command(f"vlan add dev {parent.name} vid {link.vlan_id} self")


def _link(state: State, found: Interface, link: Interface, released: list[str]) -> Iterator[str]:
    change, is_up = f"link set dev {link.name}", found.autostart and link.name not in released
    if link.type == "bond" and _changes_mode(found, link):
        yield f"{change} down"
        yield f"{change} type bond {_words(bond_parameters(link))}"
        is_up = False
    elif link.type == "bond" and (link.bond_hash_policy or "layer2") != (found.bond_hash_policy or "layer2"):
        yield f"{change} type bond xmit_hash_policy {link.bond_hash_policy or 'layer2'}"
    # Until its address has been set, a bridge takes the lowest one of its ports.
    if link.type in ("bridge", "bond") and link.mac and (link.mac != found.mac or {*link.ports} != {*found.ports}):
        yield f"{change} address {link.mac}"
    attached = [port for port in link.ports if port not in found.ports or port in released]
    for port in attached:
        if link.type == "bond":
            yield f"link set dev {port} down"
        yield f"link set dev {port} master {link.name}"
    if link.mtu and (link.mtu != state.links[link.name]["mtu"] or attached):
        yield f"{change} mtu {link.mtu}"
    if link.bond_primary and (link.bond_primary != found.bond_primary or attached):
        yield f"{change} type bond primary {link.bond_primary}"
    if link.type == "bridge" and link.vlan_aware != found.vlan_aware:
        yield f"{change} type bridge vlan_filtering {int(link.vlan_aware)}"
    if link.autostart != is_up:
        yield f"{change} {'up' if link.autostart else 'down'}"


def _addresses(state: State, wanted: dict[str, Wanted]) -> Iterator[Command]:
    """An address is added in its new place before it is deleted, so that routes with it as their source survive."""
    held = {name: addresses(state, name) for name in wanted}
    for name, each in wanted.items():
        yield from (_add(name, *one) for one in each.addresses.items() if one not in held[name].items())
    for name, each in wanted.items():
        if stale := [one for one in reversed(held[name].items()) if one not in each.addresses.items()]:
            yield from (Command(f"address delete {_address(*one)} dev {name}", False) for one in stale)
            # The secondary addresses of a subnet are deleted with the primary one.
            yield from (_add(name, *one) for one in each.addresses.items())


def _add(name: str, address: str, peer: str) -> Command:
    options = "nodad" if ":" in address else "" if peer else "broadcast +"
    return Command(f"address replace {_address(address, peer)} dev {name} {options}".rstrip())


def _address(address: str, peer: str) -> str:
    return address.replace("/", f" peer {peer}/") if peer else address


def _releases(found: Interface, link: Interface | None, port: str) -> bool:
    return link is None or port not in link.ports or (link.type == "bond" and _changes_mode(found, link))


def _changes_mode(found: Interface, bond: Interface) -> bool:
    return bond_parameters(bond)["mode"] != found.bond_mode


def _guests(state: State, layout: Layout, name: str) -> list[str]:
    return [port for port in state.ports(name) if port not in layout]


def _identity(link: Interface) -> tuple[str, str, int]:
    return link.type, link.vlan_parent, link.vlan_id


def _links(target: Target) -> dict[str, Interface]:
    return {name: each.link for name, each in target.items() if each is not None}


def _words(parameters: dict[str, str]) -> str:
    return " ".join(f"{key} {value}" for key, value in parameters.items())
