"""Requests about the configuration store: read, list, write, verify."""

from __future__ import annotations

import asyncio
import hashlib
from typing import TYPE_CHECKING, Any

from cluster.control.conversation import Handler
from cluster.control.request import Request, as_plain
from cluster.control.store_requests import (
    StoreCheck,
    StoreHealth,
    StoreList,
    StoreOutcome,
    StorePoint,
    StoreRead,
    StoreVerify,
    StoreWrite,
)
from cluster.errors import InvalidInput, NotFound, QuireError
from cluster.message import Message
from cluster.node.handlers.store_access import checked, clean, may_see, propose, sees
from cluster.node.store.operations import writes
from cluster.replica.effects import Done, NotDone, Outcome, Refused, Unknown
from cluster.replica.machine import CONFIGURATION
from cluster.replica.operations import Expect, Holding, digest_of
from cluster.replica.tree import Tree
from cluster.store import quarantine

if TYPE_CHECKING:
    from cluster.node.parts import Parts


CATCH_UP_S = 1.0


def handlers(node: Parts) -> dict[type[Request], Handler]:
    async def point(request: StorePoint) -> Any:
        driver, replica = node.local_store.driver, node.local_store.replica
        if request.seen:
            await driver.readers.until_reached(request.seen, CATCH_UP_S)
        if request.consistent:
            await driver.barrier()
        return {
            "point": driver.readers.point(),
            "revision": _revision(node),
            "stale": not replica.writable,
            "reason": replica.reason,
        }

    async def outcome(request: StoreOutcome) -> Any:
        found = node.local_store.replica.outcome(request.request_id)
        reason = "This node knows of no such change."
        if found is None:
            try:
                await node.local_store.driver.barrier()
                found = node.local_store.replica.outcome(request.request_id)
            except QuireError as error:
                reason = f"{reason} It cannot ask the others: {error.message}"
        return {"request_id": request.request_id, **_told(found or Unknown(reason))}

    async def read(request: StoreRead) -> Any:
        may_see(request.user, request.path)
        entry = node.local_store.tree.find(request.path)
        if entry is None or entry.data is None:
            raise NotFound(Message("There is no file {path} in the store.", path=request.path))
        return {
            "path": request.path,
            "data": entry.data,
            "revision": _revision(node),
            "version": entry.version,
            "digest": digest_of(entry.data),
            "mtime_s": entry.mtime_s,
            "writer": entry.writer,
        }

    async def listing(request: StoreList) -> Any:
        may_see(request.user, request.path)
        entries = node.local_store.tree.listing(request.path)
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
            if sees(request.user, f"{request.path}/{entry.name}")
        ]

    async def write(request: StoreWrite) -> Any:
        wanted = request.check and clean(request.path) != CONFIGURATION  # which is checked in any case
        errors = (await checked(node, request.path, request.data))["errors"] if wanted else []
        if errors:
            raise InvalidInput(errors[0]["sentence"], fields={"text": errors[0]["sentence"]})
        operations = writes({request.path: request.data})
        if request.digest is not None:
            operations.insert(0, Expect(request.path, request.digest))
        if request.lock is not None:
            operations.insert(0, Holding(request.lock, request.token))
        return {"revision": await propose(node, operations, request)}

    async def check(request: StoreCheck) -> Any:
        may_see(request.user, request.path)
        return await checked(node, request.path, request.data)

    async def verify(request: StoreVerify) -> Any:
        findings = await asyncio.to_thread(node.local_store.disk.verify)
        tree = node.local_store.tree
        return {
            "ok": not findings,
            "revision": _revision(node),
            "digest": tree_digest(tree),
            "entries": len(tree.entries) - 1,
            "findings": list(findings),
        }

    async def health(request: StoreHealth) -> Any:
        if request.scrub:
            await node.health.scrubbing.scrub()
        last = node.health.scrubbing.last
        aside = await asyncio.to_thread(quarantine.listed, node.options.store)
        return {
            "trouble": node.health.trouble,
            "scrub": as_plain(last) if last is not None else None,
            "quarantine": [as_plain(one) for one in aside],
        }

    return {
        StoreHealth: health,
        StorePoint: point,
        StoreOutcome: outcome,
        StoreRead: read,
        StoreList: listing,
        StoreWrite: write,
        StoreCheck: check,
        StoreVerify: verify,
    }


def _told(outcome: Outcome) -> dict[str, Any]:
    at = outcome.revision if isinstance(outcome, Done | Refused) else None
    revision = [at.epoch, at.index] if at is not None else None
    if isinstance(outcome, Done):
        return {"outcome": "ok", "revision": revision, "message": ""}
    word = "failed" if isinstance(outcome, Refused | NotDone) else "unknown"
    return {"outcome": word, "revision": revision, "message": outcome.message}


def tree_digest(tree: Tree) -> str:
    """SHA-256 over every entry's path, version and content, in path order: equal trees have equal digests."""
    summary = hashlib.sha256()
    for path, entry in sorted((tree.path_of(entry.inode), entry) for entry in tree.walk()):
        content = hashlib.sha256(entry.data).hexdigest() if entry.data is not None else "-"
        summary.update(f"{path}\0{entry.version}\0{entry.writer}\0{entry.mtime_s}\0{content}\n".encode())
    return summary.hexdigest()


def _revision(node: Parts) -> list[int]:
    point = node.local_store.replica.machine.log.commit
    return [point.epoch, point.index]
