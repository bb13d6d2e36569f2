"""Handlers that read, write and verify the configuration store."""

from __future__ import annotations

import asyncio
import hashlib
from dataclasses import dataclass

from cluster.control import store_requests as requests
from cluster.errors import InvalidInput, NotFound, QuireError
from cluster.message import Message
from cluster.node.access import require
from cluster.node.access.rights import Rights
from cluster.node.dispatch import handles
from cluster.node.store import permissions
from cluster.node.store.editor import Editor
from cluster.node.store.health import StoreHealth
from cluster.node.store.local_store import LocalStore
from cluster.node.store.operations import writes
from cluster.node.store.permissions import Viewer
from cluster.replica.effects import Done, NotSent, Outcome, Refused, Unknown
from cluster.replica.entry import clean
from cluster.replica.machine import CONFIGURATION
from cluster.replica.operations import Expect, Holding, digest_of
from cluster.replica.tree import Tree
from cluster.store import quarantine

CATCH_UP_S = 1.0
THREAD_BYTES = 8 << 10  # masking more would stall the event loop


@dataclass(frozen=True)
class StoreHandlers:
    store: LocalStore
    editor: Editor
    health: StoreHealth
    rights: Rights

    @handles(requests.StorePoint, require.no_user)
    async def point(self, request: requests.StorePoint) -> requests.ReadPoint:
        driver, replica = self.store.driver, self.store.replica
        if request.seen:
            await driver.readers.until_reached(request.seen, CATCH_UP_S)
        if request.consistent:
            await driver.barrier()
        return {
            "point": driver.readers.point(),
            "revision": self.store.revision,
            "stale": not replica.writable,
            "reason": replica.reason,
        }

    @handles(requests.StoreOutcome, require.no_user)
    async def outcome(self, request: requests.StoreOutcome) -> requests.ChangeOutcome:
        outcome = await self._outcome(request.request_id)
        at = outcome.revision if isinstance(outcome, Done | Refused) else None
        failed = isinstance(outcome, Refused | NotSent)
        return {
            "request_id": request.request_id,
            "outcome": "ok" if isinstance(outcome, Done) else "failed" if failed else "unknown",
            "revision": [at.epoch, at.index] if at is not None else None,
            "message": "" if isinstance(outcome, Done) else outcome.message,
        }

    async def _outcome(self, request_id: str) -> Outcome:
        reason = "This node has no record of the change."
        if self.store.replica.outcome(request_id) is None:
            try:
                await self.store.driver.barrier()
            except QuireError as error:
                return Unknown(f"{reason} It cannot query the other nodes: {error.message}")
        return self.store.replica.outcome(request_id) or Unknown(reason)

    @handles(requests.StoreRead, permissions.read)
    async def read(self, request: requests.StoreRead) -> requests.FileContent:
        viewer = Viewer(self.rights, request.user)
        entry = self.store.tree.find(viewer.checked(request.path))
        if entry is None or entry.data is None:
            raise NotFound(Message("There is no file {path} in the store.", path=request.path))
        data, revision, secrets = entry.data, self.store.revision, viewer.secrets(request.path)
        data = secrets.masked(data) if len(data) < THREAD_BYTES else await asyncio.to_thread(secrets.masked, data)
        return {
            "path": request.path,
            "data": data,
            "revision": revision,
            "version": entry.version,
            "digest": digest_of(data),
            "mtime_s": entry.mtime_s,
            "writer": entry.writer,
        }

    @handles(requests.StoreList, require.audit)
    async def list_directory(self, request: requests.StoreList) -> list[requests.DirectoryEntry]:
        viewer = Viewer(self.rights, request.user)
        entries = self.store.tree.listing(viewer.checked(request.path))
        if entries is None:
            raise NotFound(Message("There is no directory {path} in the store.", path=request.path))
        return [
            {
                "name": entry.name,
                "type": "dir" if entry.is_dir else "file",
                "size": entry.size,
                "mtime_s": entry.mtime_s,
                "version": entry.version,
                "inode": entry.inode,
            }
            for entry in entries
            if viewer.sees(f"{request.path}/{entry.name}")
        ]

    @handles(requests.StoreWrite, permissions.write)
    async def write(self, request: requests.StoreWrite) -> requests.Written:
        if problem := await self.editor.lost_secret(clean(request.path), request.data):
            raise InvalidInput(problem, fields={"text": problem})
        validate = request.check and clean(request.path) != CONFIGURATION  # `commit` validates that one
        if validate and (errors := (await self.editor.validate(request.path, request.data))["errors"]):
            raise InvalidInput(errors[0]["sentence"], fields={"text": errors[0]["sentence"]})
        operations = writes({request.path: request.data})
        if request.digest is not None:
            operations.insert(0, Expect(request.path, request.digest))
        if request.lock is not None:
            operations.insert(0, Holding(request.lock, request.token))
        return {"revision": await self.editor.commit(operations, request)}

    @handles(requests.StoreCheck, require.audit)
    async def check(self, request: requests.StoreCheck) -> requests.SyntaxReport:
        return await self.editor.validate(Viewer(self.rights, request.user).checked(request.path), request.data)

    @handles(requests.StoreVerify, require.no_user)
    async def verify(self, request: requests.StoreVerify) -> requests.Verification:
        findings = await asyncio.to_thread(self.store.disk.verify)
        return {
            "ok": not findings,
            "revision": self.store.revision,
            "digest": _tree_digest(self.store.tree),
            "entries": len(self.store.tree.entries) - 1,
            "findings": list(findings),
        }

    @handles(requests.StoreHealth, require.no_user)
    async def report_health(self, request: requests.StoreHealth) -> requests.ReplicaHealth:
        if request.scrub:
            await self.health.scrubbing.scrub()
        quarantined = await asyncio.to_thread(quarantine.listed, self.store.path)
        return {"trouble": self.health.trouble, "scrub": self.health.scrubbing.last, "quarantine": list(quarantined)}


def _tree_digest(tree: Tree) -> str:
    """SHA-256 over every entry's path, version and content, in path order: equal trees have equal digests."""
    summary = hashlib.sha256()
    for path, entry in sorted((tree.path_of(entry.inode), entry) for entry in tree.walk()):
        content = hashlib.sha256(entry.data).hexdigest() if entry.data is not None else "-"
        summary.update(f"{path}\0{entry.version}\0{entry.writer}\0{entry.mtime_s}\0{content}\n".encode())
    return summary.hexdigest()
