"""The handler that reports what uses the file system of the state directory."""

from __future__ import annotations

import asyncio
import json
import os
import time
from collections.abc import Iterable

from cluster.control.disk_requests import DiskUsage, ShowDiskUsage, UsageEntry
from cluster.host_disks.largest import SHARE_MIN, Entry, mount_points
from cluster.node.access import require
from cluster.node.access.rights import Rights
from cluster.node.dispatch import handles
from cluster.node.options import Options
from cluster.node.storage.watch import StorageWatch
from cluster.process.pool import ProcessPool
from cluster.storage import mount_table, names, worker_calls
from cluster.storage.definition import Storage

SCAN_S, TIMEOUT_S = 5.0, 20.0
REUSE_S = 60.0  # an open page asks every few seconds
SUSPECTS = ("/var/log", "/var/cache", "/var/tmp", "/tmp", "/root", "/home", "/var/lib")


class DiskUsageHandlers:
    def __init__(self, options: Options, storages: StorageWatch, rights: Rights) -> None:
        self._node, self._folder = options.name, os.path.realpath(options.state_dir)
        self._database = os.path.realpath(options.store)
        self._storages, self._rights = storages, rights
        self._has_host = options.engine == "corosync"
        self._worker, self._scanning = ProcessPool(), asyncio.Lock()
        self._last: tuple[float, DiskUsage] | None = None

    @handles(ShowDiskUsage, require.active_user)
    async def usage(self, request: ShowDiskUsage) -> DiskUsage:
        """Sys.Audit is not enough, because the result names files anywhere on the host."""
        self._rights.demand(request.user, f"/nodes/{self._node}", "Sys.Modify")
        async with self._scanning:
            usage = await asyncio.to_thread(self._totals)
            if self._last and time.monotonic() < self._last[0] + REUSE_S and _is_alike(usage, self._last[1]):
                return self._last[1]
            await self._scan(usage)
            self._last = time.monotonic(), usage
            return usage

    def _totals(self) -> DiskUsage:
        stats = os.statvfs(self._folder)
        return DiskUsage(
            mountpoint=mount_table.holding(self._folder).place,
            total=stats.f_blocks * stats.f_frsize,
            used=(stats.f_blocks - stats.f_bfree) * stats.f_frsize,
            avail=stats.f_bavail * stats.f_frsize,
            inodes=stats.f_files,
            inodes_avail=stats.f_favail,
            complete=1,
            entries=[],
        )

    async def _scan(self, usage: DiskUsage) -> None:
        storages = [each for each in self._storages.enabled() if each.path and not each.can.is_pool]
        of_host = (*SUSPECTS, *mount_points(self._folder)) if self._has_host else ()
        ran = await self._worker.run(
            *worker_calls.command("cluster.host_disks.largest"),
            *(str(SCAN_S), self._folder, *(each.path for each in storages), self._folder, *of_host),
            timeout_s=TIMEOUT_S,
            environment=worker_calls.environment(),
        )
        found = json.loads(ran.check("cluster.host_disks.largest").output)
        usage["complete"] = int(found["complete"])
        usage["entries"] = [_row(each, storages, self._database) for each in found["entries"]]


def _is_alike(now: DiskUsage, before: DiskUsage) -> bool:
    """Whether too little has changed for an entry to have appeared or gone."""
    inodes_changed = abs(now["inodes_avail"] - before["inodes_avail"])
    has_same_space = abs(now["used"] - before["used"]) <= before["used"] * SHARE_MIN / 2
    return has_same_space and inodes_changed <= (before["inodes"] - before["inodes_avail"]) * SHARE_MIN / 2


def _row(entry: Entry, storages: Iterable[Storage], database: str) -> UsageEntry:
    path = entry["path"]
    row = UsageEntry(
        path=path, type="directory" if entry["is_directory"] else "file", size=entry["size"], files=entry["files"]
    )
    if path in (database, f"{database}-wal", f"{database}-shm"):
        row["protected"] = 1
    for storage in storages:
        if name := names.name_at(storage, f"{path}/" if entry["is_directory"] else path):
            row["volid"], row["content"] = f"{storage.name}:{name}", names.place_of(name).content
            break
    return row
