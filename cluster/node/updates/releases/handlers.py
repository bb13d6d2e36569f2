"""Handlers that put an uploaded release on all nodes, or delete it. apt sees it only once all have verified it."""

from __future__ import annotations

import asyncio
import contextlib
import os
import secrets
import tempfile
import time
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from cluster.control.update_requests import DeleteRelease, PlaceRelease, UploadRelease
from cluster.deadline import time_limit
from cluster.errors import Conflict, QuireError, TaskFailed
from cluster.message import Message, joined
from cluster.model import ClusterState
from cluster.node.access import require
from cluster.node.dispatch import handles
from cluster.node.events.cluster_log import ClusterLog
from cluster.node.migration.calls import call
from cluster.node.peer_lines import OpenLine
from cluster.node.storage.uploads import Uploads
from cluster.node.tasks.task_runner import TaskContext, TaskRunner
from cluster.node.updates.assembly import Updates
from cluster.node.updates.messages import ReleaseCall
from cluster.node.updates.releases import archive
from cluster.node.updates.releases.local import reporting_disk_errors
from cluster.updates import release, rolling

VERIFY_S, STEP_S = 1800.0, 60.0


@dataclass(frozen=True)
class ReleaseHandlers:
    node: str
    updates: Updates
    state: Callable[[], ClusterState | None]
    open_line: OpenLine
    uploads: Uploads
    tasks: TaskRunner
    cluster_log: ClusterLog

    @handles(PlaceRelease, require.root)
    async def place(self, request: PlaceRelease) -> str:
        release.check_size(request.size)
        self.updates.release.require_keyring()
        self._require_no_update()
        if offline := [each.name for each in self._cluster().nodes if each.online is False]:
            raise Conflict(Message("{node} is offline. Every node must verify the release.", node=offline[0]))
        return str(self.uploads.place())

    @handles(UploadRelease, require.root)
    async def upload(self, request: UploadRelease) -> str:
        body = self.uploads.one(request.file)
        try:
            release.check_size(request.size)
            return self.tasks.start("releaseupload", "", request.user, partial(self._receive, request, body))
        except BaseException:
            body.unlink(missing_ok=True)
            raise

    @handles(DeleteRelease, require.root)
    async def delete(self, request: DeleteRelease) -> None:
        self._require_no_update()
        self.cluster_log.write("uploaded release: delete", user=request.user)
        if errors := await self._on_all(self._nodes(), ReleaseCall("delete")):
            raise Conflict(joined([Message("The release was not deleted on every node."), *errors]))

    async def _receive(self, request: UploadRelease, body: Path, task: TaskContext) -> None:
        upload = secrets.token_hex(16)
        with reporting_disk_errors(), contextlib.ExitStack() as afterwards:
            afterwards.callback(body.unlink, missing_ok=True)
            # A private copy, because the web process can still change its file.
            file = Path(afterwards.enter_context(tempfile.TemporaryDirectory(prefix="quire-release-")), "archive")
            await asyncio.to_thread(_copy_range, body, request.start, request.size, file)
            with self.updates.release.offering(upload, file):
                await self._distribute(task, upload)

    async def _distribute(self, task: TaskContext, upload: str) -> None:
        nodes, verified = self._nodes(), list[str]()
        try:
            for node in nodes:
                task.step(Message("Verifying on {node}", node=node), len(verified) / len(nodes))
                version = await self._on_node(node, ReleaseCall("verify", upload, self.node))
                verified.append(node)
                task.log(f"{node}: verified Quire {version}.")
            self._require_no_update()
        except BaseException:
            await self._on_all(verified, ReleaseCall("discard", upload))
            raise
        self.cluster_log.write(f"uploaded release: {version}", user=task.user)
        if errors := await self._on_all(nodes, ReleaseCall("activate", upload)):
            raise TaskFailed(joined([Message("The release is missing on some nodes. Upload it again."), *errors]))
        task.log(f"Quire {version} is ready on all nodes. To install it, start a rolling update (Update cluster).")

    async def _on_node(self, node: str, request: ReleaseCall) -> str:
        try:
            async with time_limit(VERIFY_S if request.step == "verify" else STEP_S):
                if node == self.node:
                    return await self.updates.release.respond(request)
                return str(await call(self.open_line, node, request))
        except QuireError as error:
            reason = error.message
        except TimeoutError:
            reason = Message("The request timed out.")
        raise TaskFailed(Message("{node}: {reason}", node=node, reason=reason))

    async def _on_all(self, nodes: Iterable[str], request: ReleaseCall) -> list[str]:
        """Returns the errors."""

        async def error_of(node: str) -> str:
            try:
                await self._on_node(node, request)
            except TaskFailed as error:
                return error.message
            return ""

        return [error for error in await asyncio.gather(*map(error_of, nodes)) if error]

    def _require_no_update(self) -> None:
        if rolling.is_under_way(self.updates.record.read(), time.time()):
            raise Conflict(Message("A rolling update is in progress. Pause it first."))

    def _cluster(self) -> ClusterState:
        return self.state() or ClusterState(self.node)

    def _nodes(self) -> list[str]:
        """This node first, so that an invalid archive goes no further."""
        return [self.node, *(each.name for each in self._cluster().nodes if each.name != self.node)]


def _copy_range(body: Path, start: int, size: int, target: Path) -> None:
    with os.fdopen(os.open(body, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK), "rb") as source:
        source.seek(start)
        archive.copy(source, size, target)
