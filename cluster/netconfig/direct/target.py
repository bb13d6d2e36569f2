"""The kernel state that a change should lead to. Pure.

Addresses and routes that no config file names, such as those from a hook, stay and follow a takeover.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

import msgspec
from msgspec.structs import replace

from cluster.errors import InvalidInput
from cluster.message import Message
from cluster.netconfig import kernel, topology
from cluster.netconfig.kernel import DEFAULT_MTU, DEFAULT_ROUTES, FAMILIES, State
from cluster.network.host.model import Addressing, Change, Interface, Route

STATIC_PROTOCOLS = ("boot", "static")  # the others belong to DHCP clients and routing daemons


class KernelRoute(msgspec.Struct, frozen=True):
    """`options` are words of ip-route(8). A route that is not `required` may no longer be possible."""

    route: Route
    table: str = "main"
    options: tuple[str, ...] = ()
    required: bool = False

    @property
    def key(self) -> tuple[Route, str]:
        return self.route, self.table

    @property
    def family(self) -> str:
        return "inet6" if ":" in self.route.destination else "inet"

    @property
    def is_default(self) -> bool:
        return self.table == "main" and self.route.destination == DEFAULT_ROUTES[self.family]

    def command(self, verb: str, device: str) -> str:
        words = ["route", verb, self.route.destination]
        words += ["via", self.route.gateway] if self.route.gateway else []
        words += ["metric", str(self.route.metric)] if self.route.metric else []
        return " ".join([*words, "dev", device, "table", self.table, *(self.options if verb != "delete" else ())])


class Wanted(msgspec.Struct, frozen=True):
    """In `link`, `autostart` means up, and an `mtu` of 0 is left alone. `addresses` are static, with their peers."""

    link: Interface
    addresses: dict[str, str] = {}
    routes: tuple[KernelRoute, ...] = ()


Target = dict[str, Wanted | None]  # None: the interface is deleted


def snapshot(state: State, names: Iterable[str]) -> Target:
    """The target that restores this state."""
    layout = kernel.layout(state)
    return {
        name: Wanted(replace(layout[name], mtu=state.links[name]["mtu"]), addresses(state, name), routes(state, name))
        if name in layout
        else None
        for name in names
    }


def for_change(change: Change, state: State) -> Target:
    layout, target = kernel.layout(state), Target()
    reconfigured = topology.reconfigured(change)
    needed = topology.below(change.after, reconfigured)
    for name in topology.affected(change) | {
        each for each in needed if not (each in layout and layout[each].autostart)
    }:
        after = change.after.get(name)
        if name not in reconfigured and name in layout:
            is_up = layout[name].autostart or name in needed
            link = replace(layout[name], mtu=0, autostart=is_up)
            is_new_port = topology.master(change.after, name) and not topology.master(change.before, name)
            target[name] = Wanted(link) if is_new_port else Wanted(link, addresses(state, name), routes(state, name))
        elif after is not None:
            if name in reconfigured or name in needed:
                link = replace(after, mtu=_mtu(change, state, name), autostart=True)
                target[name] = Wanted(link, _addresses(change, state, after), _routes(change, state, after))
        elif name in layout:
            target[name] = Wanted(replace(layout[name], mtu=0)) if layout[name].type == "eth" else None
    return target


def check(change: Change, state: State) -> None:
    """Raises InvalidInput if a takeover would lose a route."""
    sources = {each.addresses_from for each in change.after.values()} - {""}
    for route in (each for family in FAMILIES for each in state.routes[family]):
        devices = {hop.get("dev") for hop in (route, *route.get("nexthops", ()))}
        if route.get("protocol") in STATIC_PROTOCOLS and route.keys() & {"nexthops", "via", "nhid"}:
            for name in sources & devices:
                raise InvalidInput(
                    Message(
                        "The route to {destination} on {name} cannot be moved. Make this change on the host.",
                        destination=route["dst"],
                        name=name,
                    )
                )


def addresses(state: State, name: str) -> dict[str, str]:
    return {kernel.cidr(each): each.get("address", "") for each in state.addresses(name) if not each.get("dynamic")}


def routes(state: State, name: str, protocols: tuple[str, ...] = STATIC_PROTOCOLS) -> tuple[KernelRoute, ...]:
    return tuple(
        KernelRoute(kernel.route_of(each, family), each.get("table", "main"), _route_options(each))
        for family in FAMILIES
        for each in state.added_routes(name, family)
        if kernel.protocol(each) in protocols and each.get("type", "unicast") == "unicast"
    )


def _route_options(route: Mapping[str, Any]) -> tuple[str, ...]:
    words = ["src", route["prefsrc"]] if "prefsrc" in route else []
    for metrics in route.get("metrics", ()):
        words += [word for key in ("mtu", "advmss", "initcwnd") if key in metrics for word in (key, str(metrics[key]))]
    return (*words, "proto", route["protocol"], *({"onlink"} & set(route.get("flags", ()))))


def _sources(change: Change, after: Interface) -> list[str]:
    """The interfaces whose present addresses and routes end up on this one."""
    handovers = topology.handovers(change)
    if after.name in handovers or topology.master(change.after, after.name):
        return []
    return [after.name, *(source for source, heir in handovers.items() if heir == after.name)]


def _addresses(change: Change, state: State, after: Interface) -> dict[str, str]:
    wanted = dict.fromkeys((*after.ipv4.addresses, *after.ipv6.addresses), "")
    for source in _sources(change, after):
        before = change.before.get(source)
        configured = (*before.ipv4.addresses, *before.ipv6.addresses) if before else ()
        wanted |= {
            each: peer for each, peer in addresses(state, source).items() if each in wanted or each not in configured
        }
        if before is not None:
            wanted |= _primary_peer(before.ipv4, after.ipv4, addresses(state, source))
    return wanted


def _primary_peer(old: Addressing, new: Addressing, held: Mapping[str, str]) -> dict[str, str]:
    """The primary address keeps its peer while its prefix length stays. A peer that is the gateway follows it."""
    if not (old.method == new.method == "static" and (peer := held.get(old.addresses[0]))):
        return {}
    demoted = {each: "" for each in new.addresses[1:] if each == old.addresses[0]}
    if old.addresses[0].partition("/")[2] != new.addresses[0].partition("/")[2]:
        return demoted
    return demoted | {new.addresses[0]: new.gateway if new.gateway and peer == old.gateway else peer}


def _routes(change: Change, state: State, after: Interface) -> tuple[KernelRoute, ...]:
    found: dict[tuple[Route, str], KernelRoute] = {}
    for family in FAMILIES:
        wanted, metric = topology.addressing(after, family), 0
        for source in _sources(change, after):
            old = topology.addressing(change.before.get(source), family)
            ends_lease = old.method == "dhcp" and (wanted.method != "dhcp" or source != after.name)
            for held in (each for each in routes(state, source) if each.family == family):
                if held.is_default and (old.gateway or wanted.gateway or ends_lease):
                    metric = held.route.metric if old.gateway else 0
                elif held.route not in old.routes or held.route in wanted.routes or held.table != "main":
                    found[held.key] = held
        configured = [
            replace(found.get((each, "main"), KernelRoute(each)), required=wanted.method == "static")
            for each in wanted.routes
        ]
        if wanted.gateway:
            default = Route(destination=DEFAULT_ROUTES[family], gateway=wanted.gateway, metric=metric)
            configured.append(KernelRoute(default, options=("onlink",), required=wanted.method == "static"))
        found |= {each.key: each for each in configured}
    return tuple(sorted(found.values(), key=lambda each: bool(each.route.gateway)))


def _mtu(change: Change, state: State, name: str) -> int:
    """An MTU that is not configured is the one that the interface would have after a reboot."""
    before, after = change.before.get(name), change.after[name]
    master = change.after.get(topology.master(change.after, name))
    if after.mtu or (master is not None and master.type == "bond"):
        return after.mtu
    if name in state.links and not (before and before.mtu):
        return 0
    if after.type in ("bridge", "vlan"):
        lower = [each for each in topology.lowers(after) if each in change.after]
        mtus = [_mtu(change, state, each) or state.links.get(each, {}).get("mtu", DEFAULT_MTU) for each in lower]
        return min(mtus, default=DEFAULT_MTU)
    return DEFAULT_MTU
