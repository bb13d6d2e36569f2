"""Requests about guests: typed as in `requests.py`, whose rules hold here too.

`vmid` is a guest's id in the cluster. What changes a guest is asked of the node it lies on; the API carries it there.
Refusals begin with the words programs look for: `VM 100 already exists`, `VM is locked (backup)`. A request that
answers {upid} has begun a task; unless it says otherwise it raises NotFound, Conflict (locked, protected), InvalidInput
by key, Unavailable (this node runs no machines) and NoQuorum.
"""

from __future__ import annotations

from typing import Literal

from cluster.control.request import Request
from cluster.secret import Secret

# --- what there is ----------------------------------------------------------------------------------------------------


class Guests(Request, tag="guests"):
    """→ [row]: every guest of the cluster that `user` may see (VM.Audit on /vms/ID), by id, as the API's lists have
    them: {vmid, type: qemu|lxc, node, name, status: running|stopped|unknown, qmpstatus, cpus, cpu, mem, maxmem, disk,
    maxdisk, netin, netout, diskread, diskwrite, uptime, template: 0|1, tags, lock?, pool?, hastate?, problem?}. Of a
    guest whose node tells nothing only vmid, type, node, name and status "unknown" are there."""

    user: str = "root@pam"


class GuestInventory(Request, tag="guest.inventory"):
    """→ [{vmid, type, node, name, template, adopted, lock, tags, pool, cpus, maxmem, maxdisk, addresses, ha, backup_s,
    backup_status}] by ID: the guests that `user` may see, without status and usage. With `vmid` only that guest."""

    vmid: int = 0
    user: str = "root@pam"


class GuestConfig(Request, tag="guest.config"):
    """→ {type, node, values: {key: text}, pending: {key: text}, digest, notes: [sentence]}: the guest's file. With
    `snapshot` what it was then. Passwords are masked. Of a container also {lxc: [[key, text]], lxc_name}. Raises
    NotFound."""

    vmid: int
    snapshot: str = ""
    user: str = "root@pam"


class GuestSnapshots(Request, tag="guest.snapshots"):
    """→ [{name, description, snaptime, vmstate: 0|1, parent?, snapstate?}], oldest first, and at the end {name:
    "current", description, digest, running: 0|1, parent?}. Raises NotFound."""

    vmid: int
    user: str = "root@pam"


class GuestUsage(Request, tag="guest.usage"):
    """What a machine used over time, as its node measured it. `frame` as in NodeHistory. → [{time, cpu, maxcpu, mem,
    maxmem, memhost, netin, netout, diskread, diskwrite}]: shares, bytes, bytes per second; what was not measured is
    absent. Raises NotFound, InvalidInput."""

    vmid: int
    frame: str
    maximum: bool = False
    user: str = "root@pam"


class NextGuestId(Request, tag="guest.next-id"):
    """→ {vmid}: the lowest free id that nobody was told in the last minutes; with `vmid` that one. Raises Conflict."""

    vmid: int | None = None
    user: str = "root@pam"


# --- making and changing ----------------------------------------------------------------------------------------------


class CreateGuest(Request, tag="guest.create"):
    """→ {upid, vmid}. The file with `lock: create` is there when this answers, so no two get one id. `values` are
    config keys as the API takes them: `scsi0: STORE:32`, `STORE:0,import-from=VOLUME`, `STORE:cloudinit`. Without
    `vmid` the next free one is taken."""

    values: dict[str, str]
    vmid: int | None = None
    start: bool = False
    user: str = "root@pam"


class ChangeGuest(Request, tag="guest.change"):
    """→ {upid?: when `background`, pending: [key], warnings: [sentence]}: set, delete and revert keys; what cannot
    change while the machine runs is pending until its next start. Raises Changed when `digest` is stale."""

    vmid: int
    set: dict[str, str] = {}
    delete: list[str] = []
    revert: list[str] = []
    digest: str = ""
    force: bool = False
    background: bool = False
    user: str = "root@pam"


