"""What a download needs from a backup, and the implementation for the archives that a worker process reads."""

from __future__ import annotations

import contextlib
from collections.abc import Mapping, Sequence
from typing import Any, Protocol

import msgspec

from cluster.backup.members import Member, Page, Range
from cluster.node.backup.archives import Archive, Archives


class Reader(Protocol):
    """Reads below one path of a backup. Any reader of that path can continue another's work. Raises QuireError."""

    async def top(self, as_tar: bool) -> Member:
        """The file or directory at the path. A directory without a name gets no header."""

    async def page(self, folder: Member, after: Sequence[int]) -> Page: ...

    async def read(self, ranges: Sequence[Range]) -> bytes:
        """The data of the ranges, joined, or only its beginning."""

    def close(self) -> None: ...


class ArchiveReader:
    """Keeps its worker, which keeps its position in a compressed archive."""

    def __init__(self, archives: Archives, volume: str, path: str, given: Mapping[str, str], filled: Mapping[str, str]):
        self._archives, self._path, self._filled = archives, path, filled
        self._storage, name = archives.locate(volume)
        self._given = {"name": name, **given}
        self._opened = contextlib.ExitStack()
        self._archive: Archive | None = None

    async def top(self, as_tar: bool) -> Member:
        return Member.from_wire(await self._do("top", path=self._path))

    async def page(self, folder: Member, after: Sequence[int]) -> Page:
        return Page.from_wire(await self._do("page", path=folder.key, after=after))

    async def read(self, ranges: Sequence[Range]) -> bytes:
        return msgspec.convert(await self._do("read", ranges=ranges), bytes)  # decodes base64

    def close(self) -> None:
        self._archive = None
        self._opened.close()

    async def _do(self, act: str, **more: Any) -> Any:
        self._archive = self._archive or self._opened.enter_context(self._archives.open(self._storage))
        filled = None if act == "read" else self._filled  # it writes nothing
        return await self._archive.do(act, None, filled, **self._given, **more)
