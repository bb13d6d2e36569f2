"""What becomes of a guest's config when a snapshot is made, deleted or rolled back to.

Each takes several steps with work on disks between them, so each step is a function of its own: what it leaves in the
file is what another node finds if this one dies there. Pure; who works on the disks is `cluster/node/guests/`.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from cluster.errors import Conflict, InvalidInput, NotFound
from cluster.guests import cloud_init
from cluster.guests.config import GuestConfig, Values, is_snapshot_name
from cluster.guests.firmware import EFI_DISK, STATE_DISKS, TPM_DISK
from cluster.guests.keys import DRIVES, Kind, series_of
from cluster.guests.properties import parse_properties
from cluster.message import Message

NO_MEMORY = "A container's memory cannot be kept in a snapshot."

# The EFI disk and the TPM state are small and usually raw, so a snapshot keeps a copy of each, under these keys.
COPY_KEYS = {EFI_DISK: "vmstate-efi", TPM_DISK: "vmstate-tpm"}
STATE_KEYS = ("vmstate", *COPY_KEYS.values())  # each names a volume that belongs to one snapshot

# What belongs to the guest and not to a moment of it.
_NOT_IN_SNAPSHOTS = ("lock", "description", "digest")
# What belongs to a moment alone.
_ONLY_IN_SNAPSHOTS = (
    "description", "snaptime", "snapstate", "parent", "runningmachine", "runningcpu", "running-nets-host-mtu",
    *STATE_KEYS,
)  # fmt: skip


def check_unlocked(config: GuestConfig, *but: str) -> None:
    """Raises Conflict in the words programs look for."""
    lock = config.main.get("lock")
    if lock is not None and lock not in but:
        raise Conflict(Message("{kind} is locked ({lock})", kind=config.kind.title, lock=lock))


def volumes(config: GuestConfig, values: Values) -> Iterator[tuple[str, str]]:
    """(key, volume id) of each disk, without optical drives and empty ones."""
    places = [(place, key) for key in values if (place := _place(config.kind, key)) is not None]
    for _, key in sorted(places):
        volume, *options = values[key].split(",")
        _, has_name, named = volume.partition("=")
        volume = named if has_name else volume
        is_disc = "media=cdrom" in options and not cloud_init.is_disc(volume)
        if ":" in volume and not is_disc and not volume.startswith("/"):
            yield key, volume


def kept_volumes(config: GuestConfig, values: Values) -> list[tuple[str, str]]:
    """Those that a snapshot keeps: not cloud-init's disc, which is made anew from the settings."""
    return [(key, volume) for key, volume in volumes(config, values) if not cloud_init.is_disc(volume)]


def data_disks(config: GuestConfig, values: Values) -> list[tuple[str, str]]:
    """The kept volumes without the EFI disk and the TPM state."""
    return [(key, volume) for key, volume in kept_volumes(config, values) if key not in STATE_DISKS]


def state_disks(config: GuestConfig, values: Values) -> dict[str, str]:
    """The volumes of the EFI disk and the TPM state, by key."""
    return {key: volume for key, volume in volumes(config, values) if key in STATE_DISKS}


def internal_disks(config: GuestConfig, snapshot: Values) -> list[tuple[str, str]]:
    """The disks that store the snapshot in their own image. From Proxmox VE, the EFI disk may be one of them."""
    return [(key, volume) for key, volume in kept_volumes(config, snapshot) if COPY_KEYS.get(key) not in snapshot]


def has_feature(config: GuestConfig, feature: str, snapshot: str = "") -> bool:
    """Can a snapshot be made, a linked clone (of a template), a copy? With `snapshot`: of what the guest was then.
    Raises NotFound."""
    values = find(config, snapshot) if snapshot else config.main
    if feature == "clone":
        return values.get("template") == "1"
    return feature == "copy" or all(volume.endswith(".qcow2") for _, volume in data_disks(config, values))


def _place(kind: Kind, key: str) -> tuple[int, int] | None:
    """Where a disk comes in the order of work; None for what is none."""
    series = series_of(key)
    if kind is Kind.CONTAINER:
        return (0, 0) if key == "rootfs" else (1, series[1]) if series and series[0] == "mp" else None
    return (DRIVES.index(series[0]), series[1]) if series and series[0] in DRIVES else None


# --- making one -------------------------------------------------------------------------------------------------------


