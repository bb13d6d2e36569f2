"""The backups in a storage's `dump` directory. `worker.py` calls the public methods; `name` is a volume name.

A backup is written under a hidden name and renamed once it is on disk. `tidy` removes partial ones.
"""

from __future__ import annotations

import base64
import contextlib
import hashlib
import os
import shutil
import time
from collections.abc import Sequence
from dataclasses import asdict
from pathlib import Path
from typing import Any

from cluster.backup.archives import layers, tars, vma_files
from cluster.backup.archives.tar_index import IndexedTar
from cluster.backup.members import Range
from cluster.errors import Changed, Conflict, InvalidInput, NotFound, TaskFailed
from cluster.message import Message
from cluster.storage import durable, names
from cluster.storage.backups import chains, damage, manifest
from cluster.storage.definition import Storage
from cluster.storage.drivers import volumes_of
from cluster.storage.durable import flush
from cluster.storage.progress import Listener

SETTINGS = {"config": damage.CONFIG, "firewall": damage.FIREWALL}
FOLDER_MODE = 0o711  # QEMU's account passes through while a machine runs from its backup
EMPTY_S = 86400  # a newer empty backup may be a copy that is arriving
Rows = list[dict[str, Any]]
Texts = list[str]
_open_tars: dict[str, IndexedTar] = {}  # by version. They keep their position until the worker ends.


