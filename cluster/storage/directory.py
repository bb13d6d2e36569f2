"""Volumes as files in a folder: a directory of the host, or a mounted network share.

Images lie in `images/<guest>/`, everything else in one folder for each content (`names.py`). Blocking: it is called in
a process of its own.
"""

from __future__ import annotations

import base64
import contextlib
import errno
import fcntl
import hashlib
import os
import shutil
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

from cluster.errors import Conflict, InvalidInput, NotFound
from cluster.formats.pool_names import base_name
from cluster.guests.source import Source
from cluster.message import Message
from cluster.storage import (
    detection,
    durable,
    foreign_images,
    images,
    library,
    names,
    os_errors,
    qcow2_snapshots,
    small_qcow2,
    untrusted,
)
from cluster.storage.backups.damage import damage_of, log_path
from cluster.storage.definition import Storage
from cluster.storage.file_systems import run
from cluster.storage.headers import HEAD_BYTES, read_head
from cluster.storage.names import Place
from cluster.storage.volumes import DUMP_BYTES_MAX, Volume, check_extension, not_a_backup, snapshot_exists

IMAGE_MODE, BASE_MODE = 0o640, 0o440
NO_SNAPSHOTS = Message("This disk cannot have snapshots: its format is not qcow2.")
NOTES_BYTES_MAX = 64 << 10
SNIPPET_BYTES_MAX = 1 << 20
THOROUGH_S = 2.0  # of a listing; older backups are then checked only by the names and sizes of their files
FICLONE = 0x40049409  # linux/fs.h
_BESIDE_A_BACKUP = (".notes", ".protected")


