"""Requests about files on the web: what is there, and fetching one into a storage of this node."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any
from urllib.parse import quote

from cluster.control.container_requests import PullImage
from cluster.control.conversation import Handler
from cluster.control.request import Request
from cluster.control.storage_requests import Download, LookAtAddress
from cluster.errors import InvalidInput
from cluster.node.outgoing.permission import demand_network
from cluster.node.storage.downloads import WebImage
from cluster.node.storage.registries import Registries, named
from cluster.node.tasks.task_runner import TaskContext

if TYPE_CHECKING:
    from cluster.node.parts import Parts


def handlers(node: Parts) -> dict[type[Request], Handler]:
    registries = Registries(node.uploads, node.volumes)

    def check(user: str, storage: str, content: str) -> None:
        demand_network(node.access.rights, user, node.options.name)
        if content not in node.storages.here(storage).content:
            raise InvalidInput(f"storage '{storage}' does not support '{content}' content")

    async def look(request: LookAtAddress) -> Any:
        demand_network(node.access.rights, request.user, node.options.name)
        found = await node.downloads.look(request.url, request.verify)
        return {"filename": found.name, "mimetype": found.media_type, "size": found.size}

    async def fetch(request: Download) -> Any:
        check(request.user, request.storage, request.content)
        image = WebImage(
            request.url, request.content, request.filename, request.checksum, request.algorithm, request.compression,
            request.verify,
        )  # fmt: skip
        image.check()

        async def work(task: TaskContext) -> None:
            await node.downloads.bring(task, request.storage, image)

        return {"upid": node.tasks.start("download", quote(request.filename, safe=""), request.user, work)}

    async def pull(request: PullImage) -> Any:
        check(request.user, request.storage, "vztmpl")
        reference, file = named(request.reference, request.filename)

        async def work(task: TaskContext) -> None:
            await registries.pull(task, request.storage, reference, file)

        return {"upid": node.tasks.start("ociregistrypull", quote(file, safe=""), request.user, work)}

    return {LookAtAddress: look, Download: fetch, PullImage: pull}
