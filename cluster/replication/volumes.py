"""Which of a guest's disks are copied, and what its file says once a copy has become its disks."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass

from cluster.errors import Conflict
from cluster.guests import adoption, container, snapshots
from cluster.guests.config import GuestConfig
from cluster.guests.config_volumes import rename_volumes, volumes_of
from cluster.guests.drives import owner_of
from cluster.guests.keys import is_drive, is_mount
from cluster.guests.properties import is_true, parse_properties
from cluster.guests.volume_ids import is_image, on_pool, storage_of, without_base
from cluster.message import Message
from cluster.replication.snapshots import Times, drop_unreplicated
from cluster.storage.definition import Storage


@dataclass(frozen=True, slots=True)
class LocalDisk:
    """`is_written`: by a running machine, as a disk. Not so its disc of cloud-init, or the settings of UEFI."""

    key: str
    volume: str
    is_wanted: bool
    is_written: bool


def local_disks(config: GuestConfig, shared: Collection[str]) -> list[LocalDisk]:
    """Those that it starts with and that only its node has. `shared` are names of storages."""
    found = {}
    for key, volume in snapshots.volumes(config, config.main):
        options = parse_properties(config.main[key], "file")
        if is_image(volume) and storage_of(volume) not in shared and not is_true(options.get("shared")):
            is_disk = is_drive(key) and not key.startswith(("efidisk", "tpmstate")) and options.get("media") != "cdrom"
            is_written = is_disk and not is_true(options.get("ro"))
            found[volume] = LocalDisk(key, volume, is_true(options.get("replicate"), True), is_written)
    return list(found.values())


def copied_disks(config: GuestConfig, guest_id: int, shared: Collection[str]) -> list[LocalDisk]:
    """Raises Conflict where there is nothing to copy, or something that cannot be."""
    title = f"{config.kind.title} {guest_id}"
    if adoption.is_adopted(config):
        raise Conflict(Message("{guest} is adopted and cannot be replicated. Convert it first.", guest=title))
    wanted = [disk for disk in local_disks(config, shared) if disk.is_wanted]
    if not wanted:
        raise Conflict(
            Message(
                "{guest} has no disk to replicate. Disks on shared storage or with replicate=0 are skipped.",
                guest=title,
            )
        )
    for disk in wanted:
        is_directory = disk.volume.endswith(".subvol") and not on_pool(disk.volume)
        if is_directory or owner_of(disk.volume) != guest_id:
            raise Conflict(
                Message("{volume} is not owned by this guest. Move the disk or set replicate=0.", volume=disk.volume)
            )
    return wanted


def skipped_mounts(config: GuestConfig) -> list[str]:
    """A sentence for each bind mount or device whose data a replica lacks, unless its options say so."""
    found: list[str] = []
    for key, volume in container.mounted(config.main).items():
        options = parse_properties(config.main[key], "volume")
        if volume.startswith("/") and is_true(options.get("replicate"), True) and not is_true(options.get("shared")):
            reason = Message(
                "{key} mounts {path} from the node, which cannot be replicated. Set replicate=0 to exclude it.",
                key=key,
                path=volume,
            )
            found.append(reason)
    return found


def check_replicates(storage: Storage) -> None:
    if storage.can.is_pool and not storage.can.replicates and not storage.shared:
        raise Conflict(
            Message(
                "Disks on {name} cannot be replicated. Move them to ZFS or a directory, or set replicate=0.",
                name=storage.name,
            )
        )


def zfs_storage(disks: Sequence[LocalDisk], storage: Callable[[str], Storage]) -> str:
    """The storage of disks that ZFS replicates; empty if all are files. Raises Conflict for any other combination."""
    storages = {storage_of(each.volume): storage(storage_of(each.volume)) for each in disks}
    for name, each in storages.items():
        check_replicates(each)
        if each.can.is_pool and len(storages) > 1:
            raise Conflict(
                Message(
                    "ZFS replication needs all disks on one storage. Move the others to {name}, or set replicate=0.",
                    name=name,
                )
            )
    return next((name for name, each in storages.items() if each.can.is_pool), "")


def recover(
    config: GuestConfig,
    shared: Collection[str],
    surviving: Collection[str] = (),
    held: Mapping[str, Times] | None = None,
) -> list[str]:
    """Removes from the config what its replica lacks. Returns a sentence for each loss.

    `held` has the snapshots in each ZFS volume of the replica. The `surviving` volumes also exist on this node."""

    def is_lost(value: str) -> bool:
        named = (each for each in volumes_of(GuestConfig(main={"unused0": value})) if each not in surviving)
        return any(is_image(each) and storage_of(each) not in shared and each not in copied for each in named)

    copied = {disk.volume for disk in local_disks(config, shared)} | set(held or ())
    losses = drop_unreplicated(config, shared, held or {}, {*copied, *surviving})
    if config.main.get("lock") == "suspended":  # its memory would not fit disks of an earlier time
        losses.append("The hibernation state is discarded, so the VM boots normally.")
        for key in ("lock", "vmstate", "runningmachine", "runningcpu"):
            config.main.pop(key, None)
    for values in (config.main, config.pending):
        for key in [key for key in values if is_drive(key) or is_mount(key) or key.startswith("unused")]:
            if is_lost(values[key]):
                losses.append(f"{key} is not replicated and was removed from the guest: {values.pop(key)}")
    rename_volumes(config, {volume: without_base(volume) for volume in copied})
    return losses
