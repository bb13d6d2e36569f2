"""Handlers and permission checks for uploads to a storage of this node or another."""

from __future__ import annotations

import asyncio
import json
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from urllib.parse import quote

from cluster.control.node_requests import ForwardCall
from cluster.control.responses import TaskStarted
from cluster.control.storage_requests import UploadPart, UploadPlace, UploadTake
from cluster.errors import PeerError, PeerRefused
from cluster.node.access import require
from cluster.node.dispatch import handles
from cluster.node.forwarding import Forwarding
from cluster.node.storage.downloads import store
from cluster.node.storage.uploads import Uploads
from cluster.node.storage.volumes import NodeVolumes
from cluster.node.storage.watch import StorageWatch
from cluster.node.tasks.details import because
from cluster.node.tasks.task_runner import TaskContext, TaskRunner
from cluster.storage.names import file_name

FORWARD_S, POLL_S = 6 * 3600.0, 1.0
_UPLOAD = require.on_storage("Datastore.AllocateTemplate")


@dataclass(frozen=True)
class UploadHandlers:
    uploads: Uploads
    storages: StorageWatch
    volumes: NodeVolumes
    forwarding: Forwarding
    tasks: TaskRunner

    @handles(UploadPlace, _UPLOAD)
    async def place(self, request: UploadPlace) -> str:
        if not request.elsewhere:
            self.storages.here(request.storage)
        return str(self.uploads.place())

    @handles(UploadPart, _UPLOAD)
    async def append(self, request: UploadPart) -> int:
        key = json.dumps([request.user, request.storage, request.name, request.total])
        return await asyncio.to_thread(self.uploads.gather, request.file, key, request.offset, request.total)

    @handles(UploadTake, _UPLOAD)
    async def finish(self, request: UploadTake) -> TaskStarted:
        path = self.uploads.one(request.file)

        async def work(task: TaskContext) -> None:
            try:
                await (self._forward if request.node else self._store)(task, request, path)
            finally:
                path.unlink(missing_ok=True)

        try:
            file_name(request.content, request.filename)
            with because(target=request.filename):
                return {"upid": self.tasks.start("imgcopy", "", request.user, work)}
        except BaseException:
            path.unlink(missing_ok=True)
            raise

    async def _store(self, task: TaskContext, request: UploadTake, path: Path) -> None:
        task.log(f"Writing {request.size} bytes to {request.storage}.")
        await store(
            task,
            self.volumes,
            request.storage,
            request.content,
            source=str(path),
            file=request.filename,
            start=request.start,
            size=request.size,
            checksum=request.checksum,
            algorithm=request.algorithm,
        )

    async def _forward(self, task: TaskContext, request: UploadTake, path: Path) -> None:
        """Sends the unchanged request body to the storage's node, and waits for that node's task."""
        task.log(f"Forwarding the upload to {request.node}.")
        upid = await self._call(request, "POST", f"storage/{quote(request.storage)}/upload", path)
        task.log(f"Task on {request.node}: {upid}")
        target = f"tasks/{quote(upid, safe='')}/status"
        while (status := await self._call(request, "GET", target))["status"] == "running":  # noqa: ASYNC110
            await asyncio.sleep(POLL_S)
        if status["exitstatus"] != "OK":
            raise PeerRefused(status["exitstatus"])

    async def _call(self, request: UploadTake, method: str, target: str, file: Path | None = None) -> Any:
        node = request.node
        call = ForwardCall(node, method, f"json/nodes/{node}/{target}", request.credentials, request.content_type)
        response = await self.forwarding.carry(call, file, FORWARD_S)
        try:
            body = json.loads(response["body"])
        except ValueError:
            raise PeerError(f"{node} answered {response['status']} {response['reason']}".strip()) from None
        if response["status"] != 200:
            raise PeerRefused(f"{node} answered: {str(body.get('message') or response['reason']).strip()}")
        return body["data"]
