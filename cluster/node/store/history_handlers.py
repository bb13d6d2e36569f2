"""Handlers for the store's history: list changes, show and compare revisions, and restore."""

from __future__ import annotations

import asyncio
import contextlib
import difflib
from collections.abc import Callable
from dataclasses import dataclass
from itertools import islice
from typing import TypeVar

from cluster.control import store_requests as requests
from cluster.deadline import time_limit
from cluster.errors import NotFound, Unavailable
from cluster.message import Message
from cluster.node.access import require
from cluster.node.access.rights import Rights
from cluster.node.dispatch import handles
from cluster.node.store import permissions
from cluster.node.store.local_store import LocalStore
from cluster.node.store.past import at_revision
from cluster.node.store.permissions import Viewer
from cluster.node.store.restorer import Restorer
from cluster.replica.operations import Expect, digest_of
from cluster.store.base import Change
from cluster.store.history import History, PathState, reading
from cluster.store_files.masks import Secrets
from cluster.store_files.restore.plan import Plan

CATCH_UP_S = 8.0  # below the callers' timeout, so that they receive the reason
LIMIT_MAX = 500
DIFF_BYTES_MAX = 256 << 10
DIFF_LINES_MAX = 4000

T = TypeVar("T")


@dataclass(frozen=True)
class HistoryHandlers:
    store: LocalStore
    restorer: Restorer
    rights: Rights

    @handles(requests.StoreHistory, require.audit)
    async def list_changes(self, request: requests.StoreHistory) -> requests.HistoryPage:
        viewer = Viewer(self.rights, request.user)
        path, limit = viewer.checked(request.path), min(max(request.limit, 1), LIMIT_MAX)
        changes, first = await self._read(lambda past: (past.changes(path, limit + 1, request.before), past.first))
        entries = (self._entry(change, viewer, first.index) for change in changes[:limit])
        return {
            "changes": [entry for entry in entries if entry["paths"]],
            "more": len(changes) > limit,
            "first": [first.epoch, first.index],
        }

    @handles(requests.StoreShow, require.audit)
    async def show(self, request: requests.StoreShow) -> requests.PastContent:
        viewer = Viewer(self.rights, request.user)
        path, secrets = viewer.checked(request.path), viewer.secrets(request.path)

        def query(history: History) -> requests.PastContent:
            point = history.point(request.revision)
            state = history.at(path, point.index)
            data = state.data and secrets.masked(state.data)
            digest = digest_of(data) if data is not None else ""
            revision = [point.epoch, point.index]
            return {"path": path, "revision": revision, "kind": state.kind, "data": data, "digest": digest}

        return await self._read(query)

    @handles(requests.StoreDiff, require.audit)
    async def diff(self, request: requests.StoreDiff) -> requests.Diff:
        viewer = Viewer(self.rights, request.user)
        path, secrets = viewer.checked(request.path), viewer.secrets(request.path)
        return await self._read(lambda history: _diff(history, path, request.older, request.newer, secrets))

    @handles(requests.StoreRestore, permissions.root)
    async def restore(self, request: requests.StoreRestore) -> requests.Restored:
        path = Viewer(self.rights, request.user).checked(request.path)
        conditions = [] if request.digest is None else [Expect(path, request.digest)]
        return await self.restorer.carry_out(lambda: self._plan(path, request.revision), request, conditions)

    async def _plan(self, path: str, revision: str) -> Plan:
        planner = self.restorer.planner(path)  # first, so that the history has every change that led to its tree

        def query(history: History) -> Plan:
            index = history.point(revision).index
            plan = planner(at_revision(history, index))
            is_unknown = history.at(path, index).kind == history.current(path).kind == "absent"
            if is_unknown and not (plan.operations or plan.skipped):
                raise NotFound(Message("{path} did not exist at revision {revision}.", path=path, revision=revision))
            return plan

        return await self._read(query)

    async def _read(self, query: Callable[[History], T]) -> T:
        """Runs `query` in a thread, once the file on disk holds everything that is committed now."""
        committed = self.store.replica.machine.log.commit.index

        def attempt() -> list[T]:
            with reading(self.store.path) as history:
                return [query(history)] if history.last.index >= committed else []

        if not (results := await asyncio.to_thread(attempt)):
            written = asyncio.Event()
            self.store.disk.write_out(written.set)  # the writer would wait for a larger batch
            with contextlib.suppress(TimeoutError):
                async with time_limit(CATCH_UP_S):
                    await written.wait()
            results = await asyncio.to_thread(attempt)
        if not results:
            raise Unavailable(
                Message("The latest changes are not on this node's disk yet. Retry, or use another node.")
            )
        return results[0]

    def _entry(self, change: Change, viewer: Viewer, first: int) -> requests.HistoryEntry:
        return {
            "revision": [change.point.epoch, change.point.index],
            "time_s": change.time_ms / 1000,
            "user": change.user,
            "door": change.door,
            "node": self.store.node_name(change.node_id),
            "node_id": change.node_id,
            "paths": [{"path": path, "kind": kind} for path, kind in change.paths if viewer.sees(path)],
            "held": change.point.index > first,
        }


def _diff(history: History, path: str, older: str, newer: str, secrets: Secrets) -> requests.Diff:
    new = history.point(newer) if newer else history.last
    new_name = f"{new.epoch}.{new.index}"
    if older:
        old = history.point(older)
        before, old_name = history.at(path, old.index), f"{old.epoch}.{old.index}"
    elif new.index <= history.first.index:
        before, old_name = history.at(path, -1), ""  # raises NotHeld
    else:
        before, old_name = history.at(path, new.index - 1), f"before {new_name}"
    old_lines, new_lines = _lines(before, secrets), _lines(history.at(path, new.index), secrets)
    if old_lines is None or new_lines is None:
        return {"path": path, "older": old_name, "newer": new_name, "lines": [], "binary": True}
    lines = islice(difflib.unified_diff(old_lines, new_lines, old_name, new_name, lineterm=""), DIFF_LINES_MAX)
    return {"path": path, "older": old_name, "newer": new_name, "lines": list(lines), "binary": False}


def _lines(state: PathState, secrets: Secrets) -> list[str] | None:
    """None if the content is binary or too long."""
    data = secrets.masked(state.data or b"")
    try:
        return None if len(data) > DIFF_BYTES_MAX or b"\0" in data else data.decode().splitlines()
    except UnicodeDecodeError:
        return None
