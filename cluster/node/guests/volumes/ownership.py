"""The ownership check that every deletion, rename and rollback of a volume must pass on this node.

The rules are in `cluster/guests/ownership.py`. Volumes are compared by their path, so a second storage on the same
directory, a host path and the short name of a linked clone all count as references to the same volume.
"""

from __future__ import annotations

import contextlib
import functools
import os
from collections.abc import Callable, Iterable, Iterator, Mapping

from cluster.errors import Conflict, InvalidInput
from cluster.formats.pool_names import pool_name
from cluster.guests import ownership, trash_names, unfinished
from cluster.guests.cloud_init import is_disc
from cluster.guests.config import GuestConfig, parse
from cluster.guests.drives import is_base, owner_of, volume_in
from cluster.guests.keys import Kind
from cluster.guests.ownership import Reference
from cluster.guests.volume_ids import file_of
from cluster.message import Message
from cluster.node.guests.config import trash
from cluster.node.guests.config.files import GuestFiles, Store, path_of, searchable
from cluster.storage import names
from cluster.storage.definition import Storage

Ignored = Callable[[Reference], bool]
_Extractor = Callable[[GuestConfig, int, str], Iterable[Reference]]
_VERBS = {
    str(verb): verb
    for verb in (Message("delete"), Message("reassign"), Message("convert"), Message("replace"), Message("roll back"))
}


def nothing(reference: Reference) -> bool:
    return False


def only(guest_id: int, key: str) -> Ignored:
    """One setting of the guest."""
    return lambda reference: reference.is_current(guest_id) and reference.key == key


def settings_of(guest_id: int) -> Ignored:
    """The guest's present and pending settings."""
    return lambda reference: reference.is_current(guest_id)


def of_guest(guest_id: int) -> Ignored:
    """The guest's settings and snapshots."""
    return lambda reference: reference.guest_id == guest_id and not (reference.trash or reference.as_base)


