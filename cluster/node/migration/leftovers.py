"""Deletes what a migration leaves on the node that does not end up with the guest: volumes, and a paused VM.

The store change that begins or decides the migration records them, so a node that was offline cleans up when it
returns. Nothing is deleted while the guest may still move to this node.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Iterable, Sequence
from weakref import WeakValueDictionary

import msgspec

from cluster import codec
from cluster.access.names import ROOT
from cluster.errors import Conflict, InvalidInput, NotFound, QuireError
from cluster.guests import unfinished
from cluster.guests.drives import owner_of
from cluster.hypervisor.base import Hypervisor
from cluster.node.guests.config.files import Found, GuestFiles, Store
from cluster.node.guests.volumes.disks import Disks
from cluster.node.signals import AsyncSignal
from cluster.replica.operations import AnyOperation, Mkdir, Remove, Write
from cluster.replica.tree import Tree
from cluster.replication.records import unchanged

log = logging.getLogger(__name__)


class Left(msgspec.Struct, frozen=True):
    """`marked`: the VM has left, and its mark remains if libvirt was interrupted.

    The `replicated` volumes are not among `volumes`, because they become a replica instead of being deleted. With
    `lacks_writes`, the target has not confirmed that they have the running VM's last writes. With `has_left`,
    this node was the source."""

    task: str
    volumes: tuple[str, ...]
    marked: bool = False
    replicated: tuple[str, ...] = ()
    lacks_writes: bool = False
    has_left: bool = False


def noting(
    node: str,
    guest_id: int,
    task: str,
    volumes: Iterable[str],
    *,
    first: bool,
    marked: bool = False,
    replicated: tuple[str, ...] = (),
) -> list[AnyOperation]:
    """`first` is the record for the target. Its change fails if that node still has leftovers of this guest."""
    deleted = tuple(each for each in volumes if each not in replicated)
    data = codec.to_json(Left(task, deleted, marked, replicated, has_left=not first)) + b"\n"
    return [Mkdir(_folder(node), parents=True), Write(f"{_folder(node)}/{guest_id}", data, create=first)]


def noting_writes(tree: Tree, node: str, guest_id: int, task: str, *, lacking: bool) -> list[AnyOperation]:
    """Raises Conflict if the node has already cleaned up after this migration."""
    path, left = f"{_folder(node)}/{guest_id}", read(tree, node, guest_id)
    if left is None or left.task != task:
        raise Conflict("That migration has ended.")
    data = codec.to_json(msgspec.structs.replace(left, lacks_writes=lacking)) + b"\n"
    return [unchanged(tree, path), Write(path, data)]


def read(tree: Tree, node: str, guest_id: int) -> Left | None:
    path = f"{_folder(node)}/{guest_id}"
    data = tree.read(path)
    try:
        return None if data is None else msgspec.json.decode(data, type=Left)
    except (msgspec.MsgspecError, ValueError):
        raise InvalidInput(f"{path} is damaged: remove it.") from None


def forgetting(node: str, guest_id: int) -> AnyOperation:
    return Remove(f"{_folder(node)}/{guest_id}")


def _folder(node: str) -> str:
    return f"nodes/{node}/migration-leftovers"


class Leftovers:
    """`releasing` passes a guest's replicated volumes to the replication service."""

    def __init__(self, files: GuestFiles, store: Store, hypervisor: Hypervisor, disks: Disks) -> None:
        self._files, self._store, self._hypervisor, self._disks = files, store, hypervisor, disks
        self._turns: WeakValueDictionary[int, asyncio.Lock] = WeakValueDictionary()
        self.releasing: AsyncSignal[[int, Sequence[str]]] = AsyncSignal()

    def turn(self, guest_id: int) -> asyncio.Lock:
        """Held while the volumes are created or deleted."""
        return self._turns.setdefault(guest_id, asyncio.Lock())

    def of(self, guest_id: int) -> Left | None:
        return read(self._store.tree, self._files.node, guest_id)

    def coming(self, guest_id: int, task: str) -> Found | None:
        """The guest, as long as this migration may still bring it here."""
        found = self._found(guest_id)
        note = (unfinished.read(found.config) if found and found.node != self._files.node else None) or {}
        return found if (note.get(unfinished.TARGET), note.get(unfinished.TASK)) == (self._files.node, task) else None

    def noted(self) -> list[int]:
        """The guests that have leftovers here, or are arriving."""
        files = self._store.tree.listing(_folder(self._files.node)) or ()
        return [int(each.name) for each in files if each.name.isdecimal()]

    async def clear_all(self) -> None:
        for guest_id in self.noted():
            try:
                if not self.turn(guest_id).locked():
                    await self.clear(guest_id)
            except QuireError as error:
                log.warning("Cannot delete the migration leftovers of guest %s yet: %s", guest_id, error.message)

    async def clear(self, guest_id: int) -> None:
        async with self.turn(guest_id):
            left, found = self.of(guest_id), self._found(guest_id)
            if left is None or self.coming(guest_id, left.task):
                return
            is_here = found is not None and found.node == self._files.node  # recreated, or moved by hand
            if not is_here and ":vzmigrate:" not in left.task and guest_id in await self._hypervisor.running():
                await self._hypervisor.stop(guest_id)
            if not is_here and left.marked:
                await self._hypervisor.migrator.unmark(guest_id)
            if left.replicated:
                await self.releasing.emit(guest_id, left.replicated)
            for volume in (each for each in left.volumes if owner_of(each) == guest_id):
                try:
                    await self._disks.free(guest_id, [volume], log.info)
                except Conflict as error:  # a guest in the trash is linked to it
                    log.warning("%s is kept: %s", volume, error.message)
            await self._store.propose([forgetting(self._files.node, guest_id)], ROOT)

    def _found(self, guest_id: int) -> Found | None:
        try:
            return self._files.find(guest_id)
        except NotFound:
            return None
