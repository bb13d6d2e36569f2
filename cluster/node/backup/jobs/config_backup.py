"""Saves the cluster's store beside the backups of a job, as a packed `config.db` that `quire rescue` takes."""

from __future__ import annotations

import asyncio
import json
import sys
import tempfile
import time
from collections.abc import Mapping
from pathlib import Path

from cluster.backup.retention import read_retention
from cluster.errors import Unavailable
from cluster.message import Message
from cluster.node.options import Options
from cluster.node.storage.watch import StorageWatch
from cluster.node.store.local_store import LocalStore
from cluster.node.tasks.task_runner import TaskContext
from cluster.replica.tree import Tree
from cluster.storage.names import folder_of
from cluster.storage.subprocesses import Subprocesses
from cluster.storage.worker_calls import ROOT
from cluster.store import exchange

TIMEOUT_S = 600.0


class ConfigBackups:
    def __init__(self, options: Options, store: LocalStore, storages: StorageWatch) -> None:
        self._options, self._store, self._storages = options, store, storages
        self._apart: dict[str, Subprocesses] = {}  # by directory, so that one that hangs blocks no other

    async def save(self, task: TaskContext, values: Mapping[str, str]) -> None:
        """`values` are vzdump's, as they are in force. Raises NotFound, Unavailable."""
        folder = values.get("dumpdir") or folder_of(self._storages.here(values["storage"]), "backup")
        retention = read_retention(values["prune-backups"]) if values["remove"] == "1" else {}
        if self._options.engine == "simulated":
            task.log(Message("The cluster is simulated: nothing is written."))
            return
        tree = self._store.tree
        root = tree.entries[0]
        copy = Tree.from_entries(tuple(tree.walk()), tree.version, root.mtime_s, root.writer)
        data = await asyncio.to_thread(_packed, copy, self._options.state_dir)
        ran = await self._apart.setdefault(folder, Subprocesses()).run(
            sys.executable, "-S", "-P", "-m", "cluster.storage.config_backups", folder, self._options.name,
            str(int(time.time())), json.dumps(retention),
            timeout_s=TIMEOUT_S, given=data, environment={"PYTHONPATH": str(ROOT), "LC_ALL": "C.UTF-8"},
        )  # fmt: skip
        told = json.loads(ran.output) if ran.status == 0 else {"error": ran.trouble.rpartition("\n")[2]}
        if "error" in told:
            raise Unavailable(Message("The cluster configuration was not backed up. {error}", error=told["error"]))
        if not told["private"]:
            raise Unavailable(
                Message(
                    "The cluster configuration contains secrets, and {folder} cannot restrict a file to root.",
                    folder=folder,
                )
            )
        task.log(Message("The cluster configuration was backed up to {file}.", file=told["file"]))
        for name in told["removed"]:
            task.log(Message("Retention removes {name}.", name=name))

    async def close(self) -> None:
        await asyncio.gather(*(each.close() for each in self._apart.values()))


def _packed(tree: Tree, state_dir: Path) -> bytes:
    import gzip

    try:
        with tempfile.TemporaryDirectory(prefix="store-copy-", dir=state_dir) as folder:
            exchange.write(path := Path(folder, "config.db"), tree)
            return gzip.compress(path.read_bytes(), 6)
    except OSError as error:
        raise Unavailable(
            Message(
                "The cluster configuration was not backed up. {state_dir}: {strerror}.",
                state_dir=state_dir,
                strerror=error.strerror,
            )
        ) from None
