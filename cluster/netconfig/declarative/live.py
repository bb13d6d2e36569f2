"""Changes that the managers do not make to an existing interface, or only by detaching its guests."""

from __future__ import annotations

from collections.abc import Collection, Iterator

from cluster.errors import Unavailable
from cluster.netconfig import iproute, kernel
from cluster.netconfig.declarative import topology
from cluster.network.host.model import Change, Interface


async def dismantle(change: Change, spared: Collection[str] = ()) -> None:
    """Delete and detach whatever `change.after` does not have, wherever an earlier attempt stopped.

    The `spared` ports stay where they are."""
    commands = list(removals(change, await kernel.state(), spared))
    while commands:
        try:
            await iproute.batch("ip", commands)
            return
        except Unavailable:  # the manager may be deleting the same interfaces
            remaining = list(removals(change, await kernel.state(), spared))
            if len(remaining) >= len(commands):
                raise
            commands = remaining


async def adjust(change: Change) -> None:
    await iproute.batch("ip", link_settings(change, await kernel.state()))
    await iproute.batch("bridge", vlan_settings(change, await kernel.state()))


def removals(change: Change, state: kernel.State, spared: Collection[str] = ()) -> Iterator[str]:
    found = kernel.layout(state)
    present = [found[name] for name in change.names if name in found]
    for each in present:
        kept = change.after[each.name].ports if each.name in change.after else ()
        yield from (f"link set dev {port} nomaster" for port in each.ports if port not in kept and port not in spared)
    # A VLAN interface disappears with its parent, so the upper ones go first.
    for each in sorted(present, key=lambda each: -_height(found, each)):
        wanted = change.after.get(each.name)
        if each.type in topology.VIRTUAL and (wanted is None or topology.is_replaced(each, wanted)):
            yield f"link delete dev {each.name}"


def link_settings(change: Change, state: kernel.State) -> Iterator[str]:
    found = kernel.layout(state)
    for name in sorted(found.keys() & set(change.names), key=lambda name: _height(found, found[name])):
        old, new = change.before.get(name), change.after.get(name)
        if old is None or new is None:
            continue
        if old.mtu != new.mtu and found[name].mtu != new.mtu:
            yield f"link set dev {name} mtu {new.mtu or kernel.DEFAULT_MTU}"
        if new.type in ("bridge", "bond") and new.mac and (old.mac, old.ports) != (new.mac, new.ports):
            yield f"link set dev {name} address {new.mac}"  # otherwise it would follow the ports
        if new.type == "bridge" and found[name].vlan_aware != new.vlan_aware:
            yield f"link set dev {name} type bridge vlan_filtering {int(new.vlan_aware)}"


def vlan_settings(change: Change, state: kernel.State) -> Iterator[str]:
    """VLANs that a port keeps are not touched, so that their traffic and their flags stay."""
    current = {
        port["ifname"]: topology.vlan_set((each["vlan"], each.get("vlanEnd", each["vlan"])) for each in port["vlans"])
        for port in state.port_vlans
    }
    for name in (name for name in topology.affected(change) if name in current):
        old, new = (topology.port_vlans(layout, name) for layout in (change.before, change.after))
        suffix = ""
        if name in change.after and change.after[name].vlan_aware:
            old, new = (topology.own_vlans(layout, name) for layout in (change.before, change.after))
            suffix = " self"
        if new is not None:
            obsolete = ((old or set()) - new - {1}) & current[name]
            yield from (f"vlan del dev {name} vid {ids}{suffix}" for ids in topology.vlan_words(obsolete))
            yield from (f"vlan add dev {name} vid {ids}{suffix}" for ids in topology.vlan_words(new - current[name]))


def _height(layout: dict[str, Interface], interface: Interface) -> int:
    below = (layout[name] for name in (*interface.ports, interface.vlan_parent) if name in layout)
    return 1 + max((_height(layout, each) for each in below), default=0)
