"""Requests about VMs and containers. A request that changes a guest must be sent to the guest's node.

Such a request may raise NotFound, Conflict (locked, protected), InvalidInput, Unavailable (no hypervisor) or NoQuorum.
"""

from __future__ import annotations

from typing import Literal, NotRequired, Required, TypedDict

from cluster.control.request import Request
from cluster.control.responses import TaskStarted
from cluster.secret import Secret


class GuestStatus(TypedDict, total=False):
    """If the guest's node is offline, `status` is "unknown" and the fields from `qmpstatus` on are absent."""

    vmid: Required[int]
    type: Required[str]
    node: Required[str]
    name: Required[str]
    template: Required[int]
    status: Required[str]
    lock: str
    tags: str
    pool: str
    hastate: str
    adopted: int
    qmpstatus: str
    cpus: int
    cpu: float
    maxmem: int
    balloon_min: int
    shares: int
    serial: int
    maxswap: int
    swap: int
    pid: int
    maxdisk: int
    disk: int
    mem: int
    memhost: int
    uptime: int
    diskread: int
    diskwrite: int
    netin: int
    netout: int


VmDetailsRow = TypedDict(
    "VmDetailsRow",
    {
        "vmid": Required[int],
        "running-qemu": str,
        "running-machine": str,
        "balloon": int,
        "ballooninfo": dict[str, int],
        "freemem": int,
        "blockstat": dict[str, dict[str, object]],  # QEMU's counters, by config key
        "nics": dict[str, dict[str, int]],
        "pressurecpusome": float,
        "pressurecpufull": float,
        "pressureiosome": float,
        "pressureiofull": float,
        "pressurememorysome": float,
        "pressurememoryfull": float,
    },
    total=False,
)


class ConfiguredGuest(TypedDict):
    vmid: int
    type: str
    name: str
    template: bool
    lock: str
    tags: list[str]
    cpus: int
    maxmem: int
    maxdisk: int
    addresses: tuple[str, ...]


class InventoryRow(ConfiguredGuest):
    node: str
    pool: str
    adopted: bool
    ha: str
    backup_s: int
    backup_status: str


class StoredConfig(TypedDict):
    type: str
    node: str
    values: dict[str, str]
    pending: dict[str, str]
    digest: str
    notes: list[str]  # warnings about the file
    lxc: NotRequired[list[tuple[str, str]]]
    lxc_name: NotRequired[str]


class Snapshot(TypedDict, total=False):
    """A snapshot. The last entry, `current`, represents the current state of the guest and its parent snapshot."""

    name: Required[str]
    description: Required[str]
    snaptime: int
    vmstate: int
    parent: str
    snapstate: str
    digest: str  # only in `current`, like `running`
    running: int


class GuestId(TypedDict):
    vmid: int


class GuestCreated(TaskStarted, GuestId):
    pass


class ConfigChanged(TypedDict, total=False):
    upid: str  # the only field with `background`
    pending: list[str]  # the keys that take effect at the next start
    warnings: list[str]


class DeletedGuest(GuestId):
    """A guest in the trash. `deleted` and `until` are timestamps; `used` is the storage space used by its disks, in
    bytes."""

    name: str
    deleted: int
    until: int
    used: int  # bytes on storages


class RemovedLock(TypedDict):
    lock: str


class FeatureSupport(TypedDict):
    has: bool
    nodes: list[str]


class UnmanagedGuest(TypedDict):
    uuid: str
    type: str
    name: str
    status: str
    obstacles: list[str]  # why it cannot be adopted


class Guests(Request[list[GuestStatus]], tag="guests", omit_defaults=True):
    """The guests that `user` may audit, in ID order. `vmid`, `node` and `type` narrow the list."""

    user: str = "root@pam"
    vmid: int = 0
    node: str = ""
    type: str = ""


class VmStatusDetails(Request[list[VmDetailsRow]], tag="guest.details"):
    """More status fields of this node's running VMs that `user` may audit, or only of `vmid`."""

    vmid: int = 0
    user: str = "root@pam"


class StartableGuests(Request[list[GuestStatus]], tag="guest.startable"):
    """This node's stopped guests that can start without quorum, and that `user` may audit."""

    user: str


class GuestInventory(Request[list[InventoryRow]], tag="guest.inventory"):
    """The guests that `user` may audit, without status and usage. `vmid` and `node` narrow the list."""

    vmid: int = 0
    user: str = "root@pam"
    node: str = ""


class GuestConfig(Request[StoredConfig], tag="guest.config", omit_defaults=True):
    """The current config, or that of `snapshot`. Passwords are masked."""

    vmid: int
    snapshot: str = ""
    user: str = "root@pam"
    type: str = ""  # if given, a guest of the other type is not found


