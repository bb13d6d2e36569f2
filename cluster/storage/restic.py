"""The backups of a storage that has a `restic-repository`: a snapshot each, whose tags say what its volume is.

The storage's own folder holds a backup only on its way in or out. Blocking: it is called in a process of its own.
"""

from __future__ import annotations

import base64
import contextlib
import json
import os
import random
import time
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Any

from cluster.errors import Busy, Changed, Conflict, NotFound, QuireError, Unavailable
from cluster.message import Message
from cluster.process import blocking
from cluster.process.base import Result, require_program
from cluster.storage import names
from cluster.storage.definition import REPOSITORY, Storage
from cluster.storage.directory import DirectoryVolumes
from cluster.storage.volumes import Volume, not_a_backup

TAG = "quire"
ACCEPTED = "restic-ids"  # a property that the daemon adds from `restic_records.py`
READ_CONFIG = ("cat", "--no-lock", "--no-cache", "config")
# How long to wait for restic's lock. A prune can take hours, and a dead node's lock expires after 30 minutes.
TRANSFER_WAIT_S, PRUNE_WAIT_S, TAG_WAIT_S = 6 * 3600.0, 3600.0, 5.0
RETRY_MAX_S = 30.0


def environment(storage: Storage) -> dict[str, str]:
    settings = storage.properties
    return {
        "PATH": os.environ.get("PATH", os.defpath),
        "HOME": os.path.expanduser("~"),
        "RESTIC_REPOSITORY": settings[REPOSITORY],
        "RESTIC_PASSWORD": settings.get("password", ""),
        "RESTIC_CACHE_DIR": cache_of(storage),
        "AWS_ACCESS_KEY_ID": settings.get("username", ""),
        "AWS_SECRET_ACCESS_KEY": settings.get("secret-key", ""),
    }


def cache_of(storage: Storage) -> str:
    return f"{storage.path}/restic-cache"


def is_local(storage: Storage) -> bool:
    return storage.properties[REPOSITORY].startswith("/")


def accepted_ids(storage: Storage) -> list[str]:
    return storage.properties.get(ACCEPTED, "").split()


def failure(storage: Storage, stderr: str) -> QuireError:
    """NotFound if there is no repository. With `--json`, restic 0.18 wraps its message in an object."""
    with contextlib.suppress(ValueError, KeyError, TypeError):
        stderr = json.loads(stderr.rpartition("\n")[2])["message"]
    reason = next((each for each in stderr.splitlines() if each.startswith("Fatal: ")), stderr.partition("\n")[0])
    if "unable to open config file" in reason and ("no such file" in reason or "does not exist" in reason):
        return NotFound(missing(storage))
    return Unavailable(
        Message("restic failed on {storage}: {reason}", storage=storage.name, reason=reason.removeprefix("Fatal: "))
    )


def missing(storage: Storage) -> str:
    return Message(
        "The restic repository of {name} is missing. Mount its disk, or start a new one: {command}",
        name=storage.name,
        command=_accept_command(storage),
    )


def mismatch(storage: Storage, found_id: str) -> str:
    """Why the storage must not use the repository that was found; empty if it may."""
    if not found_id:
        return missing(storage)
    if found_id in accepted_ids(storage):
        return ""
    return Message(
        "Storage {name} has a different restic repository than before. Mount the right disk, or accept it: {command}",
        name=storage.name,
        command=_accept_command(storage),
    )


def _accept_command(storage: Storage) -> str:
    return f"pvecm api create /nodes/localhost/storage/{storage.name}/repository"


def tags_of(file: str, size: int, notes: str, protected: bool) -> str:
    tags = f"{TAG},name={file},size={size},notes={base64.b64encode(notes.encode()).decode()}"
    return f"{tags},protected" if protected else tags


