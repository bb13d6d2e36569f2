"""Renames the volumes of deleted guests, so that the next guest with the ID gets the usual names, and back again.

Three steps: the trash entry records both names of each volume, the volumes are renamed, and one store change updates
every entry that refers to them. While the record exists, both names are reserved and the volume has one of them. A
rename can be completed from either side, so an interrupted one is finished in whichever direction is wanted next.
"""

from __future__ import annotations

import asyncio
import contextlib
import functools
import logging
import secrets
import time
from collections.abc import AsyncIterator, Callable, Iterable, Mapping
from weakref import WeakValueDictionary

from cluster.access.names import ROOT
from cluster.conflicts import SHARED_PAUSE_S, SHARED_TRIES, read_modify_write
from cluster.deadline import time_limit
from cluster.errors import Conflict, NotFound, QuireError
from cluster.guests import trash_names, unfinished
from cluster.guests.config import GuestConfig, parse, render
from cluster.guests.config_volumes import rename_files
from cluster.guests.drives import base_of, is_base
from cluster.guests.keys import Kind
from cluster.guests.ownership import named_images, own_volumes
from cluster.guests.volume_ids import file_of, storage_of
from cluster.message import Message
from cluster.node.guests.config import trash
from cluster.node.guests.config.address_changes import unchanged
from cluster.node.guests.config.files import GuestFiles, Store
from cluster.node.guests.config.trash import Entry
from cluster.node.guests.volumes.disks import Disks
from cluster.replica.operations import AnyOperation, Write

ATTEMPT = "unfinished-attempt"  # makes each record new, so that an earlier change of unknown outcome cannot follow it
TURN_S = 25.0  # less than an API call's timeout
RETRY_S, RETRY_MAX_S = 5.0, 3600.0

Report = Callable[[str], None]

log = logging.getLogger(__name__)


