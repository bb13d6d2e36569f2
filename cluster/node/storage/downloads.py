"""Downloads a file to a temporary directory, and moves it into a storage once it is complete.

The free space of both limits its size. A URL's query may contain a secret, so it is never logged.
"""

from __future__ import annotations

import asyncio
import io
import shutil
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, Protocol
from urllib.parse import urlsplit

from cluster.deadline import within
from cluster.errors import Conflict, InvalidInput, Unavailable
from cluster.formats.download_urls import check_url
from cluster.message import Message
from cluster.node.outgoing.proxy import ProxyOption
from cluster.node.outgoing.web_file import About, WebFiles
from cluster.node.storage.uploads import Uploads
from cluster.storage.compression import COMPRESSIONS
from cluster.storage.library import ALGORITHMS
from cluster.storage.names import file_name, stored_names, without_compression


class Task(Protocol):
    def log(self, line: str) -> None: ...

    def step(self, name: str, fraction: float) -> None: ...


class Volumes(Protocol):
    """`cluster/node/storage/volumes.py`."""

    async def work(self, storage: str, name: str, /, **given: Any) -> Any: ...


@dataclass(frozen=True, slots=True)
class WebImage:
    """`file` is the local name, and `algorithm` that of the checksum. With `compression` it is stored decompressed."""

    url: str
    content: str
    file: str
    checksum: str = ""
    algorithm: str = ""
    compression: str = ""
    verify: bool = True

    @property
    def name(self) -> str:
        return without_compression(self.file) if self.compression else self.file

    def check(self) -> None:
        """Raises InvalidInput."""
        check_url(self.url)
        file_name(self.content, self.name)
        if self.checksum and self.algorithm not in ALGORITHMS:
            raise InvalidInput(
                "The checksum algorithm is unknown.", fields={"checksum": f"must use one of {', '.join(ALGORITHMS)}"}
            )
        if self.compression and self.compression not in COMPRESSIONS:
            raise InvalidInput(
                "The compression format is not supported.",
                fields={"compression": Message("must be xz, gz, zst or bz2")},
            )


class Downloads:
    """`room` returns a storage's free bytes, or None if they are unknown."""

    def __init__(
        self, web: WebFiles, uploads: Uploads, volumes: Volumes, room: Callable[[str], int | None], proxy: ProxyOption
    ) -> None:
        self._web, self._uploads, self._volumes, self._room = web, uploads, volumes, room
        self._proxy = proxy

    async def look(self, url: str, verify: bool = True) -> About:
        """Raises InvalidInput, Unavailable."""
        return await asyncio.to_thread(self._client().look, url, verify)

    async def read(self, url: str, bytes_max: int, timeout_s: float) -> bytes:
        """A small file. Raises InvalidInput, Unavailable."""
        file, end_s = io.BytesIO(), time.monotonic() + timeout_s
        late = Unavailable(f"{without_secrets(url)} did not respond within {timeout_s:g} s.")

        def check_time(_done: int, _size: int | None) -> None:
            if time.monotonic() > end_s:
                raise late

        try:
            await within(asyncio.to_thread(self._client().fetch, url, file, bytes_max, True, check_time), timeout_s)
        except TimeoutError:
            raise late from None
        return file.getvalue()

    async def bring(self, task: Task, storage: str, image: WebImage, existing: str = "replace") -> str:
        """Returns the volume's name. `existing` is as in `take`. Raises InvalidInput, Unavailable, Busy, Conflict."""
        image.check()
        path = self._uploads.place()
        try:
            left = [shutil.disk_usage(path.parent).free, self._room(storage)]
            task.log(f"Downloading {without_secrets(image.url)}.")
            await self._fetched(task, path, image, min(each for each in left if each is not None))
            task.step(Message("Decompressing") if image.compression else Message("Storing"), 0.95)
            return await store(
                task,
                self._volumes,
                storage,
                image.content,
                source=str(path),
                file=image.name,
                checksum=image.checksum,
                algorithm=image.algorithm,
                unpack=bool(image.compression),
                existing=existing,
            )
        finally:
            path.unlink(missing_ok=True)

    async def bring_new(self, task: Task, storage: str, image: WebImage) -> None:
        """Never replaces a file: one with the given checksum counts as downloaded. Clients match the refusal."""
        files = stored_names(image.content, file_name(image.content, image.name))
        stored = {each["name"] for each in await self._volumes.work(storage, "list", content=image.content)}
        existing = sorted(stored & {f"{image.content}/{each}" for each in files})
        for name in existing if image.checksum else ():
            if image.checksum.lower() == await self._volumes.work(
                storage, "digest", name=name, algorithm=image.algorithm
            ):
                task.log(f"{storage}:{name} already exists and has this checksum.")
                return
        if existing:
            raise Conflict(
                Message(
                    "refusing to override existing file '{volume}'. Delete it first, or choose another file name.",
                    volume=f"{storage}:{existing[0]}",
                )
            )
        await self.bring(task, storage, image, existing="refuse")

    def _client(self) -> WebFiles:
        return replace(self._web, proxy=self._proxy.current())

    async def _fetched(self, task: Task, path: Path, image: WebImage, room: int) -> int:
        loop, ended, reported = asyncio.get_running_loop(), threading.Event(), 0.0
        client = self._client()

        def on_progress(done: int, size: int | None) -> None:
            """Runs in the thread, and reports each percent."""
            nonlocal reported
            if ended.is_set():
                raise Unavailable("The download was cancelled.")
            fraction = done / size if size else 0.0
            if fraction >= reported + 0.01:
                reported = fraction
                loop.call_soon_threadsafe(task.step, Message("Downloading"), fraction * 0.9)

        def fetch() -> int:
            with path.open("r+b") as file:
                return client.fetch(image.url, file, room, image.verify, on_progress)

        try:
            return await asyncio.to_thread(fetch)
        finally:
            ended.set()


def without_secrets(url: str) -> str:
    """For logs."""
    parts = urlsplit(url)
    return f"{parts.scheme}://{parts.hostname}{parts.path}"


async def store(
    task: Task, volumes: Volumes, storage: str, content: str, existing: str = "replace", **given: Any
) -> str:
    """Calls the storage's `take`, logs the result, and returns the volume's name."""
    before = {each["name"] for each in await volumes.work(storage, "list", content=content)}
    name = str(await volumes.work(storage, "take", content=content, existing=existing, **given))
    if name in before and existing == "replace":
        task.log(f"Replaced the existing file {storage}:{name}.")
    task.log(f"Stored as {storage}:{name}.")
    return name