class GuestSnapshots(Request[list[Snapshot]], tag="guest.snapshots"):
    """Oldest first. The last entry, `current`, is the current state."""

    vmid: int
    user: str = "root@pam"


class GuestUsage(Request[list[dict[str, float]]], tag="guest.usage"):
    """A row for each step of `frame` (as in NodeHistory). A value that was not measured is absent."""

    vmid: int
    frame: str
    maximum: bool = False
    user: str = "root@pam"


class NextGuestId(Request[GuestId], tag="guest.next-id"):
    """The lowest free ID that was not returned in the last minutes. With `vmid`, checks that this ID is free."""

    vmid: int | None = None
    user: str = "root@pam"


class CreateGuest(Request[GuestCreated], tag="guest.create"):
    """The ID is reserved when this returns. Without `vmid`, the next free one is used.

    `values` are in the API's format: `scsi0: STORE:32`, `STORE:0,import-from=VOLUME`, `STORE:cloudinit`."""

    values: dict[str, str]
    vmid: int | None = None
    start: bool = False
    user: str = "root@pam"
    limit_kib_s: int | None = None
    pool: str = ""


class ChangeGuest(Request[ConfigChanged], tag="guest.change", omit_defaults=True):
    """Set, delete and revert keys. Raises Changed if `digest` is stale."""

    vmid: int
    set: dict[str, str] = {}
    delete: list[str] = []
    revert: list[str] = []
    digest: str = ""
    force: bool = False
    background: bool = False
    user: str = "root@pam"
    skip_lock: bool = False
    type: str = ""  # as in `GuestConfig`


class DestroyGuest(Request[TaskStarted], tag="guest.destroy"):
    """Move the guest to the trash, or delete it permanently with `for_good`. `force` stops a container."""

    vmid: int
    for_good: bool = False
    force: bool = False
    user: str = "root@pam"
    purge: bool = False  # also remove it from backup jobs
    skip_lock: bool = False
    unreferenced: bool = False  # include the disks with its ID that nothing refers to


class DeletedGuests(Request[list[DeletedGuest]], tag="guest.deleted"):
    """This node's trash, limited to the IDs that `user` may allocate."""

    user: str = "root@pam"


class RestoreGuest(Request[None], tag="guest.restore"):
    """Restore a guest from the trash. Raises Conflict if its ID is in use."""

    vmid: int
    user: str = "root@pam"


class PurgeGuest(Request[TaskStarted], tag="guest.purge"):
    """Permanently delete a guest from the trash."""

    vmid: int
    user: str = "root@pam"


class CloneGuest(Request[GuestCreated], tag="guest.clone"):
    """Without `full`, a template gets a linked clone and any other guest a full one. `target` needs shared storage."""

    vmid: int
    newid: int | None = None
    name: str = ""
    description: str = ""
    full: bool | None = None
    storage: str = ""
    format: str = ""
    snapshot: str = ""
    target: str = ""
    user: str = "root@pam"
    limit_kib_s: int | None = None
    pool: str = ""


class MakeTemplate(Request[TaskStarted | None], tag="guest.template"):
    """A container is converted immediately, without a task."""

    vmid: int
    user: str = "root@pam"
    disk: str = ""  # convert only this disk of a VM to a base image


class UnlockGuest(Request[RemovedLock], tag="guest.unlock"):
    """Raises Conflict while a task holds the lock, and NotFound if there is none."""

    vmid: int
    user: str = "root@pam"
    digest: str = ""


class ResizeDisk(Request[TaskStarted], tag="guest.resize"):
    """`size` is the new size, or an increment with `+`. Shrinking is refused."""

    vmid: int
    disk: str
    size: str
    digest: str = ""
    user: str = "root@pam"
    skip_lock: bool = False


class MoveDisk(Request[TaskStarted], tag="guest.move-disk"):
    """Move a disk to another storage or format, or reassign it to the guest `other` as `other_disk`.

    The source volume is kept as an unused disk unless `delete` is set."""

    vmid: int
    disk: str
    storage: str = ""
    format: str = ""
    delete: bool = False
    other: int | None = None
    other_disk: str = ""
    digest: str = ""
    user: str = "root@pam"
    limit_kib_s: int | None = None
    other_digest: str = ""


class ImportDisk(Request[TaskStarted], tag="guest.import-disk"):
    """Copy the image file at `path` on this host to a new unused disk."""

    vmid: int
    path: str
    storage: str
    format: str = ""
    user: str = "root@pam"


class GuestFeature(Request[FeatureSupport], tag="guest.feature"):
    vmid: int
    feature: Literal["snapshot", "clone", "copy"]
    snapshot: str = ""
    user: str = "root@pam"


class TakeSnapshot(Request[TaskStarted], tag="guest.snapshot"):
    vmid: int
    name: str
    description: str = ""
    memory: bool = False
    user: str = "root@pam"


