"""Backs up the cluster configuration beside a job's backups, as a compressed `config.db` for `quire rescue`."""

from __future__ import annotations

import asyncio
import gzip
import json
import tempfile
import time
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from cluster.availability import status, store_copies
from cluster.backup import age
from cluster.backup.retention import read_retention
from cluster.errors import QuireError, Unavailable
from cluster.message import Message
from cluster.node.ages import Ages
from cluster.node.options import Options
from cluster.node.storage.watch import StorageWatch
from cluster.node.store.local_store import LocalStore
from cluster.node.tasks.task_runner import TaskContext
from cluster.process.pool import ProcessPool
from cluster.replica.tree import Tree
from cluster.storage import os_errors
from cluster.storage.definition import REPOSITORY
from cluster.storage.names import folder_of
from cluster.storage.worker_calls import command, environment
from cluster.store import exchange

TIMEOUT_S = 600.0
MEASURED_MAX = 500  # their names must fit into one argument of the worker
_COMMAND = command("cluster.backup.config_backups")


class ConfigBackups:
    def __init__(self, options: Options, store: LocalStore, storages: StorageWatch, ages: Ages) -> None:
        self._options, self._store, self._storages, self._ages = options, store, storages, ages
        self._apart: dict[str, ProcessPool] = {}  # by directory, so that one that hangs blocks no other

    async def save(self, task: TaskContext, values: Mapping[str, str], recipients: str) -> None:
        """`values` are vzdump's effective options. With `recipients`, encrypts. Raises NotFound, Unavailable."""
        if store_copies.is_unconfirmed(self._store.tree.read(status.PATH)):  # a rescue takes the newest backup
            raise _failed(Message("This node has only a copy of its former cluster's configuration."))
        folder = values.get("dumpdir") or await self._folder_on(task, values["storage"])
        retention = read_retention(values["prune-backups"]) if values["remove"] == "1" else {}
        if self._options.engine == "simulated":
            task.log("The cluster is simulated, so nothing is written.")
            return
        tree = self._store.tree
        root = tree.entries[0]
        copy = Tree.from_entries(tuple(tree.walk()), tree.version, root.mtime_s, root.writer)
        data = await asyncio.to_thread(_packed, copy, self._options.state_dir)
        if recipients:
            try:
                data = await asyncio.to_thread(age.encrypt, data, recipients)
            except QuireError as error:
                raise _failed(error.message) from None
        scope = f"config-backups/{folder}"
        words = (
            folder,
            self._options.name,
            str(int(time.time())),
            json.dumps(retention),
            age.SUFFIX if recipients else "",
            json.dumps(self._ages.shifts_s(scope)),
        )
        ran = await self._apart.setdefault(folder, ProcessPool()).run(
            *_COMMAND, *words, timeout_s=TIMEOUT_S, given=data, environment=environment()
        )
        result: dict[str, Any] = json.loads(ran.output) if ran.status == 0 else {"error": ran.last_error}
        if "error" in result:
            raise _failed(result["error"])
        if not result["private"]:
            raise Unavailable(
                Message(
                    "The cluster configuration contains secrets, and {folder} cannot restrict a file to root.",
                    folder=folder,
                )
            )
        self._ages.observe_dated(scope, dict(result["kept"][-MEASURED_MAX:]))
        task.log(f"The cluster configuration was backed up to {result['file']}.")
        for name in result["removed"]:
            task.log(f"Removed {name}")

    async def close(self) -> None:
        await asyncio.gather(*(each.close() for each in self._apart.values()))

    async def _folder_on(self, task: TaskContext, name: str) -> str:
        await self._storages.refresh(name)
        storage = self._storages.here(name)
        if REPOSITORY in storage.properties and not storage.shared:
            task.warn(
                Message(
                    "The cluster configuration is not stored in the restic repository of {name}, only on this node. "
                    'Clear "Include cluster configuration" in this job, and select it in a job with another storage.',
                    name=name,
                )
            )
        return folder_of(storage, "backup")


def _packed(tree: Tree, state_dir: Path) -> bytes:
    try:
        with tempfile.TemporaryDirectory(prefix="store-copy-", dir=state_dir) as folder:
            exchange.write(path := Path(folder, "config.db"), tree)
            return gzip.compress(path.read_bytes(), 6)
    except OSError as error:
        raise _failed(os_errors.describe(state_dir, error.strerror)) from None


def _failed(reason: str) -> Unavailable:
    return Unavailable(Message("The cluster configuration was not backed up. {error}", error=reason))