class DestroyGuest(Request, tag="guest.destroy"):
    """→ {upid}. It is kept for seven days with its disks, unless it goes `for_good`. `force` stops a container."""

    vmid: int
    for_good: bool = False
    force: bool = False
    user: str = "root@pam"
    purge: bool = False  # takes it out of backup jobs


class DeletedGuests(Request, tag="guest.deleted"):
    """→ [{vmid, name, deleted, until, used}]: this node's, as far as `user` may make guests of their ids."""

    user: str = "root@pam"


class RestoreGuest(Request, tag="guest.restore"):
    """→ null: the guest is there again, as it was. Raises Conflict when its id is another's now."""

    vmid: int
    user: str = "root@pam"


class PurgeGuest(Request, tag="guest.purge"):
    """→ {upid}: a deleted guest and its disks are gone for good."""

    vmid: int
    user: str = "root@pam"


class CloneGuest(Request, tag="guest.clone"):
    """→ {upid, vmid}. `full` null: a template is linked to, anything else copied, as it is or was at
    `snapshot`. With `target` the clone is that node's, which takes a shared storage."""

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


class MakeTemplate(Request, tag="guest.template"):
    """→ {upid}: the guest becomes a template, which is never started. A container at once, → null."""

    vmid: int
    user: str = "root@pam"


class UnlockGuest(Request, tag="guest.unlock"):
    """→ {lock}: the lock that was taken away. Raises Conflict while a running task holds it, NotFound when
    there is none."""

    vmid: int
    user: str = "root@pam"


# --- its disks and snapshots ------------------------------------------------------------------------------------------


class ResizeDisk(Request, tag="guest.resize"):
    """→ {upid}. `size` is the new one or begins with `+`; shrinking is refused."""

    vmid: int
    disk: str
    size: str
    digest: str = ""
    user: str = "root@pam"


class MoveDisk(Request, tag="guest.move-disk"):
    """→ {upid}: to another storage or in another format, also while the machine runs; or with `other` to that guest, as
    its `other_disk`. The former volume stays as an unused disk unless `delete`."""

    vmid: int
    disk: str
    storage: str = ""
    format: str = ""
    delete: bool = False
    other: int | None = None
    other_disk: str = ""
    digest: str = ""
    user: str = "root@pam"


class ImportDisk(Request, tag="guest.import-disk"):
    """→ {upid}: a copy of the image file at `path` on this host becomes an unused disk."""

    vmid: int
    path: str
    storage: str
    format: str = ""
    user: str = "root@pam"


class GuestFeature(Request, tag="guest.feature"):
    """→ {has}: could this guest, or its `snapshot`, be treated so now?"""

    vmid: int
    feature: Literal["snapshot", "clone", "copy"]
    snapshot: str = ""
    user: str = "root@pam"


class TakeSnapshot(Request, tag="guest.snapshot"):
    """→ {upid}. With `memory` a running machine goes on from there after a rollback."""

    vmid: int
    name: str
    description: str = ""
    memory: bool = False
    user: str = "root@pam"


class DescribeSnapshot(Request, tag="guest.describe-snapshot"):
    """→ null."""

    vmid: int
    name: str
    description: str
    user: str = "root@pam"


class DeleteSnapshot(Request, tag="guest.delete-snapshot"):
    """→ {upid}. `force`: also when a disk's part of it cannot be removed."""

    vmid: int
    name: str
    force: bool = False
    user: str = "root@pam"


class RollBack(Request, tag="guest.rollback"):
    """→ {upid}. `start`: run afterwards also when the snapshot has no memory."""

    vmid: int
    name: str
    start: bool = False
    user: str = "root@pam"


# --- what its system reads at its first start ---------------------------------------------------------------------


class CloudInitChanges(Request, tag="guest.cloud-init"):
    """→ [{key, value?, pending?, delete?: 1}]: the settings as the disc has them, and what differs since. Raises
    NotFound."""

    vmid: int
    user: str = "root@pam"