class DescribeSnapshot(Request[None], tag="guest.describe-snapshot"):
    vmid: int
    name: str
    description: str
    user: str = "root@pam"


class DeleteSnapshot(Request[TaskStarted], tag="guest.delete-snapshot"):
    """`force` skips disks from which the snapshot cannot be deleted."""

    vmid: int
    name: str
    force: bool = False
    user: str = "root@pam"


class RollBack(Request[TaskStarted], tag="guest.rollback"):
    """`start` also starts the guest if the snapshot has no RAM."""

    vmid: int
    name: str
    start: bool = False
    user: str = "root@pam"


class CloudInitChanges(Request[list[dict[str, str | int]]], tag="guest.cloud-init"):
    """A row for each setting: `key`, the `value` on the drive, and `pending` or `delete` if it has changed since."""

    vmid: int
    user: str = "root@pam"


class CloudInitDocument(Request[str], tag="guest.cloud-init-document"):
    """A document as it will be on the next cloud-init drive."""

    vmid: int
    part: Literal["user", "network", "meta", "vendor"]
    user: str = "root@pam"


class RenewCloudInit(Request[None], tag="guest.renew-cloud-init"):
    """Regenerate the cloud-init drive, including pending changes."""

    vmid: int
    user: str = "root@pam"


class StartGuest(Request[TaskStarted], tag="guest.start"):
    vmid: int
    timeout_s: int | None = None
    user: str = "root@pam"
    skip_lock: bool = False
    debug: bool | None = None  # overrides a container's setting
    machine: str = ""
    force_cpu: str = ""


class EndGuest(Request[TaskStarted], tag="guest.end"):
    """With `force`, a shutdown stops the guest after `timeout_s`. A reboot applies pending changes."""

    vmid: int
    how: Literal["shutdown", "stop", "reboot", "reset"]
    timeout_s: int | None = None
    force: bool = False
    user: str = "root@pam"
    skip_lock: bool = False
    overrule_shutdown: bool = False  # abort the shutdown tasks that the user may stop


class SuspendGuest(Request[TaskStarted], tag="guest.suspend"):
    """Pause the guest, or with `to_disk` hibernate it to `storage` (default: that of its first disk)."""

    vmid: int
    to_disk: bool = False
    storage: str = ""
    user: str = "root@pam"
    skip_lock: bool = False


class ResumeGuest(Request[TaskStarted], tag="guest.resume"):
    vmid: int
    user: str = "root@pam"
    skip_lock: bool = False


class AskAgent(Request[object], tag="guest.agent"):
    """The guest agent's response to a read-only command, which is named without `guest-`."""

    vmid: int
    command: str
    user: str = "root@pam"


class SendKey(Request[None], tag="guest.key"):
    """`key` is a QEMU key name such as `ctrl-alt-delete`. It is secret because it may be part of a password."""

    vmid: int
    key: Secret
    user: str = "root@pam"


class ShowCommand(Request[str], tag="guest.showcmd"):
    """The QEMU command line of the next start, or of a snapshot."""

    vmid: int
    snapshot: str = ""
    user: str = "root@pam"


class RescanDisks(Request[list[str]], tag="guest.rescan"):
    """Update the disk sizes in this node's VM configs, and add unreferenced volumes. Returns the changes."""

    vmid: int | None = None
    dryrun: bool = False
    user: str = "root@pam"


class StartGuests(Request[TaskStarted], tag="guest.start-all"):
    """Start this node's guests, or `vmids`, in startup order. Without `force`, only those with `onboot`."""

    vmids: list[int] = []
    force: bool = False
    user: str = "root@pam"
    workers: int = 1


class EndGuests(Request[TaskStarted], tag="guest.end-all"):
    """Shut down this node's guests, or `vmids`, in reverse order. `force` stops those that time out."""

    vmids: list[int] = []
    timeout_s: int = 180
    force: bool = True
    user: str = "root@pam"
    workers: int = 1


class ForeignGuests(Request[list[UnmanagedGuest]], tag="guest.foreign"):
    user: str = "root@pam"


class AdoptGuest(Request[GuestId], tag="guest.adopt"):
    """Manage a libvirt VM or LXC container as it is. Its hardware is read-only until it is converted."""

    uuid: str
    vmid: int | None = None
    user: str = "root@pam"


class GiveGuestBack(Request[TaskStarted], tag="guest.give-back"):
    """Return an adopted guest to libvirt or LXC. It keeps running."""

    vmid: int
    user: str = "root@pam"


class ConvertGuest(Request[TaskStarted], tag="guest.convert"):
    """Convert a stopped, adopted VM to a regular one. Its disks are copied to `storage`."""

    vmid: int
    storage: str = "local"
    user: str = "root@pam"
