"""The catalog of container templates. The image server is contacted only for an update or a download."""

from __future__ import annotations

import asyncio
import json
import platform
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import quote, urlsplit

from cluster.control import storage_requests as requests
from cluster.control.responses import TaskStarted
from cluster.errors import Conflict, InvalidInput
from cluster.formats.download_urls import check_url
from cluster.formats.key_values import before_comment, read_key_values
from cluster.node.access import require
from cluster.node.access.rights import Rights
from cluster.node.dispatch import handles
from cluster.node.storage.downloads import Downloads, Task, WebImage
from cluster.node.storage.watch import StorageWatch
from cluster.node.tasks.task_runner import TaskRunner
from cluster.storage import template_index

DEFAULT_SERVER = "https://images.linuxcontainers.org"
UPDATE_S = 25.0


def _may_update(rights: Rights, request: requests.UpdateTemplates) -> None:
    rights.demand_active(request.user)
    if "Datastore.AllocateTemplate" not in rights.capabilities(request.user)["storage"]:
        rights.demand(request.user, "/storage", "Datastore.AllocateTemplate")


@dataclass(frozen=True)
class TemplateCatalog:
    """`file` keeps the index, and `read` returns a file of the store."""

    file: Path
    read: Callable[[str], bytes | None]
    downloads: Downloads
    storages: StorageWatch
    tasks: TaskRunner

    @handles(requests.ListTemplates, require.active_user)
    async def list_templates(self, request: requests.ListTemplates) -> list[dict[str, str]]:
        try:
            return list(json.loads(self.file.read_bytes()).get(self._url(), ()))
        except (FileNotFoundError, ValueError):  # the next update writes it
            return []

    @handles(requests.UpdateTemplates, _may_update)
    async def update(self, request: requests.UpdateTemplates) -> None:
        await self._current()

    @handles(requests.DownloadTemplate, require.on_storage("Datastore.AllocateTemplate"))
    async def download(self, request: requests.DownloadTemplate) -> TaskStarted:
        if "vztmpl" not in self.storages.here(request.storage).content:
            raise InvalidInput(f"storage '{request.storage}' does not support 'vztmpl' content")
        image = await self._find(request.template)

        async def work(task: Task) -> None:
            await self.downloads.bring(task, request.storage, image)

        return {"upid": self.tasks.start("download", quote(image.file, safe=""), request.user, work)}

    def default_storage(self) -> str:
        """Raises Conflict."""
        found = [
            each.name for each in self.storages.all() if "vztmpl" in each.content and self.storages.room(each.name)
        ]
        if not found:
            raise Conflict("No storage on this node allows container templates. Enable one under Datacenter → Storage.")
        return "local" if "local" in found else found[0]

    async def fetch(self, task: Task, volume: str) -> None:
        await self.downloads.bring(task, volume.partition(":")[0], await self._find(volume.rpartition("/")[2]))

    async def _find(self, name: str) -> WebImage:
        for each in await self._current():
            if each["template"] == name:
                return WebImage(each["location"], "vztmpl", name, *template_index.checksum_of(each))
        raise InvalidInput(f"The catalog has no template {name}.", fields={"template": "no such template"})

    async def _current(self) -> list[dict[str, str]]:
        check_url(self._server(), "template-server")
        url, architecture = self._url(), "arm64" if platform.machine() == "aarch64" else "amd64"
        data = await self.downloads.read(url, template_index.INDEX_BYTES_MAX, UPDATE_S)
        templates = await asyncio.to_thread(template_index.read_index, data, url, architecture)
        self.file.touch(0o600)
        self.file.write_text(json.dumps({url: [each | {"location": _public(each["location"])} for each in templates]}))
        return templates

    def _url(self) -> str:
        return template_index.index_url(self._server())

    def _server(self) -> str:
        options = read_key_values(self.read("datacenter.cfg") or b"").values
        return before_comment(options.get("template-server", "")) or DEFAULT_SERVER


def _public(url: str) -> str:
    """Every user may list the catalog."""
    parts = urlsplit(url)
    return f"{parts.scheme}://{parts.netloc.rpartition('@')[2]}{parts.path}"
