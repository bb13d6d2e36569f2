"""Commits a change of guest configs together with the IPAM change that their NICs need."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping, Sequence
from typing import Protocol

from cluster.conflicts import CONTENDED, SHARED_PAUSE_S, SHARED_TRIES, is_stale, read_modify_write
from cluster.errors import Changed, InvalidInput, QuireError
from cluster.guests.config import GuestConfig, parse
from cluster.guests.keys import Kind
from cluster.message import Message
from cluster.network.sdn import files
from cluster.network.sdn.address_book import AddressBook, Cause, Shortage
from cluster.network.sdn.applied import applied
from cluster.network.sdn.guests import Guest, guest_of
from cluster.network.sdn.ipam import Ipam
from cluster.replica.operations import AnyOperation, Expect, Mkdir, Remove, Write, digest_of
from cluster.replica.tree import Tree

# The shortages that refuse a change. The others leave the NIC without an address until one is free.
NOTHING, FULL, ANY = frozenset[Cause](), frozenset[Cause]({"full"}), frozenset[Cause]({"full", "taken"})


class Store(Protocol):
    @property
    def tree(self) -> Tree: ...

    async def propose(self, operations: Sequence[AnyOperation], user: str) -> None:
        """Raises StoreRefusal, NoQuorum, Busy, Unavailable, OutcomeUnknown."""


class AddressChanges:
    def __init__(self, store: Store) -> None:
        self._store, self._turn = store, asyncio.Lock()

    def check_room(self, guest_id: int, config: GuestConfig, refuse: frozenset[Cause]) -> None:
        """Raises InvalidInput for these shortages. `guest_id` is 0 for a guest that does not exist yet."""
        if self._is_affected(guest_id, config):
            self._plan({guest_id or -1: config}, refuse)

    async def commit(
        self,
        operations: Sequence[AnyOperation],
        user: str,
        configs: Mapping[int, GuestConfig | None],
        refuse: frozenset[Cause] = NOTHING,
    ) -> list[str]:
        """`configs` are those that `operations` write; None for a deleted guest. Returns the tolerated shortages.

        Raises InvalidInput, and whatever the store raises."""
        affected = {guest_id: config for guest_id, config in configs.items() if self._is_affected(guest_id, config)}
        if not affected:
            await self._store.propose(operations, user)
            return []

        async def attempt() -> list[str]:
            changed, shortages = self._plan(affected, refuse)
            addresses = replacing(self._store.tree, changed, files.RUNNING, files.IPAM)
            await self._store.propose([*operations, *addresses], user)
            return [describe(each) for each in shortages]

        def is_ipam_conflict(error: QuireError) -> bool:
            own = (each for each in operations if isinstance(each, Expect))
            return is_stale(error) and all(unchanged(self._store.tree, each.path) == each for each in own)

        async with self._turn:
            return await read_modify_write(attempt, Changed(CONTENDED), SHARED_TRIES, SHARED_PAUSE_S, is_ipam_conflict)

    def _is_affected(self, guest_id: int, config: GuestConfig | None) -> bool:
        tree = self._store.tree
        if tree.find(files.FOLDER) is None:
            return False
        if config is None:
            return True
        before, after = stored_guest(tree, guest_id), guest_of(config)
        return before != after and any(nic.bridge in applied(tree.read).vnets for nic in (*before.nics, *after.nics))

    def _plan(
        self, configs: Mapping[int, GuestConfig | None], refuse: frozenset[Cause]
    ) -> tuple[dict[str, bytes], list[Shortage]]:
        tree = self._store.tree
        ipam = Ipam(tree.read(files.IPAM) or b"")
        book, shortages = AddressBook(applied(tree.read), ipam), list[Shortage]()
        for guest_id, config in configs.items():
            if config is None:
                book.release(guest_id)
                continue
            found = book.assign(guest_id, guest_of(config))
            # An old shortage must not block an unrelated change.
            known = stored_guest(tree, guest_id).nics if found else ()
            if new := [each for each in found if each.cause in refuse and each.nic not in known]:
                raise InvalidInput(describe(new[0]), fields={each.nic.key: each.reason for each in new})
            shortages += found
        deleted = [guest_id for guest_id, config in configs.items() if config is None]
        changed = files.without_forwards_to(tree.read, deleted) if deleted else {}
        return changed | (ipam.files() if book.has_changed and (refuse or not ipam.damaged) else {}), shortages


def describe(shortage: Shortage) -> str:
    return Message("{key}: {reason}.", key=shortage.nic.key, reason=shortage.reason)


def stored_guest(tree: Tree, guest_id: int) -> Guest:
    """Without NICs if there is no such guest."""
    guest = tree.guests.get(guest_id)
    if guest is None or guest.kind not in {kind.value for kind in Kind}:
        return Guest()
    return guest_of(parse(tree.entries[guest.inode].data or b"", Kind(guest.kind)))


def unchanged(tree: Tree, path: str) -> Expect:
    data = tree.read(path)
    return Expect(path, "" if data is None else digest_of(data))


def replacing(tree: Tree, changed: Mapping[str, bytes | None], *read: str) -> list[AnyOperation]:
    """Write or delete SDN files, unless they or the files that were `read` for it have changed meanwhile."""
    changed = {path: data for path, data in changed.items() if (data or b"") != (tree.read(path) or b"")}
    return [
        *(unchanged(tree, path) for path in dict.fromkeys((*read, *changed))),
        *([Mkdir(files.FOLDER, parents=True)] if changed else []),
        *(Remove(path) if data is None else Write(path, data) for path, data in changed.items()),
    ]
