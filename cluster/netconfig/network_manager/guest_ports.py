"""Reattaches the guests of a bridge, because NetworkManager detaches all ports when it activates the bridge again."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

import msgspec

from cluster.netconfig import iproute, kernel

_FLAGS = ("isolated", "hairpin", "learning", "flood")
_VLAN_FLAGS = {"PVID": "pvid", "Egress Untagged": "untagged"}


class Port(msgspec.Struct, frozen=True):
    index: int  # the name may belong to another guest by now
    name: str
    bridge: str
    flags: tuple[str, ...]
    vlans: tuple[str, ...]  # as arguments of bridge(8); none on a bridge that is not VLAN-aware


def attached(state: kernel.State) -> list[Port]:
    vlans = {port["ifname"]: port["vlans"] for port in state.port_vlans}
    found = []
    for name, link in state.links.items():
        bridge = state.links.get(link.get("master", ""))
        if bridge and kernel.is_guest_interface(link) and not kernel.is_guest_interface(bridge):
            data = link["linkinfo"].get("info_slave_data", {})
            flags = tuple(f"{flag} {'on' if data[flag] else 'off'}" for flag in _FLAGS if flag in data)
            entries = (
                " ".join(
                    [
                        f"{each['vlan']}-{each['vlanEnd']}" if "vlanEnd" in each else str(each["vlan"]),
                        *(_VLAN_FLAGS[flag] for flag in each.get("flags", ()) if flag in _VLAN_FLAGS),
                    ]
                )
                for each in (vlans.get(name, ()) if kernel.details(bridge).get("vlan_filtering") else ())
            )
            found.append(Port(link["ifindex"], name, link["master"], flags, tuple(entries)))
    return found


async def restore(ports: Iterable[Port]) -> None:
    """A port passes no traffic until it has its VLANs and flags again."""
    state = await kernel.state()
    now = {port.name: port for port in attached(state)}
    for port in ports:
        link, current = state.links.get(port.name), now.get(port.name)
        if link is None or link["ifindex"] != port.index or port.bridge not in state.links:
            continue
        if link.get("master") is None:
            await iproute.batch(
                "ip", [f"link set dev {port.name} down", f"link set dev {port.name} master {port.bridge}"]
            )
            await iproute.batch("bridge", [f"link set dev {port.name} {' '.join(port.flags)}", *_vlan_commands(port)])
            await iproute.batch("ip", [f"link set dev {port.name} up"] if "UP" in link["flags"] else [])
        elif current and current.bridge == port.bridge and current.vlans and current.vlans != port.vlans:
            await iproute.batch("bridge", _vlan_commands(port))


def _vlan_commands(port: Port) -> Iterator[str]:
    if port.vlans:
        yield f"vlan del dev {port.name} vid 1-4094"
        yield from (f"vlan add dev {port.name} vid {each}" for each in port.vlans)
