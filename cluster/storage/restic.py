"""The backups of a storage that has a `restic-repository`: a snapshot each, whose tags say what its volume is.

The storage's own folder holds a backup only on its way in or out. Blocking: it is called in a process of its own.
"""

from __future__ import annotations

import base64
import contextlib
import json
import os
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from cluster.errors import Conflict, NotFound, Unavailable
from cluster.message import Message
from cluster.storage import names
from cluster.storage.definition import REPOSITORY, Storage
from cluster.storage.directory import DirectoryVolumes
from cluster.storage.volumes import Volume, not_a_backup

TAG = "quire"
TRIES, AGAIN_S = 120, 5.0  # while another node has the repository to itself


class Restic:
    """`storage` has its secrets among its properties."""

    def __init__(self, storage: Storage) -> None:
        self._storage, said = storage, storage.properties
        self._environment = {
            "PATH": os.environ.get("PATH", os.defpath), "HOME": os.path.expanduser("~"),
            "RESTIC_REPOSITORY": said[REPOSITORY], "RESTIC_PASSWORD": said.get("password", ""),
            "RESTIC_CACHE_DIR": f"{storage.path}/restic-cache", "AWS_ACCESS_KEY_ID": said.get("username", ""),
            "AWS_SECRET_ACCESS_KEY": said.get("secret-key", ""),
        }  # fmt: skip

    def run(self, *words: str, folder: Path | None = None) -> bytes:
        """Raises NotFound where there is no repository, and Unavailable with restic's reason."""
        for _ in range(TRIES):
            ran = self._run(words, folder)
            trouble = ran.stderr.decode(errors="replace").strip()
            if not ran.returncode:
                return ran.stdout
            if "already locked" not in trouble:
                break
            self._run(("unlock",), None)  # of processes that are gone
            time.sleep(AGAIN_S)
        reason = next((each for each in trouble.splitlines() if each.startswith("Fatal: ")), trouble.partition("\n")[0])
        if "unable to open config file" in reason and ("no such file" in reason or "does not exist" in reason):
            raise NotFound(f"{self._storage.name} has no repository yet.")
        raise Unavailable(
            Message(
                "restic failed on {storage}: {reason}",
                storage=self._storage.name,
                reason=reason.removeprefix("Fatal: "),
            )
        )

    def snapshots(self) -> dict[str, dict[str, Any]]:
        """By the name of its volume: `id`, `size`, `notes`, and `protected` where it is."""
        found = {}
        with contextlib.suppress(NotFound):
            for each in json.loads(self.run("snapshots", "--json", "--no-lock", "--tag", TAG)) or ():
                tags = dict(tag.partition("=")[::2] for tag in each["tags"])
                if named := names.name_of_file("backup", tags.get("name", "")):
                    found[named[0]] = tags | {"id": each["id"]}
        return found

    def snapshot(self, name: str) -> dict[str, Any]:
        if (found := self.snapshots().get(name)) is None:
            raise NotFound(f"volume '{self._storage.name}:{name}' does not exist")
        return found

    def _run(self, words: tuple[str, ...], folder: Path | None) -> subprocess.CompletedProcess[bytes]:
        try:
            return subprocess.run(
                ["restic", *words], env=self._environment, cwd=folder, stdin=subprocess.DEVNULL, capture_output=True,
                check=False,
            )  # fmt: skip
        except FileNotFoundError:
            raise Unavailable(Message("restic is not installed on this node. Install the package restic.")) from None


class ResticVolumes(DirectoryVolumes):
    def __init__(self, storage: Storage) -> None:
        super().__init__(storage)
        self._restic = Restic(storage)

    def _files(self, content: str) -> Iterator[Volume]:
        if content != "backup":
            return super()._files(content)
        return (_volume(name, tags, whole=False) for name, tags in self._restic.snapshots().items())

    def look(self, name: str) -> tuple[Volume, str]:
        if names.place_of(name).content != "backup":
            return super().look(name)
        found = self._restic.snapshot(name)
        return _volume(name, found, whole=True), f"{self._storage.properties[REPOSITORY]}#{found['id'][:8]}"

    def free(self, name: str) -> None:
        if (place := names.place_of(name)).content != "backup":
            return super().free(name)
        found = self._restic.snapshot(name)
        if "protected" in found:
            raise Conflict(f"volume '{self._storage.name}:{name}' is protected")
        self._restic.run("forget", "--quiet", "--prune", found["id"])
        self._path(name).with_name(f"{place.file.removesuffix(place.format)}log").unlink(missing_ok=True)
        return None

    def describe(self, name: str, notes: str | None, protected: bool | None) -> None:
        if names.place_of(name).content != "backup":
            raise not_a_backup()
        found = self._restic.snapshot(name)
        said = found.get("notes", "") if notes is None else base64.b64encode(notes.encode()).decode()
        guarded = ["protected"] if protected or (protected is None and "protected" in found) else []
        tags = [TAG, f"name={found['name']}", f"size={found.get('size', 0)}", f"notes={said}", *guarded]
        self._restic.run("tag", "--quiet", "--set", ",".join(tags), found["id"])


def _volume(name: str, tags: dict[str, Any], *, whole: bool) -> Volume:
    place, notes, made_s = names.place_of(name), "", 0
    guest, kind, when = names.backed_up(place.file)
    size = int(tags["size"]) if tags.get("size", "").isdecimal() else 0
    with contextlib.suppress(ValueError, OverflowError):
        made_s = int(time.mktime(time.strptime(when, names.BACKUP_TIME)))
        notes = base64.b64decode(tags.get("notes", "")).decode(errors="replace")
    notes = notes if whole else notes.partition("\n")[0]
    return Volume(name, "backup", place.format, size, size, made_s, guest, "", notes, "protected" in tags, kind)
