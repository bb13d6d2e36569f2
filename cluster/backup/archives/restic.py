"""Backups on a storage with a `restic-repository`. They pass through the storage's directory in both directions."""

from __future__ import annotations

import json
import shutil
import tempfile
import time
from pathlib import Path
from typing import Any

from cluster.backup.archives.directory import DirectoryArchives, Rows, Texts, settings_of
from cluster.storage import names
from cluster.storage.definition import Storage
from cluster.storage.progress import Listener
from cluster.storage.restic import Restic, tags_of

SETTINGS = "settings.json"  # beside the backup, so that it is known without being fetched
FETCHED_S = 3600.0


class ResticArchives(DirectoryArchives):
    def __init__(self, storage: Storage, progress: Listener) -> None:
        super().__init__(storage, progress)
        self._restic, self._fetched = Restic(storage, lambda: progress(0)), self._folder / ".fetched"

    def prepare(self, guest: int) -> str:
        folder = super().prepare(guest)
        self._drop_fetched()
        self._restic.check_identity()
        return folder

    def settings(self, name: str, disks: Texts | None = None) -> dict[str, Any]:
        return dict(
            json.loads(self._restic.run("dump", "--no-lock", self._restic.snapshot(name)["id"], f"/{SETTINGS}"))
        )

    def verified(self, guest: int | None = None) -> Rows:
        """A backup is checked before its upload, and restic has its own checksums."""
        return self.list(guest)

    def lend(self, name: str, guest: int, targets: dict[str, str]) -> bool:
        return False

    def put_away(self, name: str) -> None:
        shutil.rmtree(self._fetched / names.place_of(name).file, ignore_errors=True)

    def remove(self, volumes: Texts) -> Texts:
        return self._restic.remove(volumes)

    def upload(self, name: str, notes: str, protected: bool) -> None:
        """Move a written backup into the repository. Adding its tags later would need the exclusive lock."""
        file, written = names.place_of(name).file, self._partial(name)
        size = sum(each.stat().st_size for each in (written.iterdir() if written.is_dir() else [written]))
        folder = written.with_suffix(".restic.partial")
        folder.mkdir()
        (folder / SETTINGS).write_text(json.dumps(settings_of(written.rename(folder / file)) | {"size": size}))
        self._restic.run(
            "backup", "--quiet", "--tag", tags_of(file, size, notes, protected), file, SETTINGS, folder=folder
        )
        shutil.rmtree(folder)

    def _publish(self, name: str) -> None:
        """Left to `upload`, so that the guest does not wait for the repository."""

    def _there(self, name: str) -> Path:
        snapshot, file = self._restic.snapshot(name)["id"], names.place_of(name).file
        self._drop_fetched()
        if not (folder := self._fetched / file).exists():
            self._fetched.mkdir(parents=True, exist_ok=True)
            coming = Path(tempfile.mkdtemp(dir=self._fetched))
            self._restic.run("restore", "--quiet", "--target", str(coming), snapshot)
            coming.rename(folder)
        folder.touch()
        return folder / file

    def _drop_fetched(self) -> None:
        for folder in self._fetched.glob("*"):
            if max(each.stat().st_mtime for each in (folder, *folder.rglob("*"))) < time.time() - FETCHED_S:
                shutil.rmtree(folder, ignore_errors=True)