class TrashedVolumes:
    def __init__(self, files: GuestFiles, store: Store, disks: Disks) -> None:
        self._files, self._store, self._disks, self._ownership = files, store, disks, disks.ownership
        self._turns: WeakValueDictionary[int, asyncio.Lock] = WeakValueDictionary()
        self._retries: dict[Entry, tuple[float, float]] = {}  # the time of the next attempt, and the delay before it
        self._holding = files.cached(self._scan_holding)

    async def release(self, guest_id: int, report: Report) -> None:
        """Free the names that this node's trash holds for the ID. Failures are reported, and retried later."""
        for entry in (each for each in self._holding() if each.guest_id == guest_id):
            await self._release(entry, report)

    async def release_all(self) -> None:
        """For entries of earlier releases, and after a crash or a failure."""
        self._retries = {each: self._retries[each] for each in self._holding() if each in self._retries}
        for entry in self._holding():
            due_s, delay_s = self._retries.get(entry, (0.0, RETRY_S))
            turn = self._turns.get(entry.guest_id)
            if due_s <= time.monotonic() and not (turn and turn.locked()):
                await self._release(entry, log.info)
                if entry in self._holding():
                    self._retries[entry] = (time.monotonic() + delay_s, min(2 * delay_s, RETRY_MAX_S))

    @contextlib.asynccontextmanager
    async def restoring(self, entry: Entry, report: Report) -> AsyncIterator[None]:
        """Give the volumes their names back, for a restore in the block. So too the base images of a linked clone."""
        bases = self._bases(entry)
        owners = [each for each in self._owners(bases) if each in trash.entries(self._store.tree, self._files.node)]
        async with self._turn(entry, *owners):
            for owner in owners:
                if owner.guest_id not in self._files.ids():
                    await self._rename(owner, report, back=True, only=bases)
            await self._rename(entry, report, back=True)
            yield

    @contextlib.asynccontextmanager
    async def purging(self, entry: Entry) -> AsyncIterator[None]:
        """In the block, the entry has the actual names of its volumes."""
        async with self._turn(entry):
            await self._rename(entry, log.info, back=False, only=(), missing_ok=True)
            yield

    def guards(self, entry: Entry, volumes: Iterable[str] = ()) -> list[AnyOperation]:
        """The conditions for restoring the entry or renaming `volumes`: no entry that shares them is being renamed."""
        shared = [*self._bases(entry), *(named_images(self._config(entry)) - self._own(entry))]
        related = {*self._owners(shared), *(each for volume in volumes for each in self._entries_using(volume))}
        for other in related - {entry}:
            if unfinished.copies(self._config(other)):
                raise _busy(other.guest_id)
        return [unchanged(self._store.tree, each.path) for each in {entry, *related}]

    def _scan_holding(self) -> list[Entry]:
        tree = self._store.tree
        entries = trash.entries(tree, self._files.node)
        return [each for each in entries if _holds_names(tree.read(each.path) or b"", each.kind, each.guest_id)]

    async def _release(self, entry: Entry, report: Report) -> None:
        try:
            async with self._turn(entry):
                if entry in self._holding() and not self._files.is_contested(self._config(entry)):
                    await self._rename(entry, report, back=False)
        except QuireError as error:
            report(f"The volumes of guest {entry.guest_id} in the trash are not renamed yet: {error.message}")

    @contextlib.asynccontextmanager
    async def _turn(self, *entries: Entry) -> AsyncIterator[None]:
        async with contextlib.AsyncExitStack() as turns:
            for guest_id in sorted({each.guest_id for each in entries}):
                try:
                    async with time_limit(TURN_S):
                        await turns.enter_async_context(self._turns.setdefault(guest_id, asyncio.Lock()))
                except TimeoutError:
                    raise _busy(guest_id) from None
            yield

    async def _rename(
        self, entry: Entry, report: Report, *, back: bool, only: Iterable[str] | None = None, missing_ok: bool = False
    ) -> None:
        """Also finishes a recorded rename. `only` limits the other volumes."""
        if not (names := await self._record(entry, report, back=back, only=only)):
            return
        # A guest that was created before the record may have chosen the same names.
        back = back and entry.guest_id not in self._files.ids()
        files = {}
        for volume, other in names.items():
            trashed, usual = (volume, other) if trash_names.is_marked(volume) else (other, volume)
            try:
                files[volume] = file_of(await self._move(trashed, usual, report, back=back))
            except NotFound:  # its storage may not be mounted yet, and only the record knows both names
                if not missing_ok:
                    raise
        await read_modify_write(lambda: self._finish(entry, files), None, SHARED_TRIES, SHARED_PAUSE_S)

    async def _record(self, entry: Entry, report: Report, *, back: bool, only: Iterable[str] | None) -> dict[str, str]:
        """Returns the other name of each volume, by its name in the entry."""
        token = secrets.token_hex(trash_names.TOKEN_BYTES)

        async def attempt() -> dict[str, str]:
            config, before = self._config(entry), unchanged(self._store.tree, entry.path)
            if trash.is_purging(config):
                return {}
            recorded, wanted = unfinished.copies(config), {}
            paths = None if only is None else set(self._ownership.paths(only).values())
            for volume, path in self._ownership.paths(self._ownership.distinct(sorted(self._own(entry)))).items():
                if (
                    volume not in recorded
                    and trash_names.is_marked(volume) == back
                    and (paths is None or path in paths)
                ):
                    other = trash_names.unmarked(volume) if back else trash_names.marked(volume, token)
                    if reason := await self._storage_obstacle(volume, other):
                        report(_kept(volume, reason))
                    else:
                        wanted[volume] = other
            names = dict(recorded)
            for volume, other in wanted.items():  # after the last wait, so that the guards cover this check
                if reason := self._reference_obstacle(entry, volume, other):
                    report(_kept(volume, reason))
                else:
                    names[volume] = other
            if names:
                note = {unfinished.IMAGES: ",".join(names), unfinished.COPIES: ",".join(names.values())}
                config.special[unfinished.SECTION] = note | {ATTEMPT: token}
                guards = self.guards(entry, names) if names != recorded else []
                await self._store.propose([before, *guards, Write(entry.path, render(config))], ROOT)
            return names

        return await read_modify_write(attempt, None, SHARED_TRIES, SHARED_PAUSE_S)

    async def _storage_obstacle(self, volume: str, other: str) -> str:
        try:
            await self._disks.size(volume)
            if await self._exists(other):
                return Message("{volume} already exists", volume=other)
            # A config need not name the base of a linked clone.
            listed = (
                await self._disks.on_storage(storage_of(volume), "list", content="images") if is_base(volume) else []
            )
        except QuireError as error:
            return error.message
        for clone in (f"{storage_of(volume)}:{each['name']}" for each in listed):
            if file_of(base_of(clone)) == file_of(volume) and (user := self._ownership.guest_using(clone)):
                return Message("it is used by {user}", user=user)
        return ""

    def _reference_obstacle(self, entry: Entry, volume: str, other: str) -> str:
        ownership = self._ownership
        tasks = (each for each in ownership.in_progress(volume, None) if each.trash != entry.path)
        if user := ownership.guest_using(volume) or next(tasks, None):
            return Message("it is used by {user}", user=user)
        if users := ownership.references(other) + ownership.in_progress(other, None):
            return Message("{volume} is used by {user}", volume=other, user=users[0])
        return ""

    async def _move(self, trashed: str, usual: str, report: Report, *, back: bool) -> str:
        """Returns the name that the volume has afterwards. Raises if that is unknown."""
        if self._ownership.guest_using(usual) or self._ownership.guest_using(trashed):  # a config was edited by hand
            return trashed if await self._exists(trashed) else usual
        source, target = (trashed, usual) if back else (usual, trashed)
        try:
            await self._disks.act(source, "rename", file=file_of(target))
        except QuireError as error:
            report(_kept(source, error.message))
        else:
            return target
        try:
            await self._disks.act(target, "rename", file=file_of(source))  # undoes whatever has been done
        except Conflict:
            if await self._exists(trashed) and await self._exists(usual):  # only the usual name can be someone else's
                return trashed
            raise
        return source

    async def _finish(self, entry: Entry, files: Mapping[str, str]) -> None:
        changed = {volume: file for volume, file in files.items() if file != file_of(volume)}
        by_entry: dict[Entry, dict[str, str]] = {entry: dict(changed)}
        entries = {each.path: each for each in trash.all_entries(self._store.tree)}
        for volume, file in changed.items():
            for each in (each for each in self._ownership.references(volume) if each.trash):
                by_entry.setdefault(entries[each.trash], {})[each.volume] = file
        operations: list[AnyOperation] = []
        for each_entry, new_files in by_entry.items():
            rename_files(config := self._config(each_entry), new_files)
            if each_entry == entry:
                config.special.pop(unfinished.SECTION, None)
            operations += [unchanged(self._store.tree, each_entry.path), Write(each_entry.path, render(config))]
        await self._store.propose(operations, ROOT)

    async def _exists(self, volume: str) -> bool:
        try:
            await self._disks.size(volume)
        except NotFound:
            return False
        return True

    def _config(self, entry: Entry) -> GuestConfig:
        if (data := self._store.tree.read(entry.path)) is None:
            raise Conflict("The guest was restored or deleted in the meantime.")
        return parse(data, entry.kind)

    def _own(self, entry: Entry) -> set[str]:
        return own_volumes(self._config(entry), entry.guest_id)

    def _bases(self, entry: Entry) -> list[str]:
        return sorted(set(filter(None, map(base_of, named_images(self._config(entry))))))

    def _entries_using(self, volume: str) -> list[Entry]:
        paths = {each.trash for each in self._ownership.references(volume)}
        return [each for each in trash.all_entries(self._store.tree) if each.path in paths]

    def _owners(self, volumes: Iterable[str]) -> list[Entry]:
        paths = {each.trash for volume in volumes for each in self._ownership.trash_owners(volume)}
        return [each for each in trash.all_entries(self._store.tree) if each.path in paths]


@functools.lru_cache(maxsize=4096)  # asked for every entry after each change of the store
def _holds_names(data: bytes, kind: Kind, guest_id: int) -> bool:
    config = parse(data, kind)
    is_renamed = all(map(trash_names.is_marked, own_volumes(config, guest_id))) and not unfinished.copies(config)
    return not (is_renamed or trash.is_purging(config))


def _kept(volume: str, reason: str) -> str:
    return Message("Volume {volume} keeps its name: {reason}", volume=volume, reason=reason)


def _busy(guest_id: int) -> Conflict:
    return Conflict(Message("The volumes of guest {guest_id} are being renamed. Try again.", guest_id=guest_id))
