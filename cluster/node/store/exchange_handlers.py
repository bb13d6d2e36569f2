"""Handlers that export a `config.db`, import one, or rescue a lost cluster from one.

Files pass through a directory that only root can open. A request cannot name any other location.
"""

from __future__ import annotations

import asyncio
import contextlib
import secrets
import uuid
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from cluster.availability import status, store_copies
from cluster.control import store_requests as requests
from cluster.control.job_requests import Rescue
from cluster.errors import Conflict, InvalidInput
from cluster.membership.removal.rescue import rescued
from cluster.message import Message
from cluster.node.access import require
from cluster.node.dispatch import handles
from cluster.node.membership.host import NodeHost
from cluster.node.membership.workflows import Workflows
from cluster.node.options import Options
from cluster.node.store import permissions
from cluster.node.store.local_store import LocalStore
from cluster.replica.tree import Tree
from cluster.storage.ceph import lockout
from cluster.store import exchange
from cluster.store.foreign_files import files_of, with_files, with_written

KEPT_MAX = 4  # exports that were never collected
CEPH_LOCKED = (
    "The Ceph storages are locked, because the original cluster may still use them. If it will never run again, run "
    "'pveceph unlock --gone-for-good'."
)
_GUARD_NOTES = {status.PATH: store_copies.DISARMED, lockout.PATH: CEPH_LOCKED}


@dataclass(frozen=True)
class ExchangeHandlers:
    options: Options
    store: LocalStore
    host: NodeHost
    workflows: Workflows

    @handles(requests.StoreExchange, permissions.root)
    async def folder(self, request: requests.StoreExchange) -> requests.ExchangeFolder:
        return {"folder": str(self._prepare_directory())}

    @handles(requests.StoreExport, permissions.root)
    async def export(self, request: requests.StoreExport) -> requests.Exported:
        path = self._prepare_directory() / f"{secrets.token_hex(8)}.db"
        tree = self.store.tree
        root = tree.entries[0]
        copy = Tree.from_entries(tuple(tree.walk()), tree.version, root.mtime_s, root.writer)
        await asyncio.to_thread(exchange.write, path, copy)
        return {"file": str(path), "entries": len(copy.entries) - 1, "revision": self.store.revision}

    @handles(requests.StoreImport, permissions.root)
    async def import_store(self, request: requests.StoreImport) -> requests.Imported:
        with self._consume(request.name) as path:
            self._check_standalone()
            return await self._replace_store(path, await asyncio.to_thread(exchange.read, path), request)

    @handles(Rescue, require.root)
    async def rescue(self, request: Rescue) -> requests.Rescued:
        with self._consume(request.name) as path:
            self._check_standalone()
            lost = await asyncio.to_thread(exchange.read, path)
            rescue = await asyncio.to_thread(lambda: rescued(files_of(lost), self.options.name))
            imported = await self._replace_store(path, await asyncio.to_thread(with_files, lost, rescue.files), request)
        imported["notes"] += rescue.notes
        guests = {str(guest_id): node for guest_id, node in rescue.guests.items()}
        return {**imported, "guests": guests, "time": lost.mtime_s}

    async def _replace_store(
        self, path: Path, foreign: exchange.ConfigDatabase, request: requests.StoreImport | Rescue
    ) -> requests.Imported:
        if not request.force and not await self.host.store_is_pristine():
            raise Conflict("This node already has a configuration. Use --force to back it up and replace it.")
        files, time_s = await asyncio.to_thread(files_of, foreign), foreign.mtime_s
        # Even a standalone node's guests may have moved to a cluster since the export.
        guards = store_copies.disarmed(files, self.options.name)
        if record := lockout.on_restoring(files.get, self.store.tree.read):
            guards[lockout.PATH] = record
        abandoned, operation_notes = await asyncio.to_thread(store_copies.without_operations, files)
        if guards or abandoned:
            foreign = await asyncio.to_thread(with_written, foreign, guards | abandoned)
        converted, backup = path.with_name(path.name + ".store"), ""
        try:
            notes = await asyncio.to_thread(exchange.create_store, converted, foreign, str(uuid.uuid4()))
            self._check_standalone()
            if not request.dry_run:
                backup = str(self.options.backup_dir / await self.host.backup_store())
                await self.store.restore(converted)
        finally:
            for suffix in ("", "-wal", "-shm"):
                converted.with_name(converted.name + suffix).unlink(missing_ok=True)
        notes += tuple(note for each, note in _GUARD_NOTES.items() if each in guards)
        notes += tuple(operation_notes)
        size = sum(entry.size for entry in foreign.entries)
        return {"entries": len(foreign.entries), "bytes": size, "backup": backup, "notes": list(notes), "time": time_s}

    def _check_standalone(self) -> None:
        if self.store.clustered:
            raise Conflict("This node is in a cluster. Only a standalone node's configuration can be replaced.")
        if self.workflows.busy:
            raise Conflict(Message("This node is joining or creating a cluster right now."))

    @property
    def _directory(self) -> Path:
        return self.options.state_dir / "exchange"

    def _prepare_directory(self) -> Path:
        self._directory.mkdir(mode=0o700, exist_ok=True)
        for old in sorted(self._directory.iterdir(), key=lambda file: file.stat().st_mtime)[:-KEPT_MAX]:
            old.unlink(missing_ok=True)
        return self._directory

    @contextlib.contextmanager
    def _consume(self, name: str) -> Iterator[Path]:
        """Deletes the file afterwards, even on failure."""
        if "/" in name or name in ("", ".", ".."):
            raise InvalidInput("Only a file in the exchange directory can be imported.")
        try:
            yield self._directory / name
        finally:
            (self._directory / name).unlink(missing_ok=True)
