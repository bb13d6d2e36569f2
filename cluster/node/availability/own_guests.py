"""How this node's guests stand, for its agent: which run, which are being worked on, which answer on their ports."""

from __future__ import annotations

import asyncio
import contextlib
import ipaddress
from collections import Counter
from collections.abc import Callable, Iterable
from typing import Any

from cluster.availability.agent import awaited
from cluster.availability.files import Files
from cluster.availability.resources import guest_of
from cluster.deadline import time_limit
from cluster.errors import QuireError
from cluster.guests import unfinished
from cluster.guests.config import Values
from cluster.guests.keys import Kind
from cluster.guests.properties import parse_properties
from cluster.hypervisor.base import Hypervisor, Run, RunEvent
from cluster.hypervisor.containers.base import ContainerHost
from cluster.hypervisor.containers.lxc import FOLDER
from cluster.node.availability.survey import described, kind_of
from cluster.node.guests.assembly import Guests

LOOK_S, PROBE_S, CONNECT_S, ADDRESSES_MAX = 2.0, 1.0, 1.0, 8


class OwnGuests:
    """`changed` is called when the agent should look again."""

    def __init__(self, files: Files, guests: Guests, changed: Callable[[], None]) -> None:
        self._files, self._guests, self._changed = files, guests, changed
        self._hosts: dict[str, Hypervisor | ContainerHost] = {"vm": guests.hypervisor, "ct": guests.containers.host}
        self._running: dict[str, set[int] | None] = dict.fromkeys(self._hosts)
        self._heard = Counter[str]()
        self.answering: frozenset[tuple[int, int]] = frozenset()
        for kind, host in self._hosts.items():
            host.subscribe(lambda happening, kind=kind: self._hear(kind, happening))  # type: ignore[misc]

    @property
    def running(self) -> frozenset[str]:
        return frozenset(f"{kind}:{each}" for kind, ids in self._running.items() for each in ids or ())

    @property
    def unseen(self) -> frozenset[str]:
        return frozenset(kind for kind, ids in self._running.items() if ids is None)

    def is_busy(self, sid: str) -> bool:
        """Also by work that was cut off, until that is settled."""
        node, guest_id = self._guests.files.node, guest_of(sid)
        if self._guests.tasks.is_held(guest_id):
            return True
        is_locked = self._files.owner(sid) == node and described(self._files.tree, node, sid).locked
        return is_locked and unfinished.read(self._guests.files.find(guest_id).config) is not None

    def arriving(self) -> frozenset[str]:
        leftovers, found = self._guests.migration.leftovers, set()
        for guest_id in leftovers.noted():
            with contextlib.suppress(QuireError):  # a damaged note brings nothing
                if (left := leftovers.of(guest_id)) and leftovers.coming(guest_id, left.task):
                    found.add(self._files.sid(guest_id) or "")
        return frozenset(found)

    def mark(self, sid: str) -> str:
        """By which the watchdog's process knows it."""
        kind, guest_id = kind_of(sid), guest_of(sid)
        own = self._guests.files.adopted(kind).get(guest_id)
        return (
            (own or f"guest=quire-{guest_id}") if kind is Kind.MACHINE else f"[lxc monitor] {FOLDER} {own or guest_id}"
        )

    async def watch(self, kind: str) -> None:
        """For ever. A hypervisor that hangs hides no guest of the other kind."""
        while True:
            await self.look(kind)
            await asyncio.sleep(LOOK_S)

    async def look(self, kind: str) -> None:
        """What was heard meanwhile is newer than the answer."""
        before, heard = self._running[kind], self._heard[kind]
        try:
            found: set[int] | None = set(await self._hosts[kind].running())
        except QuireError:
            found = None
        if found != before and heard == self._heard[kind]:
            self._running[kind] = found
            self._changed()

    def forget(self) -> None:
        """While nobody looks."""
        self._running = dict.fromkeys(self._hosts)

    def _hear(self, kind: str, happening: RunEvent) -> None:
        self._heard[kind] += 1
        if (ids := self._running[kind]) is not None:
            (ids.discard if happening.run is Run.STOPPED else ids.add)(happening.guest_id)
            self._changed()

    # --- ports --------------------------------------------------------------------------------------------------------

    async def probe(self) -> None:
        """For ever. A guest that has answered counts until it stops."""
        while True:
            running = self.running
            up = {each for each in awaited(self._files, self._guests.files.node) if self._files.sid(each[0]) in running}
            asked = sorted(up - self.answering)
            answers = await asyncio.gather(*(self._answers(*each) for each in asked))
            found = (up & self.answering) | {each for each, is_open in zip(asked, answers, strict=True) if is_open}
            if found != self.answering:
                self.answering = frozenset(found)
                self._changed()
            await asyncio.sleep(PROBE_S)

    async def _answers(self, guest_id: int, port: int) -> bool:
        if not port:
            return True
        for address in (await self._addresses(guest_id))[:ADDRESSES_MAX]:
            with contextlib.suppress(OSError):
                async with time_limit(CONNECT_S):
                    (await asyncio.open_connection(address, port))[1].close()
                return True
        return False

    async def _addresses(self, guest_id: int) -> list[str]:
        """Those of its settings, then those that it tells of itself."""
        guests, found = self._guests, list[str]()
        with contextlib.suppress(QuireError, TypeError, AttributeError):  # a guest may answer anything
            found += _configured(guests.files.settings(guest_id))
            if guests.files.kind(guest_id) is Kind.CONTAINER:
                found += _told(await guests.containers.host.interfaces(guest_id), "addr_info", "local")
            else:
                found += _told(await guests.agent.ask(guest_id, "network-get-interfaces"), "ip-addresses", "ip-address")
        return [each for each in dict.fromkeys(found) if _is_a_guests(each)]


def _configured(values: Values) -> list[str]:
    cards = (parse_properties(text) for key, text in values.items() if key.startswith(("net", "ipconfig")))
    return [card[name].partition("/")[0] for card in cards for name in ("ip", "ip6") if name in card]


def _told(interfaces: Iterable[Any], listed: str, key: str) -> list[str]:
    return [str(each.get(key)) for interface in interfaces for each in interface.get(listed, ())]


def _is_a_guests(text: str) -> bool:
    try:
        address = ipaddress.ip_address(text)
    except ValueError:
        return False
    address = getattr(address, "ipv4_mapped", None) or address
    return not (address.is_loopback or address.is_link_local or address.is_unspecified or address.is_multicast)
