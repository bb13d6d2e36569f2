"""Requests about files from outside: a place for one, and taking it into a storage of this node or another."""

from __future__ import annotations

import asyncio
import json
from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Any
from urllib.parse import quote

from cluster.control.conversation import Handler
from cluster.control.node_requests import ForwardCall
from cluster.control.request import Request
from cluster.control.storage_requests import UploadPart, UploadPlace, UploadTake
from cluster.errors import PeerError, PeerRefused
from cluster.node.storage.downloads import store
from cluster.node.tasks.task_runner import TaskContext
from cluster.storage.names import file_name

if TYPE_CHECKING:
    from cluster.node.parts import Parts

CARRY_S = 6 * 3600.0
LOOK_EVERY_S = 1.0


def handlers(node: Parts) -> dict[type[Request], Handler]:
    async def place(request: UploadPlace) -> Any:
        if not request.elsewhere:
            node.storages.here(request.storage)
        return str(node.uploads.place())

    async def part(request: UploadPart) -> Any:
        key = json.dumps([request.user, request.storage, request.name, request.total])
        return await asyncio.to_thread(node.uploads.gather, request.file, key, request.offset, request.total)

    async def take(request: UploadTake) -> Any:
        path = node.uploads.one(request.file)

        async def work(task: TaskContext) -> None:
            try:
                await (_carry(node, request, path, task) if request.node else _take(node, request, path, task))
            finally:
                path.unlink(missing_ok=True)

        try:
            file_name(request.content, request.filename)
            return {"upid": node.tasks.start("imgcopy", "", request.user, work)}
        except BaseException:
            path.unlink(missing_ok=True)
            raise

    return {UploadPlace: place, UploadPart: part, UploadTake: take}


async def _take(node: Parts, request: UploadTake, path: Path, task: TaskContext) -> None:
    task.log(f"{request.size} bytes are taken into {request.storage}.")
    await store(
        task,
        node.volumes,
        request.storage,
        request.content,
        source=str(path),
        file=request.filename,
        start=request.start,
        size=request.size,
        checksum=request.checksum,
        algorithm=request.algorithm,
    )


async def _carry(node: Parts, request: UploadTake, path: Path, task: TaskContext) -> None:
    """As it came, to the node whose storage it is for; then that node's task is followed to its end."""

    async def ask(method: str, target: str, file: Path | None = None) -> Any:
        call = ForwardCall(request.node, method, f"json/{target}", request.credentials, request.content_type)
        return _data(request.node, await node.forwarding.carry(call, file, CARRY_S))

    task.log(f"The file is carried to {request.node}.")
    upid = await ask("POST", f"nodes/{request.node}/storage/{quote(request.storage)}/upload", path)
    task.log(f"{request.node} takes it in: {upid}")
    standing = await ask("GET", f"nodes/{request.node}/tasks/{quote(upid, safe='')}/status")
    while standing["status"] == "running":
        await asyncio.sleep(LOOK_EVERY_S)
        standing = await ask("GET", f"nodes/{request.node}/tasks/{quote(upid, safe='')}/status")
    if standing["exitstatus"] != "OK":
        raise PeerRefused(standing["exitstatus"])


def _data(node: str, answer: Mapping[str, Any]) -> Any:
    """Raises PeerError with what the other node says."""
    try:
        told = json.loads(answer["body"])
    except ValueError:
        raise PeerError(f"{node} answered {answer['status']} {answer['reason']}".strip()) from None
    if answer["status"] != 200:
        raise PeerRefused(f"{node} answered: {str(told.get('message') or answer['reason']).strip()}")
    return told["data"]
