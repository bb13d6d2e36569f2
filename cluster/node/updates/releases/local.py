"""This node's copy of an uploaded release. It trusts its own keyring, and not the node that sends the archive."""

from __future__ import annotations

import asyncio
import contextlib
import time
from collections.abc import Iterator
from pathlib import Path

from cluster.control.line import Line
from cluster.errors import Busy, Conflict, Unavailable
from cluster.message import Message
from cluster.node.host import packages
from cluster.node.host.files import text_of
from cluster.node.host.system import System
from cluster.node.peer_lines import OpenLine
from cluster.node.storage.peer_images import receive_file, send_file
from cluster.node.updates.messages import ReleaseCall, ReleaseWanted
from cluster.node.updates.releases import archive
from cluster.updates import release

SUPERSEDED = Message("The upload was interrupted by a restart or another upload. Try again.")


class LocalRelease:
    def __init__(self, system: System, open_line: OpenLine) -> None:
        self._system, self._open_line = system, open_line
        self._source, self._changing = system.release_source, asyncio.Lock()
        self._offered: dict[str, Path] = {}
        self._verified = ""

    def version(self) -> str:
        """Of the release that is waiting to be installed, if any."""
        listed = release.packages(self._source.index())
        return next((each.version for each in listed if each.name == release.PACKAGE), "")

    async def is_installed(self, version: str) -> bool:
        """Whether this node has that version of Quire, or a later one."""
        installed = (await self._system.installed_versions()).get(release.PACKAGE)
        return installed is not None and not await asyncio.to_thread(packages.is_older, installed, version)

    def require_keyring(self) -> None:
        if not self._source.keyring.exists():
            raise Conflict(Message("This node has no key to verify releases. Install quire-archive-keyring."))

    @contextlib.contextmanager
    def offering(self, upload: str, file: Path) -> Iterator[None]:
        self._offered[upload] = file
        try:
            yield
        finally:
            del self._offered[upload]

    async def send(self, wanted: ReleaseWanted) -> Line:
        if (file := self._offered.get(wanted.upload)) is None:
            raise Conflict(SUPERSEDED)
        return await send_file(str(file), file.stat().st_size)

    async def respond(self, call: ReleaseCall) -> str:
        """Returns the release's version."""
        if call.step in ("verify", "delete") and (obstacle := self._system.apt_obstacle()):
            raise Busy(obstacle)
        async with self._changing:
            with reporting_disk_errors():
                if call.step == "verify":
                    return await self._verify(call)
                if call.step == "delete":
                    await asyncio.to_thread(self._source.remove)
                elif call.step == "activate":
                    if call.upload != self._verified:
                        raise Conflict(SUPERSEDED)
                    await asyncio.to_thread(self._source.activate, call.upload)
                elif call.upload == self._verified:
                    self._verified = ""
                    await asyncio.to_thread(self._source.prune)
        return self.version()

    async def remove_if_installed(self) -> None:
        """A source that stayed would fail every refresh once its key has expired or was replaced."""
        async with self._changing:
            if not (index := self._source.index()):
                return
            installed = await self._system.installed_versions()
            for name, version in release.versions(index, await self._system.architecture()).items():
                if name in installed and await asyncio.to_thread(packages.is_older, installed[name], version):
                    return
            if not await self._system.has_unfinished_packages():
                with reporting_disk_errors():
                    await asyncio.to_thread(self._source.remove)

    async def _verify(self, call: ReleaseCall) -> str:
        self.require_keyring()
        if not (installed := (await self._system.installed_versions()).get(release.PACKAGE)):
            raise Conflict(Message("Quire was not installed from a package on this node."))
        self._verified = ""
        folder = await asyncio.to_thread(self._source.stage, call.upload)
        try:
            await self._unpack(call, folder)
            versions = release.versions(text_of(folder / release.INDEX), await self._system.architecture())
            offered = versions[release.PACKAGE]
            is_older = await asyncio.to_thread(packages.is_older, offered, installed)
            release.check_upgrade(installed, offered, is_older=is_older)
        except BaseException:
            await asyncio.to_thread(self._source.prune)
            raise
        self._verified = call.upload
        return offered

    async def _unpack(self, call: ReleaseCall, folder: Path) -> None:
        with contextlib.ExitStack() as afterwards:
            if (file := self._offered.get(call.upload)) is None:
                (file := folder / "archive").touch()
                afterwards.callback(file.unlink, missing_ok=True)
                with contextlib.closing(await self._open_line(call.source, ReleaseWanted(call.upload))) as line:
                    await receive_file(line, file)
            await asyncio.to_thread(archive.unpack, file, folder, self._source.keyring, time.time())


@contextlib.contextmanager
def reporting_disk_errors() -> Iterator[None]:
    try:
        yield
    except OSError as error:
        raise Unavailable(Message("The release cannot be stored: {reason}", reason=error.strerror)) from None