def prepare(config: GuestConfig, name: str, now_s: int, description: str = "", memory: Values | None = None) -> None:
    """`memory`: the snapshot's own volumes (`STATE_KEYS`), and `runningmachine` if it includes RAM."""
    check_unlocked(config)
    if not is_snapshot_name(name):
        raise InvalidInput(
            Message("The snapshot name is invalid."),
            fields={
                "snapname": Message(
                    "must start with a letter, have at most 40 letters, digits, - and _, and not be 'current' or 'pending'"
                )
            },
        )
    if memory and config.kind is Kind.CONTAINER:
        raise InvalidInput(NO_MEMORY, fields={"vmstate": "is not supported for containers"})
    if name in config.snapshots:
        raise Conflict(Message("snapshot name '{name}' already used", name=name))
    kept = {
        key: value
        for key, value in config.main.items()
        if key not in _NOT_IN_SNAPSHOTS and (series_of(key) or ("", 0))[0] != "unused"
    }
    kept |= {"snaptime": str(now_s), "snapstate": "prepare", **(memory or {})}
    if description:
        kept["description"] = description
    config.snapshots[name] = kept
    config.main["lock"] = "snapshot"


def commit(config: GuestConfig, name: str) -> None:
    if config.main.get("lock") != "snapshot":
        raise Conflict("missing snapshot lock")
    snapshot = find(config, name)
    if snapshot.get("snapstate") != "prepare":
        raise Conflict("wrong snapshot state")
    del snapshot["snapstate"], config.main["lock"]
    config.main["parent"] = name


def find(config: GuestConfig, name: str) -> Values:
    if name not in config.snapshots:
        raise NotFound(Message("snapshot '{name}' does not exist", name=name))
    return config.snapshots[name]


def settings_of(config: GuestConfig, name: str) -> Values:
    """What the guest was then."""
    return {key: value for key, value in find(config, name).items() if key not in _ONLY_IN_SNAPSHOTS}


# --- deleting one -----------------------------------------------------------------------------------------------------


def begin_deletion(config: GuestConfig, name: str) -> None:
    """Also of one whose making or deletion was cut short: both leave their own lock."""
    snapshot = find(config, name)
    check_unlocked(config, *(["snapshot", "snapshot-delete"] if "snapstate" in snapshot else []))
    snapshot["snapstate"] = "delete"
    config.main["lock"] = "snapshot-delete"


def volume_deleted(config: GuestConfig, name: str, key: str, volume: str) -> None:
    """One disk's part of the snapshot is gone; should the next one fail, the file says how far it came."""
    snapshot = find(config, name)
    del snapshot[key]
    snapshot[free_unused(snapshot)] = volume


def keep_as_unused(config: GuestConfig, released: Iterable[str]) -> None:
    """Add each volume of a deleted snapshot as an unused disk, unless the config still refers to it."""
    for volume in released:
        sections = (config.main, config.pending, *config.snapshots.values())
        named = (parse_properties(value, "file").get("file") for each in sections for value in _disk_values(each))
        if volume not in named:
            config.main[free_unused(config.main)] = volume


def _disk_values(values: Values) -> Iterator[str]:
    return (value for key, value in values.items() if (series_of(key) or ("",))[0] in (*DRIVES, "unused"))


def finish_deletion(config: GuestConfig, name: str) -> None:
    """Whoever came after it comes after its parent now."""
    gone = find(config, name)
    del config.snapshots[name]
    for values in (config.main, *config.snapshots.values()):
        if values.get("parent") == name:
            del values["parent"]
            if "parent" in gone:
                values["parent"] = gone["parent"]
    config.main.pop("lock", None)


def free_unused(values: Values) -> str:
    return next(key for number in range(256) if (key := f"unused{number}") not in values)


# --- going back to one ------------------------------------------------------------------------------------------------


def begin_rollback(config: GuestConfig, name: str) -> None:
    snapshot = find(config, name)
    if "vmstate" in snapshot and config.kind is Kind.CONTAINER:
        raise Conflict(NO_MEMORY)
    if "snapstate" in snapshot:
        raise Conflict(f"unable to rollback to incomplete snapshot (snapstate = {snapshot['snapstate']})")
    check_unlocked(config)
    config.main["lock"] = "rollback"


def finish_rollback(config: GuestConfig, name: str) -> None:
    """The guest is what it was then. Disks it got since are kept as unused ones."""
    snapshot, before = find(config, name), config.main
    now = settings_of(config, name)
    if "description" in before:
        now["description"] = before["description"]
    if "runningmachine" not in snapshot and "vmstate" in snapshot and "machine" not in before:
        now.pop("machine", None)  # it was noted for the memory's sake alone
    now["parent"] = name
    unused = [value for key, value in before.items() if (series_of(key) or ("", 0))[0] == "unused"]
    attached = {volume for _, volume in volumes(config, now)}
    for volume in dict.fromkeys([*unused, *(volume for _, volume in volumes(config, before))]):
        if volume not in attached:
            now[free_unused(now)] = volume
    config.main, config.pending = now, {}