class DirectoryArchives:
    def __init__(self, storage: Storage, progress: Listener) -> None:
        self._storage, self._progress = storage, progress
        self._volumes = volumes_of(storage)
        self._folder = Path(names.folder_of(storage, "backup"))

    def list(self, guest: int | None = None) -> Rows:
        return [asdict(each) for each in self._volumes.list("backup", guest)]

    def verified(self, guest: int | None = None) -> Rows:
        """As `list`, which checks thoroughly only as long as a client would wait."""
        return [
            each | {"damaged": damage.damage_of(self._path(each["name"]), thorough=True)} for each in self.list(guest)
        ]

    def truncation(self, name: str) -> str:
        """Reads all of an archive, unless its log shows that it is unchanged. Empty for a whole one."""
        try:
            if damage.is_as_written(path := self._there(name)):
                return ""
            if names.is_vma(name):
                vma_files.restore(path, {}, 0, self._progress)
            else:
                tars.read_through(path)
        except (InvalidInput, NotFound, TaskFailed) as error:
            return str.__str__(error.message)
        return ""

    def free(self, name: str) -> None:
        self._volumes.free(name)

    def describe(self, name: str, notes: str, protected: bool) -> None:
        self._volumes.describe(name, notes, protected)

    def keep_log(self, name: str, lines: Texts) -> None:
        damage.log_path(self._path(name)).write_text("".join(f"{one}\n" for one in lines))

    def prepare(self, guest: int) -> str:
        """Returns the directory."""
        if not os.path.isdir(self._storage.path):
            raise NotFound(f"{self._storage.path} is not a directory.")
        if not self._folder.exists():
            durable.make_directory(self._folder)
            self._folder.chmod(0o755)
        self.tidy(guest)
        self._remove_emptied(guest)
        return str(self._folder)

    def _remove_emptied(self, guest: int) -> None:
        """A clean-up that deletes only files leaves the directory of each backup."""
        for backup in self._folder.glob(f"vzdump-qemu-{guest}-*.disks"):
            with contextlib.suppress(OSError):  # it is not empty
                if backup.stat().st_mtime < time.time() - EMPTY_S and not os.path.exists(f"{backup}.protected"):
                    backup.rmdir()

    def tidy(self, guest: int, logs: bool = False) -> None:
        """A failed backup leaves its log, which is no volume. With `logs`, the guest's logs are deleted too."""
        for left in self._folder.glob(f".vzdump-*-{guest}-*.partial"):
            _remove(left)
        for log in self._folder.glob(f"vzdump-*-{guest}-*.log") if logs else ():
            _remove(log)

    def write_machine(
        self, name: str, texts: dict[str, str], disks: Rows, compress: str, limit_kib_s: int, workers: int = 0
    ) -> Any:
        """Returns `size`, `written`, and in `whole` the keys of the disks that were read in full."""
        folder, made = self._partial(name), {}
        folder.mkdir(mode=0o700)
        (folder / damage.CONFIG).write_text(manifest.MARK + texts["config"])
        if texts["firewall"]:
            (folder / damage.FIREWALL).write_text(texts["firewall"])
        for number, disk in enumerate(disks):

            def progress(share: float, number: int = number) -> None:
                self._progress((number + share) / len(disks))

            made[disk["key"]] = layers.save(folder, disk, compress, limit_kib_s, progress, workers)
        for key, top in made.items():  # a clean-up may have deleted a layer meanwhile
            chains.checked(folder, key, chains.heights([top.name])[key], None, thorough=False)
        for path in (*made.values(), *folder.glob("qemu-server.*"), manifest.write(folder)):
            path.chmod(0o400)
            flush(path)
        _renew(folder)
        size, written = (sum(one.stat().st_size for one in each) for each in (folder.iterdir(), made.values()))
        folder.chmod(FOLDER_MODE)
        self._publish(name)
        return {"size": size, "written": written, "whole": [key for key in made if ".0." in made[key].name]}

    def stage(self, tree: dict[str, Any]) -> None:
        tars.on_tree("stage", **tree)

    def write_container(
        self, name: str, texts: dict[str, str], tree: dict[str, Any], compress: str, threads: int, limit_kib_s: int
    ) -> Any:
        packer = {"": ["cat"], "gzip": ["gzip"], "lzo": ["lzop"], "zstd": ["zstd", "-q", f"-T{threads}"]}[compress]
        file = self._partial(name)
        tars.write(file, texts, tree, packer, limit_kib_s)
        size, sample = file.stat().st_size, manifest.sample(file)
        self._publish(name)
        return {"size": size, "written": size, "sample": sample}

    def settings(self, name: str, disks: Texts | None = None) -> dict[str, Any]:
        """Returns `type`, `config`, `firewall`, the `sizes` of a VM's disks by key, and the backup's `size`.

        Raises TaskFailed for a damaged backup; with `disks`, only if the config or one of these is damaged."""
        return settings_of(self._there(name), disks) | {"size": self._volumes.look(name)[0].size}

    def restore_disk(self, name: str, key: str, target: str, format: str, limit_kib_s: int) -> None:
        layers.restore(chains.layers_of(self._there(name), key), target, format, limit_kib_s, self._progress)

    def restore_vma(self, name: str, targets: dict[str, Texts], limit_kib_s: int) -> None:
        vma_files.restore(self._there(name), targets, limit_kib_s, self._progress)

    def unpack(self, name: str, config: str, paths: dict[str, str], ignore_errors: bool, limit_kib_s: int = 0) -> None:
        if paths:
            tars.on_tree(
                "unpack",
                config=config,
                paths=paths,
                archive=str(self._there(name)),
                ignore_errors=ignore_errors,
                limit_kib_s=limit_kib_s,
            )

    def put_away(self, name: str) -> None:
        """Drops any local copy of the backup."""

    def lend(self, name: str, guest: int, targets: dict[str, str]) -> bool:
        """For a live restore: backs empty qcow2 images with hard links to the backup's files, which survive its
        removal. Returns False if the storage has no hard links, the backup is a stream, or an image is preallocated."""
        if names.is_vma(name) or any(map(layers.has_clusters, targets.values())):
            return False
        path, lent = self._there(name), self._lent(guest)
        self.end_loan(guest)
        try:
            lent.mkdir()
            lent.chmod(FOLDER_MODE)
            for key in targets:
                layers.link(chains.layers_of(path, key), lent)
        except OSError:
            self.end_loan(guest)
            return False
        flush(lent, self._folder)
        for key, target in targets.items():
            layers.lay_under(chains.layers_of(lent, key), target)
        return True

    def take_in(self, guest: int, key: str, target: str) -> None:
        """Completes a live restore without the VM.

        QEMU drops the backing chain from the header before it flushes what it has copied, so after a crash an
        incomplete image can look standalone. Attaching the chain again does not change a complete one."""
        if not (lent := self._lent(guest)).is_dir():
            raise TaskFailed(Message("The restore needs {path}. Check that its storage is mounted.", path=str(lent)))
        if key in chains.keys_in(lent):
            layers.lay_under(chains.layers_of(lent, key), target)
        layers.take_in(target)

    def check_taken_in(self, targets: dict[str, str]) -> None:
        """QEMU does not retry a failed write of an image's header, which then still names the backup."""
        for key, target in targets.items():
            if layers.has_parent(target):
                raise TaskFailed(
                    Message("{key} still depends on the backup. Stop the VM, so that the restore can finish.", key=key)
                )

    def end_loan(self, guest: int) -> None:
        _remove(self._lent(guest))

    def source(self, name: str, top: str) -> dict[str, str] | None:
        """Returns the backup's `version` and, for a VM, its `folder`; or None if it does not exist.

        `top` is the first step of the wanted path, which in a VM's backup must be an intact disk."""
        try:
            archive = self._browsable(name)
        except NotFound:
            return None
        if top and archive.is_dir():
            if top not in chains.keys_in(archive):
                raise NotFound(Message("The backup has no file or folder {path}.", path=f"/{top}"))
            chains.layers_of(archive, top)
        return {"version": version_of(archive), "folder": str(archive) if archive.is_dir() else ""}

    def disks(self, name: str) -> Rows:
        return [{"name": key, "type": "v"} for key in chains.keys_in(self._browsable(name))]

    def files(self, name: str, version: str, cache: str, path: str, selection: dict[str, Any]) -> Rows:
        """Lists a directory of a container. `cache` is a directory on the node."""
        return self._tar(name, version, cache).listing(path, selection)

    def top(self, name: str, version: str, cache: str, path: str) -> Any:
        return self._tar(name, version, cache).top(path).to_wire()

    def page(self, name: str, version: str, cache: str, path: str, after: Sequence[int]) -> Any:
        return self._tar(name, version, cache).page(path, after).to_wire()

    def read(self, name: str, version: str, cache: str, ranges: Sequence[Range]) -> Any:
        return base64.b64encode(self._tar(name, version, cache).read(ranges)).decode()

    def _tar(self, name: str, version: str, cache: str) -> IndexedTar:
        if version not in _open_tars:
            if version_of(archive := self._browsable(name)) != version:
                raise Changed(Message("The backup changed while it was being read."))
            _open_tars[version] = IndexedTar(archive, Path(cache, version))
        return _open_tars[version]

    def _path(self, name: str) -> Path:
        return self._folder / names.place_of(name).file

    def _partial(self, name: str) -> Path:
        return self._folder / f".{names.place_of(name).file}.partial"

    def _lent(self, guest: int) -> Path:
        return self._folder / f".restoring-{guest}"

    def _publish(self, name: str) -> None:
        flush(self._partial(name))
        try:
            durable.rename(self._partial(name), self._path(name))
        except FileExistsError:
            raise Conflict(f"The backup {self._storage.name}:{name} already exists. Try again.") from None

    def _browsable(self, name: str) -> Path:
        if names.is_vma(name):
            raise Conflict(Message("Single files cannot be read from a .vma backup. Restore a disk instead."))
        return self._there(name)

    def _there(self, name: str) -> Path:
        if not (path := self._path(name)).exists():
            raise NotFound(f"volume '{self._storage.name}:{name}' does not exist")
        return path


