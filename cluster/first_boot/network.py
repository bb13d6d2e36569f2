"""Plans the change from the installer's network to the interfaces of the `[cluster]` section. Pure."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from msgspec.structs import replace

from cluster.errors import NotFound, QuireError
from cluster.first_boot.interfaces import NAME
from cluster.message import Message
from cluster.network.host import pending, usage
from cluster.network.host.model import Addressing, Change, Interface, Layout
from cluster.network.host.topology import held, holders, with_addressing


def management_bridge(port: str, cidr: str, gateway: str) -> Interface:
    """As the installer creates it."""
    return with_addressing(
        Interface(name="vmbr0", type="bridge", ports=(port,)),
        "ipv6" if ":" in cidr else "ipv4",
        Addressing(method="static", addresses=(cidr,), gateway=gateway),
    )


def refusal(bridge: Interface, nics: Mapping[str, str], wanted: Sequence[Interface]) -> str:
    """Why the first boot would refuse `wanted` on a new installation. `nics` has the MAC address of each NIC."""
    host = {name: Interface(name=name, type="eth", mac=mac) for name, mac in nics.items()}
    host[bridge.name] = replace(bridge, mac=nics.get(bridge.ports[0], ""))
    try:
        problems = usage.problems(change_to(host, wanted), usage.Usage(node_address=str(held(bridge)[0].ip)))
    except QuireError as error:
        return error.message
    return problems[0].reason if problems else ""


def change_to(host: Layout, wanted: Sequence[Interface]) -> Change:
    """An interface that is not listed stays, unless a listed one takes its address. Raises NotFound."""
    listed = {each.name: each for each in renamed(wanted, _nic_names(host, wanted))}
    taken, after = holders(listed), {}
    for name, interface in host.items():
        if not any(str(address.ip) in taken for address in held(interface)):
            after[name] = interface
        elif interface.type == "eth":
            after[name] = Interface(name=name, type="eth", mac=interface.mac)
    after = pending.rebased(Change(dict(host), after | listed), host)[0].after
    own_macs = {name: each.mac.lower() for name, each in listed.items() if each.mac and each.type != "eth"}
    return Change(dict(host), after | {name: replace(after[name], mac=mac) for name, mac in own_macs.items()})


def renamed(interfaces: Sequence[Interface], nic_names: Mapping[str, str]) -> tuple[Interface, ...]:
    """A VLAN that is named after its NIC follows it, unless that name would be too long for the kernel."""
    names = dict(nic_names)
    for vlan in sorted(interfaces, key=lambda each: len(each.name)):  # a parent before the VLAN that is stacked on it
        if vlan.vlan_parent in names and vlan.name == f"{vlan.vlan_parent}.{vlan.vlan_id}":
            taken = {*names.values(), *(each.name for each in interfaces)}
            spare = (f"vlan{vlan.vlan_id}" + (f"_{number}" if number else "") for number in range(len(taken) + 1))
            name = f"{names[vlan.vlan_parent]}.{vlan.vlan_id}"
            names[vlan.name] = name if NAME.fullmatch(name) else next(each for each in spare if each not in taken)
    return tuple(_renamed(each, names) for each in interfaces)


def _nic_names(host: Layout, wanted: Sequence[Interface]) -> dict[str, str]:
    """Another kernel may name a NIC differently, so its MAC address decides. A replaced NIC is found by its name."""
    present = {name: each.mac for name, each in host.items() if each.type == "eth"}
    nics, names = [each for each in wanted if each.type == "eth"], {}
    for nic in nics:
        if len(matches := [name for name, mac in present.items() if mac and mac == nic.mac.lower()]) == 1:
            names[nic.name] = matches[0]
    for nic in (each for each in nics if each.name not in names):
        if nic.name not in present or nic.name in names.values():
            raise NotFound(
                Message("This host has no NIC {name}. Its NICs are {names}.", name=nic.name, names=", ".join(present))
            )
        names[nic.name] = nic.name
    return names


def _renamed(interface: Interface, names: Mapping[str, str]) -> Interface:
    return replace(
        interface,
        name=names.get(interface.name, interface.name),
        ports=tuple(names.get(each, each) for each in interface.ports),
        bond_primary=names.get(interface.bond_primary, interface.bond_primary),
        vlan_parent=names.get(interface.vlan_parent, interface.vlan_parent),
    )