class CloudInitDocument(Request, tag="guest.cloud-init-document"):
    """→ the text of one of the disc's documents, as the next disc has it. Raises NotFound, InvalidInput."""

    vmid: int
    part: Literal["user", "network", "meta", "vendor"]
    user: str = "root@pam"


class RenewCloudInit(Request, tag="guest.renew-cloud-init"):
    """→ null: the disc is made anew, with what waits for the next start. Raises Conflict when there is none."""

    vmid: int
    user: str = "root@pam"


# --- its life ---------------------------------------------------------------------------------------------------------


class StartGuest(Request, tag="guest.start"):
    """→ {upid}. The task fails with `VM 100 already running`."""

    vmid: int
    timeout_s: int | None = None
    user: str = "root@pam"


class EndGuest(Request, tag="guest.end"):
    """→ {upid}. `how`: shutdown asks the guest, and with `force` pulls the plug once `timeout_s` is over; stop pulls it
    now; reboot is shutdown and start, which brings pending changes; reset is the button."""

    vmid: int
    how: Literal["shutdown", "stop", "reboot", "reset"]
    timeout_s: int | None = None
    force: bool = False
    user: str = "root@pam"
    skip_lock: bool = False

    @property
    def ignores_lock(self) -> bool:
        """Only root@pam may stop a locked guest."""
        return self.skip_lock and self.user == "root@pam"


class SuspendGuest(Request, tag="guest.suspend"):
    """→ {upid}: it waits, and keeps its memory; `to_disk`, on `storage` or beside its first disk, and ends."""

    vmid: int
    to_disk: bool = False
    storage: str = ""
    user: str = "root@pam"


class ResumeGuest(Request, tag="guest.resume"):
    """→ {upid}"""

    vmid: int
    user: str = "root@pam"


# --- what is said to it -----------------------------------------------------------------------------------------------


class AskAgent(Request, tag="guest.agent"):
    """→ what QEMU's agent in the guest answers to a command that tells something, or to `ping`; names without their
    `guest-`. Raises TaskFailed in the words programs look for where it cannot answer."""

    vmid: int
    command: str
    user: str = "root@pam"


class SendKey(Request, tag="guest.key"):
    """→ null. `key` as QEMU names them: `ret`, `ctrl-alt-delete`. A secret, for so are passwords typed."""

    vmid: int
    key: Secret
    user: str = "root@pam"


# --- all of a node ----------------------------------------------------------------------------------------------------


class StartGuests(Request, tag="guest.start-all"):
    """→ {upid}: those of this node that are to start with it, or `vmids`, in their order; with `force` also others."""

    vmids: list[int] = []
    force: bool = False
    user: str = "root@pam"


class EndGuests(Request, tag="guest.end-all"):
    """→ {upid}: those of this node that run, or `vmids`, in their order backwards. `force` pulls the plug of those that
    did not end in time."""

    vmids: list[int] = []
    timeout_s: int = 180
    force: bool = True
    user: str = "root@pam"


# --- those made in libvirt --------------------------------------------------------------------------------------------


class ForeignGuests(Request, tag="guest.foreign"):
    """→ [{uuid, name, status, obstacles: [sentence]}]: the machines of this host's libvirt that are no guests."""

    user: str = "root@pam"


class AdoptGuest(Request, tag="guest.adopt"):
    """→ {vmid}: it is a guest now, and was not touched. Its hardware cannot be changed until it is converted."""

    uuid: str
    vmid: int | None = None
    user: str = "root@pam"


class GiveGuestBack(Request, tag="guest.give-back"):
    """→ {upid}: an adopted machine is libvirt's again, and runs on."""

    vmid: int
    user: str = "root@pam"


class ConvertGuest(Request, tag="guest.convert"):
    """→ {upid}: a stopped adopted machine becomes one like any other; its files are copied to `storage`."""

    vmid: int
    storage: str = "local"
    user: str = "root@pam"
