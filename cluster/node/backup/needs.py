"""Who may ask what about backups of guests. What depends on a backup's content is `rights.py`."""

from __future__ import annotations

from typing import Any

from cluster.backup.options import OF_THE_NODE, ROOT_ONLY
from cluster.control import backup_requests as ask
from cluster.control.request import Request
from cluster.node.access.demands import Need, known, on_guest
from cluster.node.access.rights import Rights
from cluster.node.access.volumes import demand_read


def _run(rights: Rights, request: ask.BackUp) -> None:
    """Guests and storage are looked at once it is known which they are."""
    known(rights, request)
    if request.values.keys() & set(ROOT_ONLY):
        rights.demand_root(request.user)
    if request.values.keys() & set(OF_THE_NODE):
        rights.demand(request.user, "/", "Sys.Modify")


def _read(rights: Rights, request: Any) -> None:
    known(rights, request)
    if request.volume.startswith("/"):
        rights.demand_root(request.user)
    else:
        demand_read(rights, request.user, request.volume)


def _plan(rights: Rights, request: ask.PlanPruning) -> None:
    wanted = ("Datastore.Audit", "Datastore.AllocateSpace")
    rights.demand(request.user, f"/storage/{request.storage}", *wanted, one_is_enough=True)


def _prune(rights: Rights, request: ask.Prune) -> None:
    if request.vmid is None:
        rights.demand(request.user, f"/storage/{request.storage}", "Datastore.Allocate")
    else:
        rights.demand(request.user, f"/storage/{request.storage}", "Datastore.AllocateSpace")
        rights.demand(request.user, f"/vms/{request.vmid}", "VM.Backup")


def _disk(rights: Rights, request: ask.RestoreDisk) -> None:
    rights.demand(request.user, f"/vms/{request.vmid}", "VM.Backup", "VM.Config.Disk")
    _read(rights, request)


NEEDS: dict[type[Request], Need] = {
    ask.BackUp: _run, ask.BackupDefaults: known, ask.BackupRecords: known, ask.BackupSettings: _read,
    ask.PlanPruning: _plan, ask.Prune: _prune, ask.RestoreBackup: _read, ask.RestoreDisk: _disk,
    ask.BackupFiles: _read, ask.BackupFilePiece: _read, ask.DrillBackup: on_guest("VM.Backup"),
    ask.DrillPicture: on_guest("VM.Backup", "VM.Console"),
}  # fmt: skip
