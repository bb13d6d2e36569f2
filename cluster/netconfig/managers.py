"""Finds the program that manages this host's network."""

from __future__ import annotations

from pathlib import Path

from msgspec.structs import replace

from cluster.errors import Unavailable
from cluster.message import Message
from cluster.netconfig import kernel, routing, tools
from cluster.netconfig.direct.manager import Direct
from cluster.netconfig.ifupdown.manager import Ifupdown
from cluster.netconfig.manager import Manager
from cluster.netconfig.network_manager.manager import NetworkManager
from cluster.netconfig.networkd.manager import Networkd
from cluster.network.host.model import Interface, Layout


def named(name: str, folder: Path) -> Manager:
    """`folder` has the settings of a host without a manager."""
    for manager in (*_services(), Direct(folder)):
        if manager.name == name or (name, manager.name) == ("ifupdown", "ifupdown2"):  # as release 0.3.0 recorded it
            return manager
    raise Unavailable(Message("{manager} is no longer installed.", manager=name))


async def detect(state: kernel.State, folder: Path) -> tuple[Manager, dict[str, Interface]]:
    """Return the manager and the host's layout. Of several managers, the one with the default route is chosen."""
    running = kernel.layout(state)
    used = [each for each in _services() if await each.is_in_use()] if tools.is_in_host_namespace() else []
    found = [(manager, await manager.read(running)) for manager in used or [Direct(folder)]]
    manager, configured = max(found, key=lambda each: _weight(state, each[1]))
    layout = kernel.merge(running, configured)
    for other, its_own in found:
        for name in (its_own.keys() - configured.keys()) & layout.keys():
            if state.addresses(name) or layout[name].type != "eth" or "master" in state.links[name]:
                reason = Message(
                    "{name} is managed by {other}, but Quire uses {manager} on this host. Change it there.",
                    name=name,
                    other=other.name,
                    manager=manager.name,
                )
                layout[name] = replace(layout[name], read_only=layout[name].read_only or reason)
    return manager, layout if isinstance(manager, Direct) else routing.overlaid(layout)


def _services() -> list[Manager]:
    return [Ifupdown(), Networkd(), NetworkManager()]


def _weight(state: kernel.State, configured: Layout) -> tuple[bool, int]:
    uplinks = {route.get("dev") for routes in state.routes.values() for route in routes if route["dst"] == "default"}
    return bool(uplinks & configured.keys()), sum(bool(state.addresses(name)) for name in configured)
