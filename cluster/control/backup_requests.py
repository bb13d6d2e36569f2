"""Requests about backups of guests, of the node asked. A `volume` is a backup's id; for root also its path."""

from __future__ import annotations

from cluster.control.request import Request


class BackUp(Request, tag="backup.run"):
    """→ {upid}; null where none of the guests is on this node. `values` are of `cluster/backup/options.py`."""

    values: dict[str, str]
    user: str = "root@pam"


class BackupDefaults(Request, tag="backup.defaults"):
    """→ the values that a run has where it says nothing."""

    storage: str = ""
    user: str = "root@pam"


class BackupRecords(Request, tag="backup.records"):
    """→ [{vmid, good?, failure?, drill?, proof?}] as `cluster/backup/record.py` has them, of every guest of the cluster
    that `user` may see."""

    user: str = "root@pam"


class BackupSettings(Request, tag="backup.settings"):
    """→ the text of the guest's config in a backup."""

    volume: str
    user: str = "root@pam"


class PlanPruning(Request, tag="backup.plan-pruning"):
    """→ [{volid, ctime, type, vmid?, mark}]. Without `keep` by the storage's own setting."""

    storage: str
    keep: str = ""
    type: str = ""
    vmid: int | None = None
    user: str = "root@pam"


class Prune(Request, tag="backup.prune"):
    """→ {upid}."""

    storage: str
    keep: str = ""
    type: str = ""
    vmid: int | None = None
    user: str = "root@pam"


class RestoreBackup(Request, tag="backup.restore"):
    """→ {upid, vmid}. `type` is qemu or lxc; `values` are settings in which the guest is to differ. With `force` it
    takes the place of the guest with this id; with `live` a machine starts at once."""

    volume: str
    type: str
    vmid: int | None = None
    values: dict[str, str] = {}
    storage: str = ""
    force: bool = False
    unique: bool = False
    start: bool = False
    live: bool = False
    limit_kib_s: int = 0
    ignore_errors: bool = False
    user: str = "root@pam"


class RestoreDisk(Request, tag="backup.restore-disk"):
    """→ {upid}. It becomes an unused disk of the machine; with `replace` the disk of that key does."""

    vmid: int
    volume: str
    disk: str
    storage: str = ""
    replace: bool = False
    user: str = "root@pam"


class BackupFiles(Request, tag="backup.files"):
    """→ [{name, type: d|f|l|v, size?, mtime?}] in a folder. Raises Busy while the backup is still being read."""

    volume: str
    path: str = "/"
    user: str = "root@pam"


class BackupFilePiece(Request, tag="backup.file-piece"):
    """→ {name, size, data} with bytes from `offset` on, of a file, or of a folder as a tar. Raises Busy likewise."""

    volume: str
    path: str
    offset: int = 0
    user: str = "root@pam"


class DrillBackup(Request, tag="backup.drill"):
    """→ {upid}. Without `volume` of the guest's last good backup; its disks lie on `storage` meanwhile."""

    vmid: int
    volume: str = ""
    storage: str = ""
    timeout_s: int = 600
    still_s: int = 20
    user: str = "root@pam"


class DrillPicture(Request, tag="backup.drill-picture"):
    """→ {picture: a PNG's bytes, text: of a container's console}, one of them empty. Raises NotFound."""

    vmid: int
    user: str = "root@pam"
