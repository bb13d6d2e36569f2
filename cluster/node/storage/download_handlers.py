"""Handlers and permission checks for downloads from a URL or an OCI registry."""

from __future__ import annotations

from dataclasses import dataclass
from functools import partial
from urllib.parse import quote

from cluster.control.container_requests import PullImage
from cluster.control.responses import TaskStarted
from cluster.control.storage_requests import Download, LookAtAddress, UrlMetadata
from cluster.errors import InvalidInput
from cluster.node.access import require
from cluster.node.access.rights import Rights
from cluster.node.dispatch import handles
from cluster.node.outgoing.permission import demand_network
from cluster.node.storage.downloads import Downloads, WebImage
from cluster.node.storage.registries import Registries, named
from cluster.node.storage.watch import StorageWatch
from cluster.node.tasks.task_runner import TaskContext, TaskRunner


@dataclass(frozen=True)
class DownloadHandlers:
    node: str
    downloads: Downloads
    registries: Registries
    storages: StorageWatch
    tasks: TaskRunner
    rights: Rights

    @handles(LookAtAddress, require.active_user)
    async def query_url(self, request: LookAtAddress) -> UrlMetadata:
        demand_network(self.rights, request.user, self.node)
        found = await self.downloads.look(request.url, request.verify)
        return {"filename": found.name, "mimetype": found.media_type, "size": found.size}

    @handles(Download, require.on_storage("Datastore.AllocateTemplate"))
    async def download(self, request: Download) -> TaskStarted:
        self._check(request.user, request.storage, request.content)
        image = WebImage(
            url=request.url,
            content=request.content,
            file=request.filename,
            checksum=request.checksum,
            algorithm=request.algorithm,
            compression=request.compression,
            verify=request.verify,
        )
        image.check()

        async def work(task: TaskContext) -> None:
            await self.downloads.bring_new(task, request.storage, image)

        return {"upid": self.tasks.start("download", quote(request.filename, safe=""), request.user, work)}

    @handles(PullImage, require.on_storage("Datastore.AllocateTemplate"))
    async def pull(self, request: PullImage) -> TaskStarted:
        self._check(request.user, request.storage, "vztmpl")
        reference, file = named(request.reference, request.filename)
        work = partial(self.registries.pull, storage=request.storage, reference=reference, file=file)
        return {"upid": self.tasks.start("ociregistrypull", quote(file, safe=""), request.user, work)}

    def _check(self, user: str, storage: str, content: str) -> None:
        demand_network(self.rights, user, self.node)
        if content not in self.storages.here(storage).content:
            raise InvalidInput(f"storage '{storage}' does not support '{content}' content")