class DirectoryVolumes:
    def __init__(self, storage: Storage) -> None:
        self._storage = storage

    # --- looking ----------------------------------------------------------------------------------------------------

    def list(self, content: str = "", guest: int | None = None) -> list[Volume]:
        found: list[Volume] = []
        asked = ("images", "rootdir") if content == "images" else (content,)  # containers' volumes lie among them
        wanted = [each for each in self._storage.content if not content or each in asked]
        if {"images", "rootdir"} & set(wanted):
            found += self._images(guest)
        for kind in wanted:
            if kind not in ("images", "rootdir"):
                found += (one for one in self._files(kind) if guest is None or one.guest == guest)
        until_s = time.monotonic() + THOROUGH_S
        newest_first = sorted(found, key=lambda one: -one.made_s)
        checked = (self._checked(one, thorough=time.monotonic() < until_s) for one in newest_first)
        return sorted(checked, key=lambda one: one.name)

    def _checked(self, volume: Volume, *, thorough: bool) -> Volume:
        if volume.content != "backup" or not (damage := damage_of(self._path(volume.name), thorough=thorough)):
            return volume
        return replace(volume, damaged=damage)

    def look(self, name: str) -> tuple[Volume, str]:
        place, path = names.place_of(name), self._path(name)
        try:
            status = self._path(names.without_member(name)).stat()
        except FileNotFoundError:
            raise self._missing(name) from None
        if place.content == "images":
            found = _image(name, path, status, place.format, place.guest)
        else:
            found = _file(name, path, status, place, notes=_notes)
        return self._checked(found, thorough=True), str(path)

    def attach(self, name: str, snapshot: str = "", device: bool = False) -> Source:
        volume, path = self.look(name)
        if volume.content == "images" and not device:
            for guest in volume.name.split("/")[::2]:  # a linked clone's name starts with its base's
                foreign_images.let_qemu_enter(Path(path).parent.with_name(guest))
        return Source(path, volume.format if volume.content in ("images", "import") else "raw")

    def detach(self, name: str, snapshot: str = "") -> None:
        """A file needs no activation."""

    def is_among(self, name: str, paths: Sequence[str]) -> bool:
        own = self.look(name)[1]
        return any(os.path.exists(each) and os.path.samefile(own, each) for each in paths)

    def measure(self, path: str, format: str) -> tuple[int, int]:
        if not os.path.isfile(path):
            raise NotFound(f"{path} is not a file.")
        untrusted.check_standalone(Path(path), format)
        found = _image("", Path(path), os.stat(path), format, None)
        return found.size, found.used

    def _images(self, guest: int | None) -> Iterator[Volume]:
        folder = names.folder_of(self._storage, "images")
        for of_guest in _entries(folder) if guest is None else [Path(folder, str(guest))]:
            if not of_guest.name.isdecimal() or not of_guest.name.isascii():
                continue
            for entry in _entries(of_guest):
                name = f"{of_guest.name}/{entry.name}"
                if names.is_image(name) and entry.exists():
                    with contextlib.suppress(FileNotFoundError):  # it was removed a moment ago
                        yield _image(name, entry, entry.stat(), names.format_of_image(entry.name), int(of_guest.name))

    def _files(self, content: str) -> Iterator[Volume]:
        for entry in _entries(names.folder_of(self._storage, content)):
            if names.is_backup_or_disk(self._storage, content, entry.name):
                continue
            found = names.name_of_file(content, entry.name)
            with contextlib.suppress(FileNotFoundError, PermissionError):
                if found is not None and (entry.is_dir() if found[1] == "disks" else entry.is_file()):
                    yield _file(found[0], entry, entry.stat(), names.place_of(found[0]), notes=_first_note)

    # --- changing ---------------------------------------------------------------------------------------------------

    def allocate(self, guest: int, size: int, format: str, name: str = "") -> str:
        return self._made(guest, format, name, lambda path: self._fill(path, size, format))

    def _fill(self, path: Path, size: int, format: str) -> None:
        mode = self._storage.properties.get("preallocation", "off")
        if format == "raw":
            with path.open("r+b") as file:
                file.truncate(size)
                if mode in ("falloc", "full") and size:
                    os.posix_fallocate(file.fileno(), 0, size)
        elif format != "subvol":
            images.create(path, format, size, mode)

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
        def copy(path: Path) -> None:
            if source_format:
                images.copy(source, source_format, path, format, snapshot, limit_kib_s)
            else:
                untrusted.copy(Path(source), path, format, limit_kib_s)
            if size and size > images.size_of(path, format):
                images.resize(path, format, size)

        return self._made(guest, format, name, copy)

    def duplicate(self, guest: int, source: str, name: str, limit_kib_s: int = 0) -> str:
        def copy(path: Path) -> None:
            if not os.path.isfile(source):  # cp would fill the holes
                images.copy_locked(source, path, limit_kib_s)
            elif not limit_kib_s:
                run("cp", "--reflink=auto", "--", source, str(path))
            elif not _reflinked(source, path):  # which moves no data
                images.copy_locked(source, path, limit_kib_s)

        return self._made(guest, "raw", name, copy)

    def shares_blocks(self, source: str) -> bool:
        folder = os.path.dirname(source)
        try:
            with tempfile.TemporaryFile(dir=folder) as old, tempfile.TemporaryFile(dir=folder) as new:
                fcntl.ioctl(new, FICLONE, old.fileno())
        except OSError:
            return False
        return True

    def link(self, guest: int, base: str, name: str = "") -> str:
        """A new image that has of `base`, a template's, what it does not change."""
        place = names.place_of(base)
        made = self._made(guest, "qcow2", name, lambda path: images.create_over(path, f"../{place.file}", place.format))
        return f"{place.file}/{made}"

    def resize(self, name: str, size: int) -> None:
        path, format = self._there(name), names.place_of(name).format
        if format == "raw" and size >= path.stat().st_size:
            os.truncate(path, size)  # also of a container that has it locked
        else:
            images.resize(path, format, size)
        durable.flush(path)

    def snapshot(self, name: str, act: str, snapshot: str) -> None:
        if names.place_of(name).format != "qcow2":
            raise InvalidInput(NO_SNAPSHOTS, fields={"disk": "convert it to qcow2 by moving it"})
        if act == "create" and snapshot in self.snapshot_names(name):  # qemu-img would add a second one
            raise snapshot_exists(f"{self._storage.name}:{name}", snapshot)
        images.snapshot(self._there(name), act, snapshot)

    def snapshot_names(self, name: str) -> Sequence[str]:
        path = self._there(name)
        return images.snapshot_names(path) if names.place_of(name).format == "qcow2" else []

    def snapshot_sizes(self, name: str) -> dict[str, int]:
        path = self._there(name)
        return qcow2_snapshots.exclusive_sizes(path) if names.place_of(name).format == "qcow2" else {}

    def hand_over(self, name: str, guest: int, file: str = "") -> str:
        place, path = names.place_of(name), self._there(name)
        made = self._new_name(guest, place.format, file)
        self._rename(path, made)
        return f"{place.base}/{made}" if place.base else made

    def rename(self, name: str, file: str) -> None:
        old = names.place_of(name)
        new = names.place_of(f"{old.guest}/{file}")
        if self._path(name).exists() or not self._path(new.file).exists():
            self._rename(self._there(name), new.file)
        if file.startswith("base-") or not self._path(new.file).stat().st_mode & 0o200:
            for clone in [one for one in self._images(None) if one.parent == f"../{old.file}"]:
                images.set_parent(self._path(clone.name), f"../{new.file}", new.format)
                durable.flush(self._path(clone.name))

    def become_base(self, name: str) -> str:
        """A template's image, which others may be linked to and nobody writes any more; → its new name."""
        path = self._path(name)
        base = f"{path.parent.name}/{base_name(path.name)}"
        if path != self._path(base) and (path.exists() or not self._path(base).exists()):
            self._rename(self._there(name), base)
        self._path(base).chmod(BASE_MODE)
        durable.flush(self._path(base))
        return base

    def unprotect(self, name: str) -> None:
        if not self._clone_of(names.place_of(name)):
            foreign_images.make_mutable(path := self._there(name))
            path.chmod(IMAGE_MODE)

    def _rename(self, path: Path, name: str) -> None:
        if path.name.startswith("base-"):
            foreign_images.make_mutable(path)
        try:
            durable.rename(path, self._path(name))
        except FileExistsError:
            raise self._taken(name) from None

    def read(self, name: str) -> str:
        if names.place_of(name).content != "snippets":
            raise InvalidInput("Only snippets can be read.", fields={"volume": "must be like snippets/user.yaml"})
        with self._there(name).open("rb") as file:
            data = file.read(SNIPPET_BYTES_MAX + 1)
        if len(data) > SNIPPET_BYTES_MAX:
            raise InvalidInput(f"The snippet {name} is larger than {SNIPPET_BYTES_MAX >> 10} KiB.")
        return data.decode("latin-1")  # one character for each byte: the instance ID is a hash of the bytes

    def dump(self, name: str) -> str:
        volume, path = self.look(name)
        if volume.content != "images" or volume.format == "subvol" or volume.size > DUMP_BYTES_MAX:
            raise InvalidInput(f"{name} is not a disk image of at most {DUMP_BYTES_MAX >> 20} MiB.")
        return base64.b64encode(images.read(Path(path), names.place_of(name).format).rstrip(b"\0")).decode()

    def fill(self, name: str, data: str) -> None:
        place, path = names.place_of(name), self._there(name)
        if place.content != "images" or place.format == "subvol":
            raise InvalidInput(f"{name} is not a disk image.")
        if path.name.endswith("-cloudinit.qcow2"):  # a running VM holds its lock
            small_qcow2.fill(path, base64.b64decode(data))
        else:
            images.write(path, place.format, base64.b64decode(data))
        durable.flush(path)

    def digest(self, name: str, algorithm: str) -> str:
        with self._there(name).open("rb") as file:
            return hashlib.file_digest(file, algorithm).hexdigest()

    def extents(self, name: str) -> Sequence[str]:
        path = self._there(name)
        with path.open("rb") as file:
            start = file.read(detection.START_BYTES)
        return [each.file for each in detection.extents_of(path.name, start)] if detection.is_descriptor(start) else []

    def appliance(self, name: str) -> dict[str, Any]:
        from cluster.storage.appliances import import_metadata  # the worker starts often, and rarely needs it

        return import_metadata(self._there(name), f"{self._storage.name}:import")

    def _new_name(self, guest: int, format: str, file: str) -> str:
        """The name for a new image; the guest's directory exists afterwards."""
        folder = Path(names.folder_of(self._storage, "images"), str(guest))
        file = file or names.free_name(guest, format, (entry.name for entry in _entries(folder)))
        check_extension(file, format)
        durable.make_directory(folder)
        return f"{guest}/{file}"

    def _made(self, guest: int, format: str, file: str, make: Callable[[Path], object]) -> str:
        """Create an image, which `make` fills, and sync it. Nothing stays when that fails."""
        made = self._new_name(guest, format, file)
        path = self._path(made)
        try:
            if format == "subvol":
                path.mkdir(mode=0o755)
            else:
                os.close(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, IMAGE_MODE))  # reserves the name
        except FileExistsError:
            raise self._taken(made) from None
        try:
            make(path)
            durable.flush(path, path.parent)
        except BaseException:
            with contextlib.suppress(FileNotFoundError):
                (path.rmdir if format == "subvol" else path.unlink)()
            raise
        return made

    def _there(self, name: str) -> Path:
        path = self._path(name)
        if not path.exists():
            raise self._missing(name)
        return path

    def free(self, name: str) -> None:
        place, path = names.place_of(name), self._path(name)
        if place.content == "backup" and path.with_name(f"{path.name}.protected").exists():
            raise Conflict(f"volume '{self._storage.name}:{name}' is protected")
        if clone := self._clone_of(place):
            raise Conflict(f"volume '{self._storage.name}:{name}' is the base of {self._storage.name}:{clone}")
        try:
            if place.format == "subvol":
                shutil.rmtree(path)
            elif place.format == "disks":  # no half of it is ever listed
                shutil.rmtree(path.rename(path.with_name(f".{path.name}.partial")))
            else:
                if path.name.startswith("base-"):
                    foreign_images.make_mutable(path)
                path.unlink()
        except FileNotFoundError:
            raise self._missing(name) from None
        if place.content == "images":
            with contextlib.suppress(OSError):  # the guest has other images there
                path.parent.rmdir()
        elif place.content == "backup":
            beside = [path.with_name(path.name + end) for end in _BESIDE_A_BACKUP]
            for each in (*beside, log_path(path)):
                each.unlink(missing_ok=True)

    def _clone_of(self, place: Place) -> str:
        path = Path(names.folder_of(self._storage, place.content), place.file)
        is_read_only = path.exists() and not path.stat().st_mode & 0o200  # a base that had a custom name keeps it
        if place.content != "images" or not (path.name.startswith("base-") or is_read_only):
            return ""
        wanted = f"../{place.file}"
        return next((one.name for one in self._images(None) if one.parent == wanted), "")

    def describe(self, name: str, notes: str | None, protected: bool | None) -> None:
        if names.place_of(name).content != "backup":
            raise not_a_backup()
        path = self._path(name)
        if not path.exists():
            raise self._missing(name)
        said, guarded = (path.with_name(path.name + end) for end in _BESIDE_A_BACKUP)
        if notes:
            with library.partial_file(said.parent) as partial:
                partial.write_bytes(notes.encode())
                durable.replace(partial, said)
        elif notes is not None:
            said.unlink(missing_ok=True)
        if protected:
            guarded.touch(library.FILE_MODE)
        elif protected is not None:
            guarded.unlink(missing_ok=True)
        durable.flush(path.parent)

    def take(
        self,
        source: str,
        content: str,
        file: str,
        start: int = 0,
        size: int = -1,
        checksum: str = "",
        algorithm: str = "",
        existing: str = "refuse",
        unpack: bool = False,
        verbatim: bool = False,
    ) -> str:
        given = names.base_name(file)
        stored = file if verbatim else names.file_name(content, file)
        if content not in self._storage.content:
            raise InvalidInput(f"storage '{self._storage.name}' does not support '{content}' content")
        if existing == "replace" and stored != given:  # the user did not name the file that would be lost
            existing = "refuse"
        target = self._path(f"{content}/{stored}")
        with library.partial_file(target.parent) as partial:
            library.receive(source, partial, start, size, checksum, algorithm)
            if not verbatim:
                library.prepare(partial, content, given, unpack=unpack)
                target = target.with_name(library.named_by_format(partial, content, stored))
            try:
                return f"{content}/{library.publish(partial, target, existing).name}"
            except FileExistsError:
                raise Conflict(
                    f"volume '{self._storage.name}:{content}/{target.name}' already exists with different content. "
                    "Delete it first, or choose another file name."
                ) from None

    # --- where ------------------------------------------------------------------------------------------------------

    def _path(self, name: str) -> Path:
        place = names.place_of(name)
        if names.is_backup_or_disk(self._storage, place.content, place.file):
            raise InvalidInput(
                Message("{name} refers to a backup or a disk. Use separate directories in content-dirs.", name=name)
            )
        return Path(names.folder_of(self._storage, place.content), place.file)

    def _missing(self, name: str) -> NotFound:
        return NotFound(f"volume '{self._storage.name}:{name}' does not exist")

    def _taken(self, name: str) -> Conflict:
        return Conflict(f"volume '{self._storage.name}:{name}' already exists")


