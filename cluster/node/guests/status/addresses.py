"""Polls the IP addresses of this node's running guests, from the QEMU guest agent or a container's interfaces."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Iterable, Mapping
from ipaddress import ip_address
from typing import Any

from cluster.errors import QuireError
from cluster.guests.config import Values
from cluster.guests.keys import Kind, series_name
from cluster.guests.properties import is_true, parse_properties
from cluster.hypervisor.base import Hypervisor
from cluster.hypervisor.containers.base import ContainerHost
from cluster.node.guests.config.files import GuestFiles

ADDRESSES_MAX = 4  # per guest: they are part of every status message
POLL_MIN_S, POLL_MAX_S = 4.0, 60.0

Addresses = tuple[str, ...]


class AddressWatch:
    """A guest is polled often while it boots and then once a minute. One guest at a time: an agent may hang."""

    def __init__(
        self,
        files: GuestFiles,
        hypervisor: Hypervisor,
        containers: ContainerHost,
        running: Callable[[], frozenset[int]],
        publish: Callable[[Mapping[int, Addresses]], None],
    ) -> None:
        self._files, self._hypervisor, self._containers = files, hypervisor, containers
        self._running, self._publish = running, publish
        self._addresses: dict[int, Addresses] = {}
        self._polls: dict[int, tuple[float, float]] = {}  # when a guest was first seen, and when it is next due

    async def watch(self) -> None:
        while True:
            await asyncio.sleep(POLL_MIN_S)
            await self.poll(time.monotonic())

    async def poll(self, now_s: float) -> None:
        running = self._running()
        self._polls = {guest_id: self._polls.get(guest_id, (now_s, now_s)) for guest_id in sorted(running)}
        self._addresses = {guest_id: found for guest_id, found in self._addresses.items() if guest_id in running}
        for guest_id, (first_s, due_s) in self._polls.items():
            if due_s <= now_s:
                self._polls[guest_id] = (first_s, now_s + min(POLL_MAX_S, (now_s - first_s) / 4))
                self._addresses[guest_id] = await self._read(guest_id)
        self._publish({guest_id: found for guest_id, found in self._addresses.items() if found})

    async def _read(self, guest_id: int) -> Addresses:
        try:
            values = self._files.settings(guest_id)
            if values.get("lock"):  # a backup, snapshot or migration may be using the agent
                return self._addresses.get(guest_id, ())
            if self._files.kind(guest_id) is Kind.CONTAINER:
                return _reported(await self._containers.interfaces(guest_id), "addr_info", "local")
            if not is_true(parse_properties(values.get("agent", "0"), "enabled").get("enabled")):
                return ()
            interfaces = await self._hypervisor.ask_agent(guest_id, "guest-network-get-interfaces")
        except QuireError:
            return ()
        return _reported(interfaces, "ip-addresses", "ip-address")


def configured(values: Values) -> Addresses:
    """The static addresses in a VM's Cloud-Init settings or a container's network devices."""
    keys = sorted(key for key in values if series_name(key) in ("ipconfig", "net"))
    settings = [parse_properties(values[key], "") for key in keys if "ip" in values[key]]
    return usable(each.get(name, "").partition("/")[0] for each in settings for name in ("ip", "ip6"))


def usable(texts: Iterable[str]) -> Addresses:
    """Valid addresses that other hosts can reach, IPv4 first."""
    found = []
    for text in texts:
        try:
            address = ip_address(text.partition("%")[0])
        except ValueError:
            continue
        if not (address.is_loopback or address.is_link_local or address.is_unspecified):
            found.append(address)
    return tuple(map(str, sorted(dict.fromkeys(found), key=lambda address: address.version)))[:ADDRESSES_MAX]


def _reported(interfaces: Any, list_key: str, address_key: str) -> Addresses:
    """A guest agent can return anything."""
    try:
        return usable(each[address_key] for interface in interfaces for each in interface.get(list_key, ()))
    except (TypeError, KeyError, AttributeError):
        return ()
