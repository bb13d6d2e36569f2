"""Handlers and permission checks for guest backups. Checks of a backup's content are in `permissions.py`."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Protocol

from cluster.access.names import ROOT
from cluster.backup import retention
from cluster.backup.options import RETENTION, ROOT_ONLY, TUNING
from cluster.control import backup_requests as requests
from cluster.control.responses import TaskStarted
from cluster.control.storage_requests import OptionalTask
from cluster.errors import NotFound, wrong_field
from cluster.message import Message
from cluster.node.access import require
from cluster.node.access.directory import Directory
from cluster.node.access.rights import Rights
from cluster.node.access.volumes import may_read
from cluster.node.availability.editor import Editor
from cluster.node.backup import pruning
from cluster.node.backup.assembly import Backups
from cluster.node.backup.permissions import demand_backup, may_see_backups
from cluster.node.backup.records import parts_of
from cluster.node.dispatch import handles
from cluster.node.guests.config.files import GuestFiles
from cluster.node.guests.tasks import Task
from cluster.node.storage.handlers import VIEW, may_view
from cluster.node.storage.watch import StorageWatch
from cluster.node.tasks.task_runner import TaskRunner
from cluster.storage.names import place_of
from cluster.store_files.catalog import GUEST_SECRETS

HOST_OPTIONS = ("script", "tmpdir", "dumpdir", "mailto")  # shown only with Sys.Audit


class _ForBackup(require.ForUser, Protocol):
    volume: str


def _may_back_up(rights: Rights, request: requests.BackUp) -> None:
    """The guests and the storage are checked once they are known."""
    rights.demand_active(request.user)
    if request.values.keys() & ROOT_ONLY:
        rights.demand_root(request.user)
    if request.values.keys() & TUNING:
        rights.demand(request.user, "/", "Sys.Modify")


def _may_read(rights: Rights, request: _ForBackup) -> None:
    rights.demand_active(request.user)
    demand_backup(rights, request.user, request.volume)


def _may_restore(rights: Rights, request: requests.RestoreBackup) -> None:
    _may_read(rights, request)
    if request.ha:
        rights.demand(request.user, "/", "Sys.Console")


def _may_prune(rights: Rights, request: requests.Prune) -> None:
    if request.vmid is None:
        rights.demand(request.user, f"/storage/{request.storage}", "Datastore.Allocate")
    else:
        rights.demand(request.user, f"/storage/{request.storage}", "Datastore.AllocateSpace")
        rights.demand(request.user, f"/vms/{request.vmid}", "VM.Backup")


def _may_restore_disk(rights: Rights, request: requests.RestoreDisk) -> None:
    rights.demand(request.user, f"/vms/{request.vmid}", "VM.Backup", "VM.Config.Disk")
    _may_read(rights, request)


@dataclass(frozen=True)
class BackupHandlers:
    backups: Backups
    storages: StorageWatch
    guest_files: GuestFiles
    directory: Directory
    tasks: TaskRunner
    rights: Rights
    ha: Editor

    @handles(requests.BackUp, _may_back_up)
    async def back_up(self, request: requests.BackUp) -> OptionalTask:
        self._check_options(request)
        pools, name = self.directory.users().pools, request.values.get("pool")
        if name is not None and name not in pools:
            raise NotFound(f"pool '{name}' does not exist")
        members = frozenset(map(int, pools[name].guests if name else ()))
        return {"upid": self.backups.start(request.values, request.user, members)}

    @handles(requests.BackupDefaults, require.active_user)
    async def defaults(self, request: requests.BackupDefaults) -> dict[str, str]:
        values = self.backups.in_force({"storage": request.storage} if request.storage else {})
        self.rights.demand(request.user, f"/storage/{values.get('storage', '')}".rstrip("/"), *VIEW, one_is_enough=True)
        sees_all = self.rights.may(request.user, f"/nodes/{self.guest_files.node}", "Sys.Audit")
        return {key: value for key, value in values.items() if sees_all or key not in HOST_OPTIONS}

    @handles(requests.BackupRecords, require.active_user)
    async def records(self, request: requests.BackupRecords) -> list[requests.BackupRecord]:
        return [
            {"vmid": guest_id, **parts_of(self.backups.records.of(guest_id))}
            for guest_id in self.guest_files.ids()
            if may_see_backups(self.rights, request.user, guest_id)
        ]

    @handles(requests.BackupSettings, _may_read)
    async def config(self, request: requests.BackupSettings) -> str:
        storage, name = self.backups.archives.locate(request.volume)
        text = str((await self.backups.archives.look(storage, "settings", name=name, disks=[]))["config"])
        return text if request.user == ROOT else GUEST_SECRETS.masked(text.encode()).decode()

    @handles(requests.PlanPruning, may_view)
    async def plan_pruning(self, request: requests.PlanPruning) -> list[requests.PruneMark]:
        keep, storage, rows = self._retention(request), self.storages.here(request.storage).name, []
        backups = await self.backups.archives.look(storage, "list", guest=request.vmid)
        for backup in pruning.marked(self.backups.ages, storage, backups, keep):
            name, kind = backup["name"], backup["kind"]
            if request.type in ("", kind) and may_read(self.rights, request.user, storage, place_of(name)):
                row = requests.PruneMark(
                    volid=f"{storage}:{name}", ctime=backup["made_s"], type=kind or "unknown", mark=backup["mark"]
                )
                if backup["damaged"]:
                    row["damaged"] = backup["damaged"]
                rows.append(row | {"vmid": backup["guest"]} if backup["guest"] else row)
        return rows

    @handles(requests.Prune, _may_prune)
    async def prune(self, request: requests.Prune) -> TaskStarted:
        keep, storage = self._retention(request), self.storages.here(request.storage).name
        await self.storages.check_changeable(storage)

        async def work(task: Task) -> None:
            with self.backups.archives.open(storage) as archive:
                backups = await archive.do("verified", guest=request.vmid)
                selected = [each for each in backups if request.type in ("", each["kind"])]
                await pruning.prune(task, archive, self.backups.records, self.backups.ages, selected, keep)

        subject = f"{request.vmid}@{storage}" if request.vmid else storage
        return {"upid": self.tasks.start("prunebackups", subject, request.user, work)}

    @handles(requests.RestoreBackup, _may_restore)
    async def restore(self, request: requests.RestoreBackup) -> requests.RestoreStarted:
        if request.type not in ("qemu", "lxc"):
            raise wrong_field("type", Message("must be qemu or lxc"))
        enable_ha = self._enable_ha if request.ha else None
        upid, guest_id = await self.backups.restores.guest(request, enable_ha=enable_ha)
        return {"upid": upid, "vmid": guest_id}

    @handles(requests.RestoreDisk, _may_restore_disk)
    async def restore_disk(self, request: requests.RestoreDisk) -> TaskStarted:
        return {"upid": await self.backups.restores.disk(request)}

    @handles(requests.BackupFiles, _may_read)
    async def list_files(self, request: requests.BackupFiles) -> list[requests.FileEntry]:
        return await self.backups.file_restore.files(request.volume, request.path, request.selection)

    @handles(requests.BackupFileChunk, _may_read)
    async def read_file(self, request: requests.BackupFileChunk) -> requests.FileChunk:
        return await self.backups.file_restore.chunk(request)

    @handles(requests.RunRestoreTest, require.on_guest("VM.Backup"))
    async def test_restore(self, request: requests.RunRestoreTest) -> TaskStarted:
        return {"upid": self.backups.start_restore_test(request)}

    @handles(requests.RestoreTestScreenshot, require.on_guest("VM.Backup", "VM.Console"))
    async def screenshot(self, request: requests.RestoreTestScreenshot) -> requests.Screenshot:
        return self.backups.restore_tests.picture(request.vmid)

    async def _enable_ha(self, sid: str, values: Mapping[str, str], user: str) -> None:
        try:
            await self.ha.change_resource(sid, values, user)  # of the guest that was overwritten
        except NotFound:
            await self.ha.add_resource(sid, values, user)

    def _check_options(self, request: requests.BackUp) -> None:
        """Pruning and stopping affect other users' backups."""
        if self.rights.may(request.user, "/", "Sys.Modify"):
            return
        values = self.backups.in_force(request.values)
        if request.values.keys() & RETENTION:
            self.rights.demand(request.user, f"/storage/{values.get('storage', '')}".rstrip("/"), "Datastore.Allocate")
        if "stop" in request.values and values["stop"] == "1":
            self.rights.demand(request.user, f"/nodes/{self.guest_files.node}", "Sys.Modify")

    def _retention(self, request: requests.PlanPruning | requests.Prune) -> str:
        keep = request.keep or self.storages.here(request.storage).properties.get("prune-backups", "")
        retention.read_retention(keep)  # validates
        return keep
