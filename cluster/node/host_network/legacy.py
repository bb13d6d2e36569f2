"""The bridges that release 0.2.0 recorded in bridges.json, until they are converted to the network manager's files.

The host's files still put the addresses on such a bridge's port, so the daemon has to move them.
"""

from __future__ import annotations

from pathlib import Path

import msgspec
from msgspec.structs import replace

from cluster import codec
from cluster.errors import InvalidInput, Unavailable
from cluster.message import Message
from cluster.netconfig import iproute, kernel
from cluster.netconfig.direct import target
from cluster.netconfig.direct.converge import converge, takeovers
from cluster.netconfig.manager import Files
from cluster.network.host.model import Addressing, Change, Interface, Layout


class Bridge(msgspec.Struct, frozen=True):
    """The order of the fields matters to packaging/debian/quire.ifupdown."""

    name: str
    port: str
    mac: str
    mtu: int
    addresses: tuple[str, ...]
    routes: tuple[tuple[str, ...], ...]


class Record(msgspec.Struct):
    kept: dict[str, Bridge] = {}
    on_trial: Bridge | None = None


def load(path: Path) -> Record:
    try:
        return msgspec.json.decode(path.read_bytes(), type=Record)
    except FileNotFoundError:
        return Record()
    except (OSError, msgspec.DecodeError) as error:
        raise Unavailable(Message("{path} cannot be read: {reason}", path=path, reason=error)) from None


def files_without(path: Path, names: set[str]) -> Files:
    kept = {name: bridge for name, bridge in load(path).kept.items() if name not in names}
    return {path: codec.to_json(Record(kept)) if kept else None}


def bridging(bridge: Bridge, layout: Layout) -> Change:
    """From a layout in which the port has the addresses."""
    before = {name: each for name, each in layout.items() if name != bridge.name}
    port = before[bridge.port]
    created = Interface(
        name=bridge.name,
        type="bridge",
        mac=port.mac,
        ports=(port.name,),
        mtu=port.mtu,
        dns_domains=port.dns_domains,
    )
    return Change(before, before | _taking_over(created, port))


async def attach(bridge: Bridge) -> None:
    """Create the bridge if it is missing, and move the port's addresses to it. Raises a QuireError."""
    state = await kernel.state()
    layout = kernel.layout(state)
    port, found = layout.get(bridge.port), layout.get(bridge.name)
    if port is None:
        raise InvalidInput(Message("{name} does not exist.", name=bridge.port))
    if port.ipv4.leased or iproute.keeper(state.links[port.name]["ifindex"]):
        if found is not None and port.name in found.ports:  # an address on a port would be unreachable
            await detach(bridge)
        raise InvalidInput(Message("{name} now uses DHCP or another network manager.", name=port.name))
    is_attached = found is not None and port.name in found.ports
    if found is not None and (not port.autostart or (is_attached and not target.addresses(state, port.name))):
        return
    # The target carries along the addresses and routes that no layout names.
    bare = {name: _bare(each) if name in (bridge.name, port.name) else each for name, each in layout.items()}
    wanted = bare.get(bridge.name) or Interface(name=bridge.name, type="bridge", mac=port.mac)
    wanted = replace(wanted, ports=tuple({*wanted.ports, port.name}))
    await _apply(Change(bare, bare | _taking_over(wanted, bare[port.name])), state)


async def detach(bridge: Bridge) -> None:
    """Give the port the bridge's addresses, and delete the bridge unless it has guests."""
    state = await kernel.state()
    layout = kernel.layout(state)
    if bridge.name in layout and bridge.port in layout:
        bare = {name: _bare(each) if name in (bridge.name, bridge.port) else each for name, each in layout.items()}
        after = {name: each for name, each in bare.items() if name != bridge.name}
        await _apply(Change(bare, after | {bridge.port: replace(bare[bridge.port], addresses_from=bridge.name)}), state)


async def _apply(change: Change, state: kernel.State) -> None:
    target.check(change, state)
    try:
        await converge(target.for_change(change, state), takeovers(change))
    except Unavailable:
        await converge(target.snapshot(state, target.for_change(change, state)), persevere=True)
        raise


def _taking_over(bridge: Interface, port: Interface) -> dict[str, Interface]:
    return {
        bridge.name: replace(bridge, ipv4=port.ipv4, ipv6=port.ipv6, addresses_from=port.name),
        port.name: _bare(port),
    }


def _bare(interface: Interface) -> Interface:
    return replace(interface, ipv4=Addressing(), ipv6=Addressing(), dns_domains=(), autostart=True)
