"""Keeps a share mounted: mounts it, retries after a failure, and mounts it again when it is stale or was changed.

A share that the host mounts itself is only measured. A file in the runtime directory marks each mount made here.
"""

from __future__ import annotations

import asyncio
import contextlib
import json
import re
import time
from collections.abc import Collection
from pathlib import Path

from cluster.errors import Unavailable
from cluster.message import Message
from cluster.process.base import SYSTEM_ENVIRONMENT
from cluster.process.pool import ProcessPool
from cluster.storage import fstab, mount_table, os_errors
from cluster.storage.definition import Storage
from cluster.storage.measuring import Measured
from cluster.storage.runtime import write_private
from cluster.storage.shares.commands import mount_command
from cluster.storage.tools import reason_in
from cluster.storage.usage import Usage

MOUNT_S, UNMOUNT_S, RETRY_S = 20.0, 5.0, 5.0
MOUNT_WAIT_S = 4.0  # of a measurement; a slower mount continues in the background
DENIED_RETRY_S = 600.0  # failed logins lock an Active Directory account
PARENT = "/mnt/"
_BROKEN = re.compile(r"Stale file handle|Transport endpoint is not connected|Cannot send after transport endpoint")


class Share:
    """`storage` has its secrets."""

    def __init__(self, storage: Storage) -> None:
        self._storage, self._measured, self._processes = storage, Measured(storage), ProcessPool()
        self._mounting: asyncio.Task[None] | None = None
        self._problem: str = Message("The share is being mounted.")
        self._retry_s, self._has_compared = 0.0, False

    async def usage(self) -> Usage:
        """Raises Unavailable with the reason."""
        storage = self._storage
        if not storage.path.startswith(PARENT) or fstab.mounts_itself(storage.path):
            return await self._measured.usage()
        if not self._has_compared and _is_mounted(storage.path):
            self._has_compared = True
            marked, wanted = _marked(storage), _description(storage)
            if marked and marked != wanted:  # new settings apply once it is not in use
                self._has_compared = await unmount(storage.path, self._processes)
                if not self._has_compared and marked["server"] != wanted["server"]:
                    raise Unavailable(
                        Message(
                            "A share of {server} is still mounted at {path}. Stop the guests that use it.",
                            server=marked["server"],
                            path=storage.path,
                        )
                    )
        may_mount = (self._mounting is None or self._mounting.done()) and time.monotonic() >= self._retry_s
        if may_mount and not _is_mounted(storage.path):
            self._mounting = asyncio.create_task(self._mount())
            await asyncio.wait([self._mounting], timeout=MOUNT_WAIT_S)
        if not _is_mounted(storage.path):
            raise Unavailable(self._problem)
        try:
            return await self._measured.usage()
        except Unavailable as error:
            if not _BROKEN.search(error.message):
                raise
        if await unmount(storage.path, self._processes):
            raise Unavailable(Message("The mount was stale, and the share is being mounted again."))
        raise Unavailable(Message("The mount is stale. It is mounted again when the guests that use it have stopped."))

    async def close(self) -> None:
        if self._mounting is not None:
            self._mounting.cancel()
            await asyncio.gather(self._mounting, return_exceptions=True)
        await self._processes.close()
        await self._measured.close()

    async def _mount(self) -> None:
        try:
            await mount(self._storage, self._processes)
            self._problem = Message("The share is being mounted.")
        except Unavailable as error:
            is_denied = self._storage.kind == "cifs" and "error(13)" in error.message
            self._problem, self._retry_s = error.message, time.monotonic() + (DENIED_RETRY_S if is_denied else RETRY_S)


async def mount(storage: Storage, processes: ProcessPool) -> None:
    """Raises Unavailable."""
    try:
        command = await asyncio.to_thread(mount_command, storage)
        if await asyncio.to_thread(_holds_files, Path(storage.path)):
            raise Unavailable(
                Message("{path} contains files, which the share would hide. Move them away.", path=storage.path)
            )
        write_private(_mark(storage.runtime, storage.name), json.dumps(_description(storage)))
    except OSError as error:
        raise os_errors.unavailable(error, storage.path) from None
    ran = await processes.run(*command, timeout_s=MOUNT_S, environment=SYSTEM_ENVIRONMENT)
    if ran.status or not _is_mounted(storage.path):
        reason = reason_in(re.sub(r"(?m)^(Refer to the|\s*dmesg\(1\)|Created symlink).*", "", ran.stderr))
        raise Unavailable(Message("The share cannot be mounted: {reason}", reason=reason))


async def unmount(path: str, processes: ProcessPool, *, lazily: bool = False) -> bool:
    """Returns whether the mount is gone. One that is in use stays, unless `lazily`."""
    with contextlib.suppress(Unavailable):
        await processes.run(
            "umount",
            "--no-canonicalize",
            *["--lazy"] * lazily,
            "--",
            path,
            timeout_s=UNMOUNT_S,
            environment=SYSTEM_ENVIRONMENT,
        )
    return not _is_mounted(path)


async def unmount_others(runtime: str, names: Collection[str], processes: ProcessPool) -> None:
    """Unmount the shares that were mounted here, except those of these storages."""
    for mark in _marks(runtime):
        if (name := mark.stem) not in names:
            path = json.loads(mark.read_text())["path"]
            if not _is_mounted(path) or await unmount(path, processes):
                _mark(runtime, name).unlink(missing_ok=True)


def _holds_files(directory: Path) -> bool:
    """Creates the directory. Empty subdirectories, which a storage leaves behind, do not count."""
    directory.mkdir(mode=0o755, parents=True, exist_ok=True)
    if directory.resolve() != directory:
        raise Unavailable(Message("{path} leads through a symbolic link.", path=directory))
    return any(not each.is_dir() for each in directory.rglob("*"))


def _is_mounted(path: str) -> bool:
    return any(each.place == path for each in mount_table.current())


def _mark(runtime: str, name: str) -> Path:
    return Path(runtime, f"{name}.mounted")


def _marks(runtime: str) -> list[Path]:
    return list(Path(runtime).glob("*.mounted"))


def _marked(storage: Storage) -> dict[str, str] | None:
    """The settings of the storage's mount. After a join, another server's storage may have made that mount."""
    own = _mark(storage.runtime, storage.name)
    for mark in (own, *_marks(storage.runtime)):
        with contextlib.suppress(FileNotFoundError):
            found: dict[str, str] = json.loads(mark.read_text())
            if mark == own or (found["path"] == storage.path and found["server"] != _description(storage)["server"]):
                return found
    return None


def _description(storage: Storage) -> dict[str, str]:
    """The settings that a mount depends on."""
    keys = ("server", "export", "share", "subdir", "options", "username", "domain", "smbversion", "monhost", "fs-name")
    found = {key: storage.properties.get(key, "") for key in (*keys, "fuse", "password", "keyring")}
    return found | {"path": storage.path, "content": ",".join(storage.content) if storage.kind == "cifs" else ""}