def _entries(folder: str | Path) -> list[Path]:
    try:
        return [Path(entry.path) for entry in os.scandir(folder)]
    except OSError as error:
        if error.errno in (errno.ENOENT, errno.ENOTDIR):
            return []
        raise os_errors.unavailable(error, folder) from None


def _image(name: str, path: Path, status: os.stat_result, format: str, guest: int | None) -> Volume:
    size, parent, made_s = status.st_size, "", int(status.st_ctime)
    if path.is_dir():
        return Volume(name, "images", "subvol", 0, 0, made_s, guest)
    if format in ("qcow2", "vmdk"):
        with path.open("rb") as file:
            head = read_head(format, file.read(HEAD_BYTES))
        if head is None:
            format = "invalid"
        else:
            size, parent = head.size, head.parent
            base = parent.removeprefix("../")
            if base != parent and names.is_image(base) and name.count("/") == 1:
                name = f"{base}/{name}"
    return Volume(name, "images", format, size, status.st_blocks * 512, made_s, guest, parent)


def _file(name: str, path: Path, status: os.stat_result, place: Place, notes: Callable[[Path], str]) -> Volume:
    made_s, guest, kind = int(status.st_ctime), None, ""
    if place.content != "backup":
        return Volume(name, place.content, place.format, status.st_size, status.st_blocks * 512, made_s)
    guest, kind, when = names.backed_up(path.name)
    if when:
        with contextlib.suppress(ValueError, OverflowError):
            made_s = int(time.mktime(time.strptime(when, names.BACKUP_TIME)))
    size, used = _sizes_in(path) if place.format == "disks" else (status.st_size, status.st_blocks * 512)
    return Volume(
        name, "backup", place.format, size, used, made_s, guest, "", notes(path),
        os.path.exists(f"{path}.protected"), kind,
    )  # fmt: skip


def _sizes_in(folder: Path) -> tuple[int, int]:
    """Of a machine's backup: what a restore reads, and its share of files that other backups have as well."""
    files = [entry.stat() for entry in _entries(folder)]
    return sum(each.st_size for each in files), sum(each.st_blocks * 512 // max(each.st_nlink, 1) for each in files)


def _notes(path: Path) -> str:
    try:
        with path.with_name(f"{path.name}.notes").open(encoding="utf-8", errors="replace") as file:
            return file.read(NOTES_BYTES_MAX)
    except OSError:  # unreadable notes must not hide the backup
        return ""


def _first_note(path: Path) -> str:
    return _notes(path).partition("\n")[0]


def _reflinked(source: str, target: Path) -> bool:
    with open(source, "rb") as old, target.open("wb") as new, contextlib.suppress(OSError):
        fcntl.ioctl(new, FICLONE, old.fileno())
        return True
    return False