class Ownership:
    def __init__(self, files: GuestFiles, store: Store, storages: Callable[[], Iterable[Storage]]) -> None:
        self._files, self.store, self.storages = files, store, storages
        self._deleting: list[str] = []
        self._trash = files.cached(lambda: trash.all_entries(store.tree))

    def references(self, volume: str, *, everywhere: bool = False) -> list[Reference]:
        """Every use of this node's volume. With `everywhere`, also guests elsewhere that use the same name."""
        return self._find(volume, ownership.references, everywhere)

    def in_progress(self, volume: str, guest_id: int | None) -> list[Reference]:
        """The running operations of other guests that need this node's volume."""
        found = self._find(volume, ownership.in_progress, everywhere=guest_id is None)
        return [each for each in found if each.guest_id != guest_id]

    def guest_using(self, volume: str) -> Reference | None:
        """A use by a guest that is not in the trash."""
        return next((each for each in self.references(volume) if not each.trash), None)

    def trash_owners(self, volume: str) -> list[Reference]:
        """The uses by deleted guests that own the volume."""
        owner = owner_of(volume)
        if all(each.guest_id != owner for each in self._trash()):
            return []
        return [each for each in self.references(volume) if each.trash and each.guest_id == owner and not each.as_base]

    def only_in_trash(self, volumes: Iterable[str]) -> set[str]:
        """Those of this node's volumes that were renamed for the trash, and that no other guest refers to."""
        if not (paths := self.paths(filter(trash_names.is_marked, volumes))):
            return set()
        configs = list(self._configs(trash_names.MARK))
        deleted, existing = ([each for each in configs if bool(each[3]) is wanted] for wanted in (True, False))
        hidden = self._used_by(deleted) - self._used_by(existing)
        return {volume for volume, path in paths.items() if path in hidden}

    def _find(self, volume: str, references: _Extractor, everywhere: bool) -> list[Reference]:
        storages = {each.name: each for each in self.storages()}
        path, is_shared = _locate(volume, storages)
        name = os.path.basename(path)
        found = []
        for node, kind, guest_id, entry in self._configs(name):
            data = self.store.tree.read(entry or path_of(node, kind, guest_id)) or b""
            is_here = node == self._files.node or is_shared or (everywhere and not entry)
            candidates = [each for each in _extract(references, data, kind, guest_id, entry) if name in each.volume]
            places = {each: _locate(each, storages) for each in {one.volume for one in candidates}}
            for reference in candidates:
                its_path, its_shared = places[reference.volume]
                if its_path == path and (is_here or its_shared):
                    found.append(reference)
        return found

    def unreferenced(self, volumes: Iterable[str]) -> set[str]:
        """Those of this node's volumes that no guest, trash entry or running operation refers to."""
        used = self.used_paths()
        return {volume for volume, path in self.paths(volumes).items() if path not in used}

    def paths(self, volumes: Iterable[str]) -> dict[str, str]:
        storages = {each.name: each for each in self.storages()}
        return {each: _locate(each, storages)[0] for each in volumes}

    def used_paths(self) -> set[str]:
        return self._used_by(self._configs())

    def _used_by(self, configs: Iterable[tuple[str, Kind, int, str]]) -> set[str]:
        storages, used = {each.name: each for each in self.storages()}, set()
        for node, kind, guest_id, entry in configs:
            config = parse(self.store.tree.read(entry or path_of(node, kind, guest_id)) or b"", kind)
            named = [(each.volume, node) for each in ownership.references(config, guest_id, entry)]
            named += [(each, node) for each in unfinished.get(config, unfinished.IMAGES).split(",")]
            named += [(each, self._files.node) for each in unfinished.copies(config).values()]
            places = ((_locate(volume, storages), holder) for volume, holder in named if volume)
            used |= {path for (path, is_shared), holder in places if is_shared or holder == self._files.node}
        return used

    def reserved(self, guest_id: int, storage: str) -> set[str]:
        """The files that this ID's config and trash entries name, even if they are missing. A new volume of such a
        name would be attached twice, or deleted by a resumed purge."""
        tree, volumes = self.store.tree, set[str]()
        own = [(*place, guest_id, "")] if (place := self._files.ids().get(guest_id)) else []
        for node, kind, its_id, entry in (*own, *self._trashed()):
            if its_id == guest_id:
                config = parse(tree.read(entry or path_of(node, kind, its_id)) or b"", kind)
                volumes |= {
                    *ownership.own_volumes(config, guest_id),
                    *(unfinished.copies(config).values() if entry else ()),
                }
        return {file_of(each) for each in volumes if each.startswith(f"{storage}:") and not is_disc(each)}

    def check_not_in_trash(self, volume: str) -> None:
        """For a new volume with a given name. Raises Conflict, because a purge of the trash would delete it."""
        if any(each.trash for each in self.references(volume) + self.in_progress(volume, None)):
            raise Conflict(f"volume '{volume}' belongs to a guest in the trash. Choose another name.")

    def distinct(self, volumes: Iterable[str]) -> list[str]:
        """Two storages on one directory list the same volume under two names."""
        return list({path: volume for volume, path in self.paths(volumes).items()}.values())

    def is_inherited(self, guest_id: int, volume: str) -> bool:
        """Whether the disk is named after another ID, but only this guest uses it, as after a renumbering."""
        if owner_of(volume) in (None, guest_id) or is_base(volume) or not ownership.has_generated_name(volume):
            return False
        return all(map(of_guest(guest_id), self.references(volume) + self.in_progress(volume, guest_id)))

    def obstacle(self, guest_id: int | None, volume: str, ignoring: Ignored = nothing) -> str:
        """Why the volume may not be deleted, renamed or overwritten; empty if it may.

        `ignoring` selects the references that the caller removes or updates in the same operation.
        """
        users = self.references(volume, everywhere=guest_id is None) + self.in_progress(volume, guest_id)
        return ownership.obstacle(volume, guest_id, (each for each in users if not ignoring(each)))

    def check(self, action: str, guest_id: int | None, volume: str, ignoring: Ignored = nothing) -> None:
        """Raises Conflict with the obstacle. `action` is the verb for its message: a key of `_VERBS`, or plain
        English."""
        if reason := self.obstacle(guest_id, volume, ignoring):
            verb = _VERBS.get(action, action)
            raise Conflict(
                Message("Cannot {action} volume '{volume}': {reason}.", action=verb, volume=volume, reason=reason)
            )

    @contextlib.contextmanager
    def deleting(self, volume: str) -> Iterator[None]:
        """For a deletion without a guest to lock. Raises Conflict, and keeps the volume from being attached."""
        self.check("delete", None, volume)
        self._deleting.append(volume)
        try:
            yield
        finally:
            self._deleting.remove(volume)

    def check_attachable(self, guest_id: int | None, values: Mapping[str, str]) -> None:
        """Raises InvalidInput by key for a volume that these settings may not use."""
        faults = ownership.attachment_faults(values, guest_id)
        in_snapshot_operation = functools.cache(self._guests_in_snapshot_operation)
        config_of = functools.cache(lambda owner: self._files.find(owner).config)
        for key, value in values.items():
            owner = owner_of(volume := volume_in(key, value))
            if volume in self._deleting:
                faults.setdefault(key, Message("is being deleted"))
            if owner and (deleted := self._deleted_owner(volume, guest_id)):
                faults.setdefault(
                    key,
                    Message(
                        "belongs to {kind} {owner} in the trash: restore that guest, or copy the disk with import-from",
                        kind=deleted.kind.title,
                        owner=owner,
                    ),
                )
            # A renumbered guest's rollback cannot be finished, or would overwrite data, once its disk is shared.
            if owner and (heir := self._first_user(volume, in_snapshot_operation() - {owner, guest_id})):
                faults.setdefault(key, f"is used by a snapshot operation of guest {heir}")
            # The owner's running task has already checked that it is the only user of its disks.
            is_foreign = owner != guest_id and owner is not None and self._files.kind(owner) is not None
            if owner and is_foreign and (lock := self._files.settings(owner).get("lock")):
                if unfinished.get(config_of(owner), unfinished.FOR_GUEST) == str(guest_id):
                    continue
                faults.setdefault(key, f"belongs to guest {owner}, which is locked ({lock})")
        if faults:
            raise InvalidInput("Parameter verification failed.", fields=faults)

    def _deleted_owner(self, volume: str, guest_id: int | None) -> Reference | None:
        """None also if the guest already uses the volume."""
        owners = self.trash_owners(volume)
        is_used = owners and guest_id is not None and any(map(of_guest(guest_id), self.references(volume)))
        return owners[0] if owners and not is_used else None

    def _guests_in_snapshot_operation(self) -> set[int]:
        candidates = self._files.containing(unfinished.SNAPSHOT, own_only=False)
        return {each for each in candidates if unfinished.get(self._files.find(each).config, unfinished.SNAPSHOT)}

    def _first_user(self, volume: str, among: set[int]) -> int | None:
        references = self.references(volume) if among else []
        return min(among & {each.guest_id for each in references if not (each.trash or each.as_base)}, default=None)

    def _configs(self, text: str = "") -> Iterator[tuple[str, Kind, int, str]]:
        """Node, kind, ID and trash path of the cluster's guests and trash entries whose config contains `text`."""
        places, wanted = self._files.ids(), text.lower()
        for guest_id in self._files.containing(text, own_only=False):
            yield *places[guest_id], guest_id, ""
        yield from (each for each in self._trashed() if wanted in searchable(self.store.tree.read(each[3]) or b""))

    def _trashed(self) -> Iterator[tuple[str, Kind, int, str]]:
        for folder in self.store.tree.listing("nodes") or ():
            for entry in trash.entries(self.store.tree, folder.name):
                yield folder.name, entry.kind, entry.guest_id, entry.path


