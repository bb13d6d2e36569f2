"""Installs the host's corosync.conf and authkey, with a backup from which a workflow can roll back after a crash."""

from __future__ import annotations

import errno
import json
import os
import shutil
from dataclasses import dataclass
from pathlib import Path

CONFIGURATION_MODE, KEY_MODE = 0o644, 0o400
REPLACED = "corosync.conf.replaced"


@dataclass(frozen=True, slots=True)
class LocalFiles:
    directory: Path
    backup: Path

    @property
    def configuration(self) -> Path:
        return self.directory / "corosync.conf"

    @property
    def key(self) -> Path:
        return self.directory / "authkey"

    def install(self, conf: bytes, key: bytes) -> None:
        self._back_up()
        self.directory.mkdir(parents=True, exist_ok=True)
        write_durably(self.key, key, KEY_MODE)
        write_durably(self.configuration, conf, CONFIGURATION_MODE)

    def remove(self) -> None:
        self._back_up()
        for target in (self.configuration, self.key):
            target.unlink(missing_ok=True)

    def restore(self) -> None:
        """Restore the content and modes from the backup, if there is one."""
        manifest = self.backup / "manifest.json"
        if not manifest.exists():
            return
        modes: dict[str, int | None] = json.loads(manifest.read_bytes())
        for target in (self.configuration, self.key):
            mode = modes.get(target.name)
            if mode is None:
                target.unlink(missing_ok=True)
            else:
                write_durably(target, (self.backup / target.name).read_bytes(), mode)
        self.discard_backup()

    def discard_backup(self) -> None:
        """Delete the backup, which makes the change final."""
        (self.backup / "manifest.json").unlink(missing_ok=True)
        shutil.rmtree(self.backup, ignore_errors=True)

    def _back_up(self) -> None:
        manifest = self.backup / "manifest.json"
        if manifest.exists():  # keep the state from before the workflow's first change
            return
        shutil.rmtree(self.backup, ignore_errors=True)
        self.backup.mkdir(parents=True, mode=0o700)
        modes: dict[str, int | None] = {}
        for source in (self.configuration, self.key):
            modes[source.name] = source.stat().st_mode & 0o777 if source.exists() else None
            if source.exists():
                write_durably(self.backup / source.name, source.read_bytes(), 0o600)
        write_durably(manifest, json.dumps(modes).encode(), 0o600)


def replace_configuration(path: Path, data: bytes, committed: bytes | None = None) -> None:
    """Keeps a copy, unless the file has the `committed` content and therefore no edits."""
    if path.exists() and path.read_bytes() != committed:
        keep_copy(path)
    _replace(path, data, CONFIGURATION_MODE)


def keep_copy(path: Path) -> None:
    _replace(path.with_name(REPLACED), path.read_bytes(), CONFIGURATION_MODE)


def kept_copy(path: Path) -> bytes:
    copy = path.with_name(REPLACED)
    return copy.read_bytes() if copy.exists() else b""


def replace_key(path: Path, key: bytes) -> None:
    _replace(path, key, KEY_MODE)


def _replace(path: Path, data: bytes, mode: int) -> None:
    """On a full disk, reuses the file's blocks: a member that kept the old content would disturb the others."""
    try:
        write_durably(path, data, mode)
    except OSError as error:
        if error.errno != errno.ENOSPC or not path.exists():
            raise
        with path.open("r+b") as file:
            os.posix_fallocate(file.fileno(), 0, len(data))  # fails before anything is overwritten
            file.write(data)
            file.truncate()
            os.fsync(file.fileno())


def write_durably(path: Path, data: bytes, mode: int, group_id: int | None = None) -> None:
    """Replace a file atomically. The file and its directory are synced before this returns."""
    temporary = path.with_name(f".{path.name}.new")
    temporary.unlink(missing_ok=True)
    descriptor = os.open(temporary, os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC, mode)
    try:
        with os.fdopen(descriptor, "wb") as file:
            if group_id is not None:
                os.fchown(file.fileno(), -1, group_id)
            os.fchmod(file.fileno(), mode)
            file.write(data)
            file.flush()
            os.fsync(file.fileno())
        os.replace(temporary, path)
    except BaseException:
        temporary.unlink(missing_ok=True)
        raise
    directory = os.open(path.parent, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
    try:
        os.fsync(directory)
    finally:
        os.close(directory)
