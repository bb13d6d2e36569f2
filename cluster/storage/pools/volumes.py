"""The storage interface (`cluster/storage/volumes.py`) on any pool driver. Blocking: it runs in a worker process."""

from __future__ import annotations

import base64
import contextlib
import os
import tempfile
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import NoReturn

from cluster.errors import Conflict, InvalidInput, NotFound, QuireError
from cluster.formats.pool_names import base_name, pool_name
from cluster.guests.source import Source
from cluster.message import Message
from cluster.storage import images, names, untrusted
from cluster.storage.definition import Storage
from cluster.storage.pools.pool import BASE, VIEW, Entry, Pool
from cluster.storage.usage import Usage
from cluster.storage.volumes import DUMP_BYTES_MAX, UNKNOWN, Volume, snapshot_exists


class PoolVolumes:
    def __init__(self, storage: Storage, pool: Pool) -> None:
        self._storage, self._pool = storage, pool

    # --- reading ------------------------------------------------------------------------------------------------------

    def usage(self) -> Usage:
        return self._pool.usage()

    def list(self, content: str = "", guest: int | None = None) -> list[Volume]:
        if content not in ("", "images", "rootdir"):
            return []
        found = (_volume(each) for each in self._pool.entries() if pool_name(each.name))
        return sorted((each for each in found if guest in (None, each.guest)), key=lambda each: each.name)

    def look(self, name: str) -> tuple[Volume, str]:
        entry = self._existing(name)
        return _volume(entry, unknown_use=entry.size), self._pool.path(entry.name)

    def attach(self, name: str, snapshot: str = "", device: bool = False) -> Source:
        """A snapshot is attached as a writable clone, so that a file system on it can replay its journal."""
        own = self._existing(name).name
        if not snapshot:
            return self._pool.attach(own, device)
        self._check_has(own, snapshot)
        self._drop_view(own, snapshot)
        self._pool.clone(own, snapshot, _view(own, snapshot))
        return self._pool.attach(_view(own, snapshot), device)

    def detach(self, name: str, snapshot: str = "") -> None:
        if snapshot:
            self._drop_view(self._own(name), snapshot)
        else:
            self._pool.detach(self._own(name))

    def snapshot_names(self, name: str) -> Sequence[str]:
        return [each for each in self._pool.snapshots(self._existing(name).name) if not is_internal(each)]

    def snapshot_sizes(self, name: str) -> dict[str, int]:
        """LVM does not report which blocks a thin snapshot shares."""
        self._existing(name)
        return {}

    def foreign_data(self, name: str, known: Sequence[str]) -> dict[str, Sequence[str]]:
        """The fields of `ForeignData`. `known` are the snapshots in the guest's config."""
        return {"snapshots": [each for each in self.snapshot_names(name) if each not in known]}

    def dump(self, name: str) -> str:
        entry = self._existing(name)
        if entry.size > DUMP_BYTES_MAX or _volume(entry).format != "raw":
            raise InvalidInput(f"{name} is not a disk image of at most {DUMP_BYTES_MAX >> 20} MiB.")
        with tempfile.NamedTemporaryFile() as raw:
            images.copy(self._for_tools(entry.name), "raw", Path(raw.name), "raw")
            return base64.b64encode(raw.read().rstrip(b"\0")).decode()

    def shares_blocks(self, source: str) -> bool:
        return False

    # --- creating -----------------------------------------------------------------------------------------------------

    def allocate(self, guest: int, size: int, format: str, name: str = "") -> str:
        new = self._new_name(guest, format, name)
        self._pool.create(new, size)
        return new

    def copy(
        self,
        guest: int,
        source: str,
        source_format: str,
        format: str,
        size: int = 0,
        name: str = "",
        snapshot: str = "",
        limit_kib_s: int = 0,
    ) -> str:
        def fill(image: str, image_format: str) -> str:
            needed = max(size, images.size_of(image, image_format))
            return self._filled(
                self.allocate(guest, needed, format, name),
                lambda target: images.copy_into(image, image_format, target, snapshot, limit_kib_s),
            )

        if source_format:
            return fill(source, source_format)
        with contextlib.ExitStack() as undo:
            with untrusted.served_file(Path(source)) as image:  # verifies an OVA's checksum at its end
                undo.callback(self._pool.delete, made := fill(image, "raw"))
            undo.pop_all()
        return made

    def duplicate(self, guest: int, source: str, name: str, limit_kib_s: int = 0) -> str:
        return self.copy(guest, source, "raw", "raw", name=name, limit_kib_s=limit_kib_s)

    def link(self, guest: int, base: str, name: str = "") -> str:
        origin = _volume(entry := self._existing(base))
        new = self._new_name(guest, origin.format, name)
        self._pool.protect(entry.name)  # its conversion may have been interrupted
        self._pool.clone(entry.name, BASE, new)
        return f"{entry.name}/{new}" if self._storage.can.names_base else new

    # --- changing -----------------------------------------------------------------------------------------------------

    def fill(self, name: str, data: str) -> None:
        entry = self._existing(name)
        if _volume(entry).format != "raw":
            raise InvalidInput(f"{name} is not a disk image.")
        images.overwrite(self._for_tools(entry.name), base64.b64decode(data))

    def resize(self, name: str, size: int) -> None:
        entry = self._existing(name)
        if size > entry.size:
            self._pool.resize(entry.name, size)

    def snapshot(self, name: str, act: str, snapshot: str) -> None:
        own = self._existing(name).name
        if act == "create":
            if snapshot in self._pool.snapshots(own):
                raise snapshot_exists(self._id(name), snapshot)
            flush_device(self._pool.path(own))
            self._pool.create_snapshot(own, snapshot)
            return
        later = self._check_has(own, snapshot)
        if act == "delete":
            self._drop_view(own, snapshot)
            self._pool.delete_snapshot(own, snapshot)
            return
        for each in () if self._storage.can.rolls_back_to_any else later:
            if not is_internal(each):
                raise Conflict(f"volume '{self._id(name)}' has the newer snapshot '{each}', which would be lost")
            self._drop_view(own, each)
        self._pool.roll_back(own, snapshot)

    def drop_snapshots(self, name: str, prefix: str) -> None:
        """Delete the temporary snapshots whose names start like this."""
        assert prefix.startswith("__")
        own = self._existing(name).name
        for each in self._pool.snapshots(own):
            if each.startswith(prefix):
                self._drop_view(own, each)
                self._pool.delete_snapshot(own, each)

    def hand_over(self, name: str, guest: int, file: str = "") -> str:
        entry = self._existing(name)
        new = self._new_name(guest, _volume(entry).format, file)
        self._pool.rename(entry.name, new)
        return name.removesuffix(entry.name) + new

    def rename(self, name: str, file: str) -> None:
        own, new = self._own(name), self._own(file)
        if self._pool.entry(new) is None:
            for snapshot in self._pool.snapshots(self._existing(name).name):
                self._drop_view(own, snapshot)
        elif self._pool.entry(own) is not None:
            raise self._taken(new)
        self._rename_with_snapshots(own, new)

    def _rename_with_snapshots(self, name: str, new: str) -> None:
        if self._pool.entry(name) is not None:
            self._pool.rename(name, new)

    def become_base(self, name: str) -> str:
        base = base_name(own := self._own(name))
        if self._pool.entry(base) is None:
            self._pool.rename(self._existing(name).name, base)
        elif base != own and self._pool.entry(own) is not None:
            raise self._taken(base)
        self._pool.protect(base)
        return base

    def unprotect(self, name: str) -> None:
        if not self._pool.clones(own := self._existing(name).name):
            self._pool.unprotect(own)

    def free(self, name: str) -> Sequence[str]:
        own = self._existing(name).name
        clones = self._pool.clones(own)
        if clone := next((each for each in clones if not each.startswith(VIEW)), ""):
            raise Conflict(f"volume '{self._id(name)}' is the base of {self._id(clone)}")
        for snapshot in self._pool.snapshots(own):
            self._drop_view(own, snapshot)
        return self._delete(own)

    def _delete(self, name: str) -> Sequence[str]:
        snapshots = [f"@{each}" for each in self._pool.snapshots(name) if not is_internal(each)]
        self._pool.delete(name)
        return snapshots

    # --- what only files support --------------------------------------------------------------------------------------

    def _no_files(self, *_arguments: object, **_named: object) -> NoReturn:
        raise InvalidInput(Message("Storage {name} holds only guest disks.", name=self._storage.name))

    is_among = measure = read = digest = extents = appliance = describe = take = _no_files

    # --- names --------------------------------------------------------------------------------------------------------

    def _own(self, name: str) -> str:
        if (found := pool_name(name)) is None:
            raise InvalidInput("The volume name is invalid.", fields={"volume": "must be like vm-100-disk-0"})
        return found.name

    def _existing(self, name: str) -> Entry:
        if (entry := self._pool.entry(self._own(name))) is None:
            raise NotFound(f"volume '{self._id(name)}' does not exist")
        return entry

    def _new_name(self, guest: int, format: str, name: str) -> str:
        if format not in self._storage.can.formats:
            raise names.unsupported_format(self._storage, format, "format")
        name = name or names.free_stem(guest, format, (each.name for each in self._pool.entries()))
        found = pool_name(name)
        if found is None or (found.guest, found.format, found.base) != (guest, format, ""):
            example = names.free_stem(guest, format, ())
            raise InvalidInput("The volume name is invalid.", fields={"filename": f"must be like {example}"})
        if self._pool.entry(name) is not None:
            raise self._taken(name)
        return name

    def _check_has(self, name: str, snapshot: str) -> Sequence[str]:
        """Returns the newer snapshots. Raises NotFound."""
        known = self._pool.snapshots(name)
        if snapshot not in known:
            raise NotFound(f"volume '{self._id(name)}' has no snapshot {snapshot}")
        return known[known.index(snapshot) + 1 :]

    def _drop_view(self, name: str, snapshot: str) -> None:
        if self._pool.entry(_view(name, snapshot)) is not None:
            self._pool.delete(_view(name, snapshot))

    def _for_tools(self, name: str) -> str:
        """A name that qemu-img opens, without mapping a device for it."""
        path = self._pool.path(name)
        return self._pool.attach(name, device=False).path if path.startswith("/") else path

    def _filled(self, name: str, fill: Callable[[str], None]) -> str:
        try:
            fill(self._for_tools(name))
        except BaseException:
            with contextlib.suppress(QuireError):  # the caller has recorded the name, and deletes it later
                self._pool.delete(name)
            raise
        return name

    def _taken(self, name: str) -> Conflict:
        return Conflict(f"volume '{self._id(name)}' already exists")

    def _id(self, name: str) -> str:
        return f"{self._storage.name}:{name}"


def is_internal(snapshot: str) -> bool:
    """Those of templates, backups, migration and replication. A user's snapshot starts with a letter."""
    return snapshot.startswith("__") and snapshot.endswith("__")


def _view(name: str, snapshot: str) -> str:
    return f"{VIEW}{name}_{snapshot}"


def _volume(entry: Entry, unknown_use: int = UNKNOWN) -> Volume:
    found = pool_name(entry.name)
    assert found is not None
    name = f"{entry.origin}/{entry.name}" if pool_name(f"{entry.origin}/{entry.name}") else entry.name
    used, parent = unknown_use if entry.used is None else entry.used, entry.origin and f"{entry.origin}@{BASE}"
    return Volume(name, "images", found.format, entry.size, used, entry.made_s, found.guest, parent)


def flush_device(path: str) -> None:
    """With `cache=writeback`, a VM's writes wait in the host's page cache."""
    if images.is_device(path):
        with open(path, "rb", buffering=0) as device:
            os.fsync(device.fileno())