@functools.lru_cache(maxsize=8)  # callers look up a guest's volumes one after another
def _extract(references: _Extractor, data: bytes, kind: Kind, guest_id: int, entry: str) -> tuple[Reference, ...]:
    return tuple(references(parse(data, kind), guest_id, entry))


def _locate(volume: str, storages: Mapping[str, Storage]) -> tuple[str, bool]:
    """The volume's path, and whether all nodes share it. A volume with no known path is identified by its name."""
    if volume.startswith("/"):
        return os.path.normpath(volume), False
    name, _, rest = volume.partition(":")
    storage = storages.get(name)
    if storage is not None and storage.can.is_pool and (found := pool_name(rest)):
        return f"{_pool_path(storage)}/{found.name}", storage.shared
    if storage is not None and storage.path:
        with contextlib.suppress(InvalidInput):
            place = names.place_of(rest)
            return os.path.normpath(f"{names.folder_of(storage, place.content)}/{place.file}"), storage.shared
    return f"{name}:/{'/'.join(rest.split('/')[-2:])}", storage is not None and storage.shared


def _pool_path(storage: Storage) -> str:
    """Two storages may name the same pool, and a guest may name a device by its path."""
    settings = storage.properties
    if storage.kind == "rbd":
        return f"rbd:{settings.get('pool', 'rbd')}/{settings.get('namespace', '')}/{settings.get('monhost', '')}"
    return f"/dev/zvol/{settings.get('pool')}" if storage.kind == "zfspool" else f"/dev/{settings.get('vgname')}"
