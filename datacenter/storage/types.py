"""The storage types in the UI: their names, the fields that locate a storage, and what each type supports."""

from __future__ import annotations

from dataclasses import dataclass

from django.utils.translation import gettext_noop as _

from cluster.storage.kinds import DISKS, KINDS
from datacenter.sheets.fields import ADVANCED, INLINE, Field, Values

REPOSITORY = "restic-repository"
RESTIC = "restic"  # in the API, a directory storage with a repository


@dataclass(frozen=True, slots=True)
class StorageType:
    """`fixed` fields cannot be edited later. A scan suggests values for the field `scanned`."""

    label: str
    title: str
    fixed: tuple[Field, ...]
    editable: tuple[Field, ...] = ()
    connection: tuple[Field, ...] = ()  # editable, and needed before a scan
    scanned: str = ""
    content: str = "images,rootdir"
    intro: str = ""


_SERVER = Field("server", _("Server"), hint=_("Host name or IP address."), layout=INLINE)
_OPTIONS = Field("options", _("Mount options"), optional=True, layout=ADVANCED)
_SUBDIRECTORY = Field("subdir", _("Subdirectory"), placeholder="/", optional=True, layout=ADVANCED)
_CEPH = (
    Field("monhost", _("Monitors"), hint=_("Addresses, separated by spaces or commas."), layout=INLINE),
    Field("username", _("User"), placeholder="admin", layout=INLINE),
    Field("keyring", _("Key"), "password", _("The output of ceph auth get-key client.USER, or a whole keyring.")),
)
_MOUNTED = _("Each node mounts the share at /mnt/pve/NAME.")

TYPES = {
    "dir": StorageType(
        _("Directory"),
        _("Add directory storage"),
        (Field("path", _("Directory"), hint=_("An absolute path, the same on every node.")),),
        (
            Field("shared", _("Shared"), "check", _("All nodes mount the same file system at this path.")),
            Field(
                "is_mountpoint",
                _("Require mount point"),
                "check",
                _("Keeps the storage offline while nothing is mounted, so that it cannot fill the root disk."),
            ),
        ),
    ),
    "nfs": StorageType(
        "NFS",
        _("Add NFS storage"),
        (_SERVER, Field("export", _("Export"), hint=_("Example: /srv/nfs"), layout=INLINE)),
        (Field("options", _("Mount options"), hint=_("Example: vers=4.2"), optional=True, layout=ADVANCED),),
        scanned="export",
        intro=_MOUNTED,
    ),
    "cifs": StorageType(
        "SMB/CIFS",
        _("Add SMB/CIFS storage"),
        (_SERVER, Field("share", _("Share"), layout=INLINE), _SUBDIRECTORY),
        (_OPTIONS,),
        (
            Field("username", _("User"), placeholder=_("Guest access"), layout=INLINE),
            Field("password", _("Password"), "password", autocomplete="new-password", layout=INLINE),
            Field("domain", _("Domain"), layout=INLINE),
        ),
        scanned="share",
        content="iso,vztmpl,backup",
        intro=_MOUNTED,
    ),
    "cephfs": StorageType(
        "CephFS",
        _("Add CephFS storage"),
        (Field("fs-name", _("File system"), placeholder=_("Default")), _SUBDIRECTORY),
        (Field("fuse", _("Mount with FUSE"), "check", layout=ADVANCED), _OPTIONS),
        _CEPH,
        scanned="fs-name",
        content="iso,vztmpl,backup",
        intro=_MOUNTED,
    ),
    "rbd": StorageType(
        "Ceph RBD",
        _("Add Ceph RBD storage"),
        (Field("pool", _("Pool"), placeholder="rbd"), Field("namespace", _("Namespace"), layout=ADVANCED)),
        (
            Field(
                "data-pool", _("Data pool"), hint=_("An erasure-coded pool for the data of new disks."), layout=ADVANCED
            ),
            Field("krbd", _("Use the kernel client for VMs"), "check", layout=ADVANCED),
        ),
        _CEPH,
        scanned="pool",
    ),
    "zfspool": StorageType(
        "ZFS",
        _("Add ZFS storage"),
        (Field("pool", _("Pool or dataset")),),
        (
            Field("sparse", _("Thin provisioning"), "check", value=True),
            Field("blocksize", _("Block size"), placeholder=_("Default"), layout=ADVANCED),
        ),
        scanned="pool",
        intro=_("To create a pool on empty disks, open a node's Disks page."),
    ),
    "lvmthin": StorageType(
        "LVM-thin",
        _("Add LVM-thin storage"),
        (Field("thinpool", _("Thin pool"), hint=_("Volume group and pool, like pve/data.")),),
        scanned="thinpool",
        intro=_("To create a pool on empty disks, open a node's Disks page."),
    ),
    RESTIC: StorageType(
        "restic",
        _("Add restic storage"),
        (
            Field(
                REPOSITORY, _("Repository"), hint=_("A path, sftp:user@host:/path or s3:host/bucket."), required=True
            ),
            Field(
                "password",
                _("Repository password"),
                "password",
                _("Keep a copy outside the cluster. Without it, no backup can be restored."),
                required=True,
                autocomplete="new-password",
            ),
            Field("again", _("Confirm password"), "password", autocomplete="new-password"),
            Field("path", _("Staging directory"), hint=_("Needs space for the largest guest."), required=True),
        ),
        (Field("shared", _("Shared"), "check", _("All nodes reach the same repository and staging directory.")),),
        (
            Field("username", _("S3 access key ID"), layout=INLINE),
            Field("secret-key", _("S3 secret key"), "password", autocomplete="new-password", layout=INLINE),
        ),
        content="backup",
        intro=_("Deduplicated and encrypted backups. Install restic on every node. SFTP uses root's SSH keys."),
    ),
}
LABELS = {name: each.label for name, each in TYPES.items()}


def type_of(storage: Values) -> str:
    return RESTIC if REPOSITORY in storage else str(storage["type"])


def api_type(kind: str) -> str:
    return "dir" if kind == RESTIC else kind


def location(storage: Values) -> str:
    """Where a storage's data is, in the usual notation of its type."""
    if storage["type"] == "nfs":
        return f"{storage.get('server')}:{storage.get('export')}"
    if storage["type"] == "cifs":
        return f"//{storage.get('server')}/{storage.get('share')}{storage.get('subdir', '')}"
    if storage["type"] == "lvmthin":
        return f"{storage.get('vgname')}/{storage.get('thinpool')}"
    return str(storage.get(REPOSITORY) or storage.get("pool") or storage.get("path", ""))


def features(kind: str) -> list[tuple[str, bool]]:
    """Labels, each with whether the type supports it."""
    if kind == RESTIC:
        return [(_("Backups"), True)]
    can = KINDS[kind]
    holds_disks = set(DISKS) <= set(can.content)
    snapshots = _("Snapshots") if can.is_pool or not holds_disks else _("Snapshots (qcow2)")
    return [
        (_("Shared"), can.is_shared),
        (_("Guest disks"), holds_disks),
        (snapshots, holds_disks),
        (_("Linked clones"), holds_disks),
        (_("Replication"), can.replicates),
        (_("Backups and ISO images"), not can.is_pool),
    ]
