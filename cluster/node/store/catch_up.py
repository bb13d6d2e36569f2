"""Both sides of catching up: a node names the points that it has and needs, and receives the entries or a snapshot.

The transfer uses pinned HTTPS, authenticated with the corosync key, and never the group.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable

import msgspec

from cluster import codec
from cluster.control import peer
from cluster.errors import FingerprintMismatch, InvalidInput, PeerError, StoreDamaged
from cluster.message import Message
from cluster.replica.effects import Fetch
from cluster.replica.events import HistoryFetched
from cluster.replica.log import Entry
from cluster.replica.machine import StateMachine
from cluster.replica.messages import Point
from cluster.replica.snapshot import Snapshot
from cluster.store.base import Disk

POINTS_NAMED = 256  # the newest ones, and as many of the rest; a request may have 256 KiB, and a point has 45 bytes


class Wanted(msgspec.Struct, array_like=True, frozen=True):
    have: tuple[Point, ...]
    want: Point


class History(msgspec.Struct, array_like=True, frozen=True):
    common: Point | None
    snapshot: Snapshot | None
    entries: tuple[Entry, ...]


async def serve(body: bytes, disk: Disk, machine: StateMachine, on_damage: Callable[[str], None]) -> bytes:
    """Respond with log entries, or with a snapshot if the log is too short or damaged. Raises InvalidInput."""
    try:
        wanted = msgspec.msgpack.decode(body, type=Wanted)
    except (msgspec.DecodeError, ValueError):
        raise InvalidInput("The request for history is malformed.") from None
    found = None
    try:
        found = await asyncio.to_thread(disk.history, wanted.have, wanted.want) if wanted.have else None
    except StoreDamaged as error:
        on_damage(error.message)
    if found is not None:
        return codec.to_msgpack(History(found[0], None, tuple(found[1])))
    snapshot = machine.snapshot()
    missing = tuple(entry for entry in machine.log.suffix if entry.point.index <= wanted.want.index)
    return codec.to_msgpack(History(None, snapshot, missing))


class PeerHistories:
    """Fetches from the source's web port, preferring its latest announcement, `newer_contact`, to the contact in its
    State. Both arrived through the authenticated group."""

    def __init__(self, node_id: int, authkey: Callable[[], bytes], newer_contact: Callable[[int], str]) -> None:
        self._node_id, self._authkey, self._newer_contact = node_id, authkey, newer_contact

    async def fetch(self, wanted: Fetch) -> HistoryFetched:
        newer = self._newer_contact(wanted.source) or wanted.contact
        try:
            return await self._fetch(wanted, newer)
        except FingerprintMismatch:
            if wanted.contact in ("", newer):
                raise
            return await self._fetch(wanted, wanted.contact)

    async def _fetch(self, wanted: Fetch, contact: str) -> HistoryFetched:
        address, port, fingerprint = _split(contact)
        body = codec.to_msgpack(Wanted(sample_points(wanted.have), wanted.want))
        data = await peer.fetch(address, port, fingerprint, self._node_id, self._authkey(), body)
        try:
            history = msgspec.msgpack.decode(data, type=History)
        except (msgspec.DecodeError, ValueError):
            raise PeerError(
                Message("Node {node} at {address} sent an invalid history.", node=wanted.source, address=address)
            ) from None
        return HistoryFetched(wanted.epoch, history.common, history.snapshot, history.entries)


def sample_points(have: tuple[Point, ...]) -> tuple[Point, ...]:
    """Thin out a long uncommitted suffix, always keeping the commit point. Omissions only lengthen the response."""
    older, newest = have[:-POINTS_NAMED], have[-POINTS_NAMED:]
    return older[:: len(older) // POINTS_NAMED + 1] + newest


def contact_of(address: str, port: int, fingerprint: str) -> str:
    return f"{address}|{port}|{fingerprint}"


def _split(contact: str) -> tuple[str, int, str]:
    parts = contact.split("|")
    if len(parts) != 3 or not parts[1].isdigit():
        raise PeerError(Message("The source node has not announced its address."))
    return parts[0], int(parts[1]), parts[2]
