"""Requests about backups of guests."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from cluster.backup import record, retention
from cluster.control import backup_requests as ask
from cluster.control.conversation import Handler
from cluster.control.request import Request
from cluster.errors import NotFound, wrong_field
from cluster.message import Message
from cluster.node.access.volumes import may_read
from cluster.node.backup import pruning
from cluster.node.guests.holders import Task
from cluster.storage.names import place_of

if TYPE_CHECKING:
    from cluster.node.parts import Parts

OF_THE_HOST = ("script", "tmpdir", "dumpdir", "mailto")


def handlers(node: Parts) -> dict[type[Request], Handler]:
    backups, rights = node.backups, node.access.rights

    async def back_up(request: ask.BackUp) -> Any:
        pools, named = node.access.directory.users().pools, request.values.get("pool")
        if named is not None and named not in pools:
            raise NotFound(f"pool '{named}' does not exist")
        pool = frozenset(map(int, pools[named].guests)) if named else frozenset[int]()
        return {"upid": backups.start(request.values, request.user, pool)}

    async def defaults(request: ask.BackupDefaults) -> Any:
        values = backups.in_force({"storage": request.storage} if request.storage else {})
        wanted = ("Datastore.Audit", "Datastore.AllocateSpace")
        rights.demand(request.user, f"/storage/{values.get('storage', '')}".rstrip("/"), *wanted, one_is_enough=True)
        sees_all = rights.may(request.user, f"/nodes/{node.options.name}", "Sys.Audit")
        return {key: value for key, value in values.items() if sees_all or key not in OF_THE_HOST}

    async def records(request: ask.BackupRecords) -> Any:
        return [
            {"vmid": guest_id, **record.told(backups.records.of(guest_id))}
            for guest_id in node.guests.files.ids()
            if {"VM.Audit", "VM.Backup"} & rights.held(request.user, f"/vms/{guest_id}").keys()
        ]

    async def settings(request: ask.BackupSettings) -> Any:
        storage, name = backups.archives.locate(request.volume)
        return (await backups.archives.look(storage, "settings", name=name))["config"]

    def keep_of(request: ask.PlanPruning | ask.Prune) -> str:
        keep = request.keep or node.storages.here(request.storage).properties.get("prune-backups", "")
        retention.read_retention(keep)
        return keep

    async def plan(request: ask.PlanPruning) -> Any:
        keep, storage = keep_of(request), request.storage
        found = await backups.archives.look(node.storages.here(storage).name, "list", guest=request.vmid)
        return [
            {"volid": f"{storage}:{each['name']}", "ctime": each["made_s"], "type": each["kind"] or "unknown"}
            | {"mark": each["mark"]} | ({"vmid": each["guest"]} if each["guest"] else {})
            for each in pruning.marked(found, keep)
            if request.type in ("", each["kind"]) and may_read(rights, request.user, storage, place_of(each["name"]))
        ]  # fmt: skip

    async def prune(request: ask.Prune) -> Any:
        keep, storage = keep_of(request), node.storages.here(request.storage).name

        async def work(task: Task) -> None:
            with backups.archives.open(storage) as archive:
                found = [
                    one for one in await archive.do("list", guest=request.vmid) if request.type in ("", one["kind"])
                ]
                await pruning.prune(task, archive, backups.records, found, keep)

        about = f"{request.vmid}@{storage}" if request.vmid else storage
        return {"upid": node.tasks.start("prunebackups", about, request.user, work)}

    async def restore(request: ask.RestoreBackup) -> Any:
        if request.type not in ("qemu", "lxc"):
            raise wrong_field("type", Message("must be qemu or lxc"))
        upid, guest_id = await backups.restoring.guest(request)
        return {"upid": upid, "vmid": guest_id}

    async def restore_disk(request: ask.RestoreDisk) -> Any:
        return {"upid": await backups.restoring.disk(request)}

    async def files(request: ask.BackupFiles) -> Any:
        return await backups.browsing.files(request.volume, request.path)

    async def piece(request: ask.BackupFilePiece) -> Any:
        return await backups.browsing.piece(request.volume, request.path, request.offset)

    async def drill(request: ask.DrillBackup) -> Any:
        return {"upid": backups.drill(request)}

    async def picture(request: ask.DrillPicture) -> Any:
        return backups.drills.picture(request.vmid)

    return {
        ask.BackUp: back_up, ask.BackupDefaults: defaults, ask.BackupRecords: records, ask.BackupSettings: settings,
        ask.PlanPruning: plan, ask.Prune: prune, ask.RestoreBackup: restore, ask.RestoreDisk: restore_disk,
        ask.BackupFiles: files, ask.BackupFilePiece: piece, ask.DrillBackup: drill, ask.DrillPicture: picture,
    }  # fmt: skip