def settings_of(path: Path, disks: Texts | None = None) -> dict[str, Any]:
    found = damage.check(path, disks)
    if names.is_vma(path.name):
        return vma_files.settings(path)
    if not path.is_dir():
        return {"type": "lxc", "sizes": {}, **tars.settings(path)}
    texts = {part: manifest.read_text(path / file) or "" for part, file in SETTINGS.items()}
    texts["config"] = texts["config"].removeprefix(manifest.MARK)
    return {"type": "qemu", "sizes": {key: layers.size_of(chain) for key, chain in found.items()}, **texts}


def version_of(archive: Path) -> str:
    """Changes when the backup is replaced. A layer's time does not count, because later backups renew it."""
    files = sorted(archive.iterdir()) if archive.is_dir() else [archive]
    facts = [
        (each, (status := each.lstat()).st_size, status.st_ino if each.suffix == ".qcow2" else status.st_mtime_ns)
        for each in files
    ]
    return hashlib.sha256(repr(facts).encode()).hexdigest()


def _renew(folder: Path) -> None:
    """Gives all files the time of the backup's end, as a single archive has, so that none expires before the others."""
    os.utime(folder)
    now_ns = folder.stat().st_mtime_ns  # by the file server's clock
    for file in folder.iterdir():
        with contextlib.suppress(PermissionError):  # some shares only allow setting the current time
            os.utime(file)
            os.utime(file, ns=(now_ns, now_ns))


def _remove(path: Path) -> None:
    if path.is_dir():
        shutil.rmtree(path)
    else:
        path.unlink(missing_ok=True)
