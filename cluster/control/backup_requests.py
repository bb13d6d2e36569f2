"""Requests about guest backups. A `volume` is a backup's volume ID; root may also give a path."""

from __future__ import annotations

from typing import Literal, NotRequired, TypedDict

import msgspec

from cluster.control.request import Request
from cluster.control.responses import TaskStarted
from cluster.control.storage_requests import OptionalTask
from cluster.message import Message


class BackUp(Request[OptionalTask], tag="backup.run"):
    """`values` are the options in `cluster/backup/options.py`. No task starts if no guest is on this node."""

    values: dict[str, str]
    user: str = "root@pam"


class BackupDefaults(Request[dict[str, str]], tag="backup.defaults"):
    storage: str = ""
    user: str = "root@pam"


class GoodBackup(TypedDict):
    time: int
    volid: str
    node: str
    seconds: int
    size: int
    written: int
    upid: str


class FailedBackup(TypedDict):
    time: int
    node: str
    reason: str
    upid: str


class DrillResult(TypedDict):
    time: int
    volid: str
    node: str
    outcome: str
    seconds: int
    reason: str
    upid: str


class RecordParts(TypedDict, total=False):
    """The parts of a `cluster.backup.record.Record` that are set."""

    good: GoodBackup
    failure: FailedBackup
    drill: DrillResult
    proof: DrillResult


class BackupRecord(RecordParts):
    """The backup record of a guest. `drill` is the latest restore test; `proof` is the latest one that did not fail."""

    vmid: int


class BackupRecords(Request[list[BackupRecord]], tag="backup.records"):
    """Of all guests in the cluster that `user` may see."""

    user: str = "root@pam"


class BackupSettings(Request[str], tag="backup.settings"):
    """The guest config stored in a backup. Its secrets are masked for everyone but root@pam."""

    volume: str
    user: str = "root@pam"


class PruneMark(TypedDict):
    volid: str
    ctime: int
    type: str
    mark: Literal["keep", "remove", "protected", "renamed"]
    vmid: NotRequired[int]
    damaged: NotRequired[str]


class PlanPruning(Request[list[PruneMark]], tag="backup.plan-pruning"):
    """Without `keep`, the storage's retention applies."""

    storage: str
    keep: str = ""
    type: str = ""
    vmid: int | None = None
    user: str = "root@pam"


class Prune(Request[TaskStarted], tag="backup.prune"):
    storage: str
    keep: str = ""
    type: str = ""
    vmid: int | None = None
    user: str = "root@pam"


class RestoreStarted(TaskStarted):
    vmid: int


class RestoreBackup(Request[RestoreStarted], tag="backup.restore"):
    """`type` is qemu or lxc, and `values` override settings. `force` overwrites an existing guest; `live` starts a VM
    while its disks are still being restored. `ha` enables HA for the guest."""

    volume: str
    type: str
    vmid: int | None = None
    values: dict[str, str] = {}
    storage: str = ""
    force: bool = False
    unique: bool = False
    start: bool = False
    live: bool = False
    limit_kib_s: int | None = None
    ignore_errors: bool = False
    user: str = "root@pam"
    pool: str = ""
    ha: bool = False


class RestoreDisk(Request[TaskStarted], tag="backup.restore-disk"):
    """Adds the disk to the VM as an unused disk. With `replace` it is attached, and the current disk becomes unused."""

    vmid: int
    volume: str
    disk: str
    storage: str = ""
    replace: bool = False
    user: str = "root@pam"


FILE_WARNINGS = {
    "unclean": Message(
        "This file system was not shut down cleanly, and its journal cannot be replayed. Recently changed files may be"
        " missing, outdated or damaged."
    ),
    "incomplete": Message("Part of this volume is on a disk that is missing from the backup, or has a clone in it."),
    "encrypted": Message("This volume is encrypted. Restore the disk and unlock it in a VM."),
    "unsupported": Message("This volume has no supported file system. Restore the disk instead."),
    "damaged": Message("This file system is damaged, or this node's kernel cannot read it. Restore the disk instead."),
    "unreadable": Message("This file is damaged or stored in an unsupported way. Restore the disk instead."),
    "needs-lvm2": Message("File restore needs the package {package} on this node.", package="lvm2"),
    "needs-ntfs-3g": Message("File restore needs the package {package} on this node.", package="ntfs-3g"),
}


class FileEntry(TypedDict):
    name: str
    type: str  # d, f, l, or v for a disk or file system
    size: NotRequired[int]
    allocated: NotRequired[int]  # only for a sparse file
    mtime: NotRequired[int]
    warning: NotRequired[str]  # a key of FILE_WARNINGS


class FileSelection(msgspec.Struct, frozen=True):
    """The arguments of `cluster.backup.listing.select`."""

    search: str = ""
    after: str = ""
    before: str = ""
    limit: int = 0


class BackupFiles(Request[list[FileEntry]], tag="backup.files"):
    """Lists a directory. Raises Busy while the backup is still being read."""

    volume: str
    path: str = "/"
    user: str = "root@pam"
    selection: FileSelection = FileSelection()


class FileChunk(TypedDict):
    name: str
    size: int  # of the whole file
    data: bytes
    version: NotRequired[str]  # changes when the backup is replaced, or a tar is laid out anew
    growing: NotRequired[bool]  # `size` is not final yet


class BackupFileChunk(Request[FileChunk], tag="backup.file-piece"):
    """Reads from a file, or from a directory as a tar. Raises Busy while the backup is still being read."""

    volume: str
    path: str
    offset: int = 0
    user: str = "root@pam"
    archive: bool = False  # a single file also comes as a tar
    stream: bool = False  # do not wait for the final size


class RunRestoreTest(Request[TaskStarted], tag="backup.drill"):
    """Runs a restore test, by default of the guest's last good backup. `storage` holds the temporary disks."""

    vmid: int
    volume: str = ""
    storage: str = ""
    timeout_s: int = 600
    still_s: int = 20
    user: str = "root@pam"


class Screenshot(TypedDict):
    picture: bytes  # a VM's screen as PNG
    text: str  # a container's console


class RestoreTestScreenshot(Request[Screenshot], tag="backup.drill-picture"):
    vmid: int
    user: str = "root@pam"


class GuestWithoutDisks(TypedDict):
    vmid: int
    type: str
    name: str
    volumes: list[str]
    surviving: list[str]
    error: str  # a storage is unavailable, so the volumes may still exist
    replica: str  # the online node with the newest replica, or empty
    replica_time: int
    partial_replica: str  # a sentence about a replica that lacks disks, or empty
    backup: str  # the newest backup on this node's storages, or empty
    backup_time: int


class ListMissingDisks(Request[list[GuestWithoutDisks]], tag="guests.missing-disks"):
    user: str = "root@pam"


class RecoverFromReplica(Request[TaskStarted], tag="guest.recover-from-replica"):
    vmid: int
    target: str
    user: str = "root@pam"


class RecoverFromBackup(Request[TaskStarted], tag="guest.recover-from-backup"):
    vmid: int
    archive: str
    user: str = "root@pam"
