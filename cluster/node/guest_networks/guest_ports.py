"""Puts the ports of running guests back on their bridge after the host's network manager has recreated it."""

from __future__ import annotations

import asyncio
import contextlib
import logging
import socket
from collections.abc import Iterator, Mapping
from typing import NamedTuple

from cluster.errors import InvalidInput
from cluster.guests.container import series
from cluster.guests.keys import Kind
from cluster.guests.properties import is_true
from cluster.guests.vlans import Vlan, bridge_of, vlan_of
from cluster.netconfig import iproute
from cluster.node.guest_networks.vlan_plan import Links, kind_of
from cluster.node.guests.config.files import GuestFiles

CONFIRM_S = 0.5  # libvirt leaves a port without a bridge for a moment when it moves it to another one

log = logging.getLogger(__name__)


class Port(NamedTuple):
    bridge: str
    vlan: Vlan | None


def existing_ports(files: GuestFiles) -> dict[str, Port]:
    """By interface name. This includes the ports of a guest that is migrating here."""
    interfaces = {name for _, name in socket.if_nameindex() if name.startswith(("tap", "veth"))}
    ids = {int(digits) for name in interfaces if (digits := name.lstrip("tapveh").partition("i")[0]).isdecimal()}
    return {name: port for each in ids & files.ids().keys() for name, port in _ports(files, each) if name in interfaces}


async def reattach(files: GuestFiles) -> None:
    if not (first := _orphans(existing_ports(files), await iproute.links())):
        return
    await asyncio.sleep(CONFIRM_S)
    for name, _, bridge in sorted(first & _orphans(existing_ports(files), await iproute.links())):
        log.warning("%s has lost its bridge. Attaching it to %s again.", name, bridge)
        await iproute.batch("ip", [f"link set dev {name} master {bridge}"])


def _ports(files: GuestFiles, guest_id: int) -> Iterator[tuple[str, Port]]:
    kind = files.kind(guest_id) or Kind.MACHINE
    for number, nic in series(files.settings(guest_id), "net", "model").items():
        if not (kind is Kind.CONTAINER and is_true(nic.get("link_down"))):
            with contextlib.suppress(InvalidInput):
                yield kind.device(guest_id, number), Port(bridge_of("", nic), vlan_of("", nic))


def _orphans(ports: Mapping[str, Port], links: Links) -> set[tuple[str, int, str]]:
    """A new port is attached before it is set up, so one that is down is left to whoever is creating it."""
    detached = (
        name for name in ports if name in links and "UP" in links[name]["flags"] and "master" not in links[name]
    )
    return {
        (name, links[name]["ifindex"], ports[name].bridge)
        for name in detached
        if kind_of(links.get(ports[name].bridge, {})) == "bridge"
    }
