"""Pushes the guests that one user may see to one open page, as JSON: first all of them, then only what changed.

The receiving end is static/guests/store.js. See docs/decisions/0162-guest-list.md.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable, Iterable, Mapping
from typing import Any

import msgspec

from cluster.deadline import time_limit
from cluster.errors import QuireError
from datacenter.live.picture import Picture
from datacenter.machines import inventory
from datacenter.machines.inventory import Guest

RELOAD_S = 5.0  # IP addresses change without a change in the store
REST_PER_WORK = 4.0  # a burst of store changes keeps the daemon busy for at most a fifth of the time
REST_MAX_S = 1.0


class GuestStream:
    """`picture` returns the cluster's current state, and `send` delivers one message."""

    def __init__(self, user: str, picture: Callable[[], Picture | None], send: Callable[[str], Awaitable[None]]):
        self._user, self._picture, self._send = user, picture, send
        self._woken = asyncio.Event()
        self._configured: list[Guest] | None = None
        self._loaded_at: object = None
        self._loaded_s = self._rested_s = 0.0
        self._sent: dict[int, Guest] | None = None

    def wake(self) -> None:
        """The cluster's state has changed. Changes that arrive during a push are sent together afterwards."""
        self._woken.set()

    async def run(self) -> None:
        """Until cancelled."""
        while True:
            self._woken.clear()
            await self._push()  # a change of status does not wait for the daemon
            if self._is_stale() and time.monotonic() >= self._rested_s:
                await self._reload()
                await self._push()
            try:
                async with time_limit(self._rested_s - time.monotonic() if self._is_stale() else None):
                    await self._woken.wait()
            except TimeoutError:
                continue

    def _is_stale(self) -> bool:
        return self._store_version() != self._loaded_at or time.monotonic() - self._loaded_s > RELOAD_S

    def _store_version(self) -> object:
        picture = self._picture()
        return picture and (picture.source, picture.cluster.store)

    async def _reload(self) -> None:
        version, began_s = self._store_version(), time.monotonic()
        try:
            self._configured = await inventory.configured(self._user)
        except QuireError:  # the page's banner reports that the daemon is unavailable
            self._rested_s = time.monotonic() + REST_MAX_S
            return
        self._loaded_at, self._loaded_s = version, time.monotonic()
        self._rested_s = self._loaded_s + min(REST_MAX_S, REST_PER_WORK * (self._loaded_s - began_s))

    async def _push(self) -> None:
        picture = self._picture()
        if picture is None or self._configured is None:
            return
        guests = inventory.with_usage(self._configured, picture.cluster)
        update = {"all": guests} if self._sent is None else difference(self._sent, guests)
        self._sent = {guest.vmid: guest for guest in guests}
        if update:
            await self._send(
                msgspec.json.encode({"guests": update, "now_s": time.time(), "at_s": picture.at_s}).decode()
            )


def difference(before: Mapping[int, Guest], guests: Iterable[Guest]) -> dict[str, Any]:
    """`changed` holds whole guests, `usage` [vmid, cpu, mem] where nothing else changed, and `removed` IDs."""
    update: dict[str, list[Any]] = {"changed": [], "usage": []}
    removed = set(before)
    for guest in guests:
        removed.discard(guest.vmid)
        old = before.get(guest.vmid)
        if old == guest:
            continue
        if old is not None and msgspec.structs.replace(old, cpu=guest.cpu, mem=guest.mem) == guest:
            update["usage"].append((guest.vmid, guest.cpu, guest.mem))
        else:
            update["changed"].append(guest)
    return {name: items for name, items in (*update.items(), ("removed", sorted(removed))) if items}