class Restic:
    """`storage` has its secrets among its properties. `on_wait` is called when a command has to wait for the lock."""

    def __init__(self, storage: Storage, on_wait: Callable[[], None] | None = None) -> None:
        self._storage, self._on_wait = storage, on_wait

    def run(self, *words: str, folder: Path | None = None, wait_s: float = TRANSFER_WAIT_S) -> bytes:
        """Raises NotFound without a repository, Busy if it stays locked, and Unavailable with restic's reason."""
        deadline_s, pause_s = time.monotonic() + wait_s, 0.0
        while (ran := self._run(words, folder)).status:
            if "already locked" not in ran.stderr:
                raise failure(self._storage, ran.stderr)
            if pause_s and time.monotonic() > deadline_s:
                raise Busy(
                    Message(
                        "The restic repository of {name} is locked by another operation. Try again later.",
                        name=self._storage.name,
                    )
                )
            if self._on_wait and not pause_s:
                self._on_wait()
            time.sleep(pause_s * random.uniform(0.5, 1))  # two nodes that lock at the same time both fail
            self._run(("unlock",), None)  # removes only stale locks
            pause_s = min(2 * pause_s + 1, RETRY_MAX_S)
        return ran.output

    def check_identity(self) -> None:
        if problem := mismatch(self._storage, json.loads(self.run(*READ_CONFIG))["id"]):
            raise Unavailable(problem)

    def remove(self, volumes: Sequence[str]) -> list[str]:
        """Remove these backups with one prune, unless they are protected. Returns those that are gone."""
        found = self.snapshots()
        if ids := [found[each]["id"] for each in volumes if each in found and "protected" not in found[each]]:
            self.run("forget", "--quiet", "--prune", *ids, wait_s=PRUNE_WAIT_S)
            found = self.snapshots()  # one that was protected meanwhile has a new ID, and restic skips the old one
        removed = [each for each in volumes if each not in found]
        for place in map(names.place_of, removed):
            log = f"{place.file.removesuffix(place.format)}log"
            Path(names.folder_of(self._storage, "backup"), log).unlink(missing_ok=True)
        return removed

    def snapshots(self) -> dict[str, dict[str, Any]]:
        """By the name of its volume: `id`, `size`, `notes`, and `protected` where it is."""
        found = {}
        try:
            for each in json.loads(self.run("snapshots", "--json", "--no-lock", "--tag", TAG)) or ():
                tags = dict(tag.partition("=")[::2] for tag in each["tags"])
                if named := names.name_of_file("backup", tags.get("name", "")):
                    found[named[0]] = tags | {"id": each["id"]}
        except NotFound as error:
            if accepted_ids(self._storage):
                raise Unavailable(error.message) from None
        return found

    def snapshot(self, name: str) -> dict[str, Any]:
        if (found := self.snapshots().get(name)) is None:
            raise NotFound(f"volume '{self._storage.name}:{name}' does not exist")
        return found

    def _run(self, words: tuple[str, ...], folder: Path | None) -> Result:
        return blocking.run(
            require_program("restic"), *words, timeout_s=None, environment=environment(self._storage), cwd=folder
        )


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
        if names.place_of(name).content != "backup":
            return super().free(name)
        found = self._restic.snapshot(name)
        if "protected" in found:
            raise Conflict(f"volume '{self._storage.name}:{name}' is protected")
        if not self._restic.remove([name]):
            raise _changed()
        return None

    def describe(self, name: str, notes: str | None, protected: bool | None) -> None:
        if names.place_of(name).content != "backup":
            raise not_a_backup()
        found = self._restic.snapshot(name)
        old = _volume(name, found, whole=True)
        wanted = old.notes if notes is None else notes, old.protected if protected is None else protected
        tags = tags_of(found["name"], old.size, *wanted)
        self._restic.run("tag", "--quiet", "--set", tags, found["id"], wait_s=TAG_WAIT_S)
        new = self.look(name)[0]  # restic also succeeds if the snapshot is gone
        if (new.notes, new.protected) != wanted:
            raise _changed()


def _changed() -> Changed:
    return Changed(Message("The backup was changed concurrently. Try again."))


def _volume(name: str, tags: dict[str, Any], *, whole: bool) -> Volume:
    place, notes, made_s = names.place_of(name), "", 0
    guest, kind, when = names.backed_up(place.file)
    size = int(tags["size"]) if tags.get("size", "").isdecimal() else 0
    with contextlib.suppress(ValueError, OverflowError):
        made_s = int(time.mktime(time.strptime(when, names.BACKUP_TIME)))
        notes = base64.b64decode(tags.get("notes", "")).decode(errors="replace")
    notes = notes if whole else notes.partition("\n")[0]
    return Volume(name, "backup", place.format, size, size, made_s, guest, "", notes, "protected" in tags, kind)
