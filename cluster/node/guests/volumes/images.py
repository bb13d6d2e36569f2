"""Fetch the images that a new guest needs and this node lacks, from the web or from another node."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Callable, Iterable
from dataclasses import replace
from weakref import WeakValueDictionary

from cluster.errors import Conflict, NotFound
from cluster.guests.drives import DriveWish, Wish, is_address
from cluster.message import Message
from cluster.node.guests.tasks import Task
from cluster.node.guests.volumes.disks import Volumes
from cluster.node.storage.downloads import Downloads, WebImage
from cluster.node.storage.peer_images import PeerImages, Supply, is_of_library
from cluster.storage import names
from cluster.storage.definition import LOCAL, Storage


class Images:
    """`storages` returns this node's active storages."""

    def __init__(
        self, downloads: Downloads, volumes: Volumes, storages: Callable[[], Iterable[Storage]], peers: PeerImages
    ) -> None:
        self._peers = peers
        self._downloads, self._volumes, self._storages = downloads, volumes, storages
        self._fetching: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()  # by address

    def storage(self, wish: DriveWish) -> str:
        """The storage for a downloaded image. Raises Conflict."""
        found = [each.name for each in self._storages() if _content(wish) in each.content]
        if not found:
            raise Conflict(
                Message(
                    "No storage on this node allows the content type {content}. Enable it under Datacenter → Storage.",
                    content=_content(wish),
                )
            )
        return LOCAL if LOCAL in found else found[0]

    async def bring(self, task: Task, wish: DriveWish) -> DriveWish:
        """Returns `wish` with a local source volume. Raises Conflict, and like `Downloads.bring`."""
        if is_of_library(wish.source):
            await self.from_peers(task, names.without_member(wish.source))
        if not is_address(wish.source):
            return wish
        algorithm, _, checksum = wish.checksum.rpartition(":")
        storage = self.storage(wish)
        lock = self._fetching.setdefault(wish.source, asyncio.Lock())
        async with lock:
            about = await self._downloads.look(wish.source)
            image = WebImage(wish.source, _content(wish), about.name, checksum, algorithm.lower())
            image.check()
            name = await self._here(storage, image, about.size)
            if name:
                task.log(f"{storage}:{name} already exists.")
            else:
                name = await self._downloads.bring(task, storage, image, existing="rename")
        return replace(wish, source=f"{storage}:{name}", storage=storage if wish.wish is Wish.THERE else wish.storage)

    async def from_peers(self, task: Task, volume: str, supply: Supply | None = None) -> None:
        storage, _, name = volume.partition(":")
        async with self._fetching.setdefault(volume, asyncio.Lock()):
            try:
                await self._volumes.look(storage, "look", name=name)
            except NotFound:
                await self._peers.bring(task, volume, task.user, supply)
        if name.startswith("import/") and name.lower().endswith(".vmdk"):
            for extent in await self._volumes.look(storage, "extents", name=name):
                await self._extent_from_peers(task, storage, extent)

    async def _extent_from_peers(self, task: Task, storage: str, extent: str) -> None:
        """An uploaded extent may have been renamed. The import reports one that no node has."""
        files = dict.fromkeys(f"import/{each}" for each in (extent, names.safe_name(extent)))
        async with self._fetching.setdefault(f"{storage}:import/{extent}", asyncio.Lock()):
            if not any(each["name"] in files for each in await self._volumes.look(storage, "list", content="import")):
                for name in files:
                    with contextlib.suppress(NotFound):
                        await self._peers.bring(task, f"{storage}:{name}", task.user)
                        break

    async def _here(self, storage: str, image: WebImage, size: int | None) -> str:
        """An earlier download with the same name and size, and the checksum if one is given; empty for none."""
        stored = names.stored_names(image.content, names.file_name(image.content, image.name))
        wanted = {f"{image.content}/{each}" for file in stored for each in names.namesakes(file)}
        found = await self._volumes.look(storage, "list", content=image.content)
        for name in (each["name"] for each in found if each["name"] in wanted and each["size"] == size):
            if not image.checksum or image.checksum.lower() == await self._volumes.work(
                storage, "digest", name=name, algorithm=image.algorithm
            ):
                return str(name)
        return ""


def _content(wish: DriveWish) -> str:
    """An ISO image is attached as it is; anything else is imported."""
    return "iso" if wish.wish is Wish.THERE else "import"
