"""Observes this node's guests for the agent: which are running, busy, incoming or accepting connections."""

from __future__ import annotations

import asyncio
import contextlib
import ipaddress
from collections import Counter
from collections.abc import Callable, Iterable
from typing import Any

from cluster.availability.agent import local_dependencies
from cluster.availability.files import Files
from cluster.availability.resources import guest_of, kind_of
from cluster.deadline import time_limit
from cluster.errors import QuireError
from cluster.guests import unfinished
from cluster.guests.config import Values
from cluster.guests.keys import Kind
from cluster.guests.properties import parse_properties
from cluster.hypervisor.base import Hypervisor, Run, RunEvent
from cluster.hypervisor.containers.base import ContainerHost
from cluster.hypervisor.containers.lxc import FOLDER
from cluster.node.availability.inventory import guest_facts
from cluster.node.guests.assembly import Guests

POLL_S, PROBE_S, CONNECT_S, ADDRESSES_MAX = 2.0, 1.0, 1.0, 8


class LocalGuests:
    def __init__(self, files: Files, guests: Guests, on_change: Callable[[], None]) -> None:
        self._files, self._guests, self._on_change = files, guests, on_change
        self._hosts: dict[str, Hypervisor | ContainerHost] = {"vm": guests.hypervisor, "ct": guests.containers.host}
        self._running: dict[str, set[str] | None] = dict.fromkeys(self._hosts)  # resource IDs by type
        self._event_counts = Counter[str]()
        self.ready: frozenset[tuple[int, int]] = frozenset()
        for kind, host in self._hosts.items():
            host.subscribe(lambda event, kind=kind: self._on_event(kind, event))  # type: ignore[misc]

    @property
    def running(self) -> frozenset[str]:
        return frozenset[str]().union(*filter(None, self._running.values()))

    @property
    def unknown_kinds(self) -> frozenset[str]:
        return frozenset(kind for kind, ids in self._running.items() if ids is None)

    def is_busy(self, sid: str) -> bool:
        """Whether a task holds the guest, or an interrupted operation still awaits recovery."""
        node, guest_id = self._guests.files.node, guest_of(sid)
        if self._guests.tasks.is_held(guest_id):
            return True
        is_locked = self._files.owner(sid) == node and guest_facts(self._files.tree, node, sid).locked
        return is_locked and unfinished.read(self._guests.files.find(guest_id).config) is not None

    def incoming(self) -> frozenset[str]:
        leftovers, found = self._guests.migration.leftovers, set()
        for guest_id in leftovers.noted():
            with contextlib.suppress(QuireError):  # a corrupt record cannot start a guest
                if (record := leftovers.of(guest_id)) and leftovers.coming(guest_id, record.task):
                    found.add(self._files.sid(guest_id) or "")
        return frozenset(found)

    def mark(self, sid: str) -> str:
        """The command-line text by which the watchdog process finds the guest's process."""
        kind, guest_id = kind_of(sid), guest_of(sid)
        adopted = self._guests.files.adopted(kind).get(guest_id)
        if kind is Kind.MACHINE:
            return adopted or f"guest=quire-{guest_id}"
        return f"[lxc monitor] {FOLDER} {adopted or guest_id}"

    async def watch(self, kind: str) -> None:
        """Poll one hypervisor. Each has its own task, so that a hung one does not hide the other's guests."""
        while True:
            await self.refresh(kind)
            await asyncio.sleep(POLL_S)

    async def refresh(self, kind: str) -> None:
        """Discards the result if an event arrived during the query, because the event is newer."""
        before, event_count = self._running[kind], self._event_counts[kind]
        try:
            found: set[str] | None = {f"{kind}:{each}" for each in await self._hosts[kind].running()}
        except QuireError:
            found = None
        if found != before and event_count == self._event_counts[kind]:
            self._running[kind] = found
            self._on_change()

    def reset(self) -> None:
        """Mark all states as unknown when polling stops."""
        self._running = dict.fromkeys(self._hosts)

    def _on_event(self, kind: str, event: RunEvent) -> None:
        self._event_counts[kind] += 1
        if (ids := self._running[kind]) is not None:
            (ids.discard if event.run is Run.STOPPED else ids.add)(f"{kind}:{event.guest_id}")
            self._on_change()

    # --- ports --------------------------------------------------------------------------------------------------------

    async def probe(self) -> None:
        """Probe the ports of start dependencies. A guest that has accepted a connection is ready until it stops."""
        while True:
            running = self.running
            dependencies = local_dependencies(self._files, self._guests.files.node)
            up = {(guest_id, port) for guest_id, port in dependencies if self._files.sid(guest_id) in running}
            pending = sorted(up - self.ready)
            results = await asyncio.gather(*(self._accepts(*each) for each in pending))
            found = (up & self.ready) | {each for each, is_up in zip(pending, results, strict=True) if is_up}
            if found != self.ready:
                self.ready = frozenset(found)
                self._on_change()
            await asyncio.sleep(PROBE_S)

    async def _accepts(self, guest_id: int, port: int) -> bool:
        if not port:
            return True
        for address in (await self._addresses(guest_id))[:ADDRESSES_MAX]:
            with contextlib.suppress(OSError):
                async with time_limit(CONNECT_S):
                    (await asyncio.open_connection(address, port))[1].close()
                return True
        return False

    async def _addresses(self, guest_id: int) -> list[str]:
        """The configured addresses, followed by those that the guest reports."""
        guests, found = self._guests, list[str]()
        with contextlib.suppress(QuireError, TypeError, AttributeError):  # the guest's response is untrusted
            found += _configured(guests.files.settings(guest_id))
            if guests.files.kind(guest_id) is Kind.CONTAINER:
                found += _reported(await guests.containers.host.interfaces(guest_id), "addr_info", "local")
            else:
                interfaces = await guests.agent.ask(guest_id, "network-get-interfaces")
                found += _reported(interfaces, "ip-addresses", "ip-address")
        return [each for each in dict.fromkeys(found) if _is_guest_address(each)]


def _configured(values: Values) -> list[str]:
    nics = (parse_properties(text) for key, text in values.items() if key.startswith(("net", "ipconfig")))
    return [nic[name].partition("/")[0] for nic in nics for name in ("ip", "ip6") if name in nic]


def _reported(interfaces: Iterable[Any], list_key: str, key: str) -> list[str]:
    return [str(each.get(key)) for interface in interfaces for each in interface.get(list_key, ())]


def _is_guest_address(text: str) -> bool:
    try:
        address = ipaddress.ip_address(text)
    except ValueError:
        return False
    address = getattr(address, "ipv4_mapped", None) or address
    return not (address.is_loopback or address.is_link_local or address.is_unspecified or address.is_multicast)
