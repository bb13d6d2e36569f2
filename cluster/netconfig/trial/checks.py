"""What must work after a network change, and the test for it."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable, Iterable, Iterator

import msgspec
from msgspec.structs import replace

from cluster.message import Message
from cluster.netconfig import kernel, topology
from cluster.netconfig.kernel import FAMILIES, State
from cluster.netconfig.trial.probes import Responder, responds
from cluster.network.host.model import Change, Interface

# A switch port with classic STP forwards after 30 s, and DHCP starts only then.
TIMEOUT_S, RETRY_S = 60.0, 0.5


class Expected(msgspec.Struct, frozen=True):
    """The `leased` addresses of a DHCP interface are those that it must get; without any, every lease will do."""

    interfaces: tuple[Interface, ...] = ()
    carriers: tuple[str, ...] = ()
    responders: tuple[Responder, ...] = ()


async def responding(state: State, nodes: Iterable[Responder]) -> list[Responder]:
    """The gateways and nodes that respond now, each with the better method that works."""

    async def method(responder: Responder) -> Responder | None:
        for each in dict.fromkeys((responder, replace(responder, port=0))):
            if await _responds(state, each):
                return each
        return None

    candidates = [*map(Responder, gateways(state)), *nodes]
    return [each for each in await asyncio.gather(*map(method, candidates)) if each is not None]


def gateways(state: State) -> dict[str, str]:
    """The default gateways, with their interfaces."""
    routes = (each for family in FAMILIES for each in state.routes[family])
    defaults = (each for each in routes if each["dst"] == "default" and each.get("table", "main") == "main")
    return {each["gateway"]: each["dev"] for each in defaults if "gateway" in each}


def expected(change: Change, state: State, responders: Iterable[Responder]) -> Expected:
    """`state` and `responders` are from before the change. Whatever did not work then need not work afterwards."""
    reconfigured, interfaces, carriers = topology.reconfigured(change), [], []
    running = kernel.layout(state)
    for name in sorted(topology.affected(change) & change.after.keys()):
        after = change.after[name]
        source = running.get(after.addresses_from or name)
        if name not in reconfigured:
            if name in running and not topology.master(change.after, name):
                interfaces.append(running[name])
        elif after.autostart or name in topology.below(change.after, reconfigured):
            leased = source.ipv4.leased if source else ()
            interfaces.append(replace(after, ipv4=replace(after.ipv4, leased=leased)))
            before = change.before.get(name)
            if after.type == "bond" and (before is None or before.ports != after.ports):
                carriers.append(name)
    kept = [each for each in responders if each.node or _keeps_gateway(change, each.address, gateways(state))]
    old = {topology.addressing(each, family).gateway for each in change.before.values() for family in FAMILIES}
    new = {topology.addressing(each, family).gateway for each in interfaces for family in FAMILIES} - old - {""}
    return Expected(tuple(interfaces), tuple(carriers), tuple(dict.fromkeys([*kept, *map(Responder, sorted(new))])))


async def problems(wanted: Expected) -> list[str]:
    state = await kernel.state()
    return list(local_problems(wanted, state)) or await silent(wanted.responders, state)


async def silent(responders: tuple[Responder, ...], state: State) -> list[str]:
    """A message for each that does not respond."""
    results = await asyncio.gather(*(_responds(state, each) for each in responders))
    return [
        Message("Node {node} does not respond at {address}.", node=each.node, address=each.address)
        if each.node
        else Message("The gateway {address} does not respond.", address=each.address)
        for each, result in zip(responders, results, strict=True)
        if not result
    ]


async def wait(test: Callable[[], Awaitable[list[str]]], log: Callable[[str], None]) -> list[str]:
    """Repeat the test until it passes twice in a row. Return its problems if the time runs out first."""
    deadline_s, passes, logged = time.monotonic() + TIMEOUT_S, 0, set[str]()
    while True:
        found = await test()
        passes = 0 if found else passes + 1
        if passes == 2 or (found and time.monotonic() > deadline_s):
            return found
        for problem in (each for each in found if each not in logged):
            logged.add(problem)
            log(f"Waiting: {problem}")
        await asyncio.sleep(RETRY_S)


def local_problems(wanted: Expected, state: State) -> Iterator[str]:
    for interface in wanted.interfaces:
        name = interface.name
        if name not in state.links:
            yield Message("{name} does not exist.", name=name)
            continue
        for port in sorted({*interface.ports} - {*state.ports(name)}):
            yield Message("{port} is not attached to {name}.", port=port, name=name)
        if interface.mtu and interface.mtu != (mtu := state.links[name]["mtu"]):
            yield Message("{name} has MTU {mtu} instead of {wanted}.", name=name, mtu=mtu, wanted=interface.mtu)
        if name in wanted.carriers and "LOWER_UP" not in state.links[name]["flags"]:
            yield Message("{name} has no carrier. Check its cables and switch ports.", name=name)
        yield from _address_problems(interface, state)


def _address_problems(interface: Interface, state: State) -> Iterator[str]:
    name = interface.name
    held = {kernel.cidr(each) for each in state.addresses(name) if not each.get("dadfailed")}
    for address in (*interface.ipv4.addresses, *interface.ipv6.addresses):
        if address not in held:
            yield Message("{name} does not have the address {address}.", name=name, address=address)
    if interface.ipv4.method == "dhcp":
        leased = _leases(kernel.cidr(each) for each in state.addresses(name, "inet") if each.get("dynamic"))
        wanted = _leases(interface.ipv4.leased)
        if not leased and not (wanted and wanted[0] in held):
            yield Message("{name} has not received an address by DHCP.", name=name)
        elif wanted and wanted[0] not in held:
            yield Message(
                "DHCP assigned {address} to {name} instead of {wanted}.", address=leased[0], name=name, wanted=wanted[0]
            )


def _leases(addresses: Iterable[str]) -> list[str]:
    return [each for each in addresses if not each.startswith("169.254.")]  # dhcpcd's fallback


def _keeps_gateway(change: Change, address: str, devices: dict[str, str]) -> bool:
    family = "inet6" if ":" in address else "inet"
    if any(topology.addressing(each, family).gateway == address for each in change.after.values()):
        return True
    device = devices[address]
    if device not in change.before:
        return True
    holder = topology.successor(change, device)
    before, after = topology.addressing(change.before[device], family), change.after.get(holder)
    if after is None or topology.master(change.after, holder):
        return False
    now = topology.addressing(after, family)
    return (now.method == "dhcp" and family == "inet") or (before.method, before.gateway) == (now.method, now.gateway)


async def _responds(state: State, responder: Responder) -> bool:
    if responder.node:
        return await responds(responder)
    device = gateways(state).get(responder.address)
    return device is not None and await responds(responder, device)
