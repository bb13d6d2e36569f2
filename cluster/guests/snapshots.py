"""The config changes that create, delete and roll back to a snapshot. Pure.

Disk operations run between the steps, so each step is a function. What it leaves in the config is what another node
finds if this one fails.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from cluster.errors import Conflict, InvalidInput, NotFound
from cluster.guests import cloud_init, unfinished
from cluster.guests.config import GuestConfig, Values, is_snapshot_name
from cluster.guests.firmware import EFI_DISK, STATE_DISKS, TPM_DISK
from cluster.guests.keys import DRIVES, Kind, series_name, series_of
from cluster.guests.properties import parse_properties
from cluster.guests.vm_disks import disks_of
from cluster.guests.volume_ids import file_of, has_snapshots
from cluster.message import Message

NO_MEMORY = "A container's memory cannot be kept in a snapshot."

# The EFI disk and the TPM state are small and usually raw, so a snapshot keeps a copy of each, under these keys.
COPY_KEYS = {EFI_DISK: "vmstate-efi", TPM_DISK: "vmstate-tpm"}
STATE_KEYS = ("vmstate", *COPY_KEYS.values())  # each names a volume that belongs to one snapshot
SCHEDULE = "snapschedule"  # see `schedule_of`

# Keys that a snapshot does not inherit from the guest.
_NOT_IN_SNAPSHOTS = ("lock", "description", "digest", SCHEDULE)
# Keys that only a snapshot has.
_ONLY_IN_SNAPSHOTS = (
    "description", "snaptime", "snapstate", "parent", "runningmachine", "runningcpu", "running-nets-host-mtu",
    SCHEDULE, *STATE_KEYS,
)  # fmt: skip


def check_unlocked(config: GuestConfig, *but: str) -> None:
    """Raises Conflict with the text that API clients match."""
    if unfinished.IDLE_LOCK in but and unfinished.has_idle_lock(config):
        return
    lock = config.main.get("lock")
    if lock is not None and lock not in but:
        raise Conflict(Message("{kind} is locked ({lock})", kind=config.kind.title, lock=lock))


def volumes(config: GuestConfig, values: Values) -> Iterator[tuple[str, str]]:
    """The key and volume of each disk, without CD/DVD drives and empty drives."""
    places = [(place, key) for key in values if (place := _place(config.kind, key)) is not None]
    for _, key in sorted(places):
        volume, *options = values[key].split(",")
        _, has_name, named = volume.partition("=")
        volume = named if has_name else volume
        is_disc = "media=cdrom" in options and not cloud_init.is_disc(volume)
        if ":" in volume and not is_disc and not volume.startswith("/"):
            yield key, volume


def kept_volumes(config: GuestConfig, values: Values) -> list[tuple[str, str]]:
    """The volumes in a snapshot. The cloud-init drive is not one: it is regenerated from the settings."""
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
    """Whether the guest, or its `snapshot`, supports a snapshot, a linked clone or a copy. Raises NotFound."""
    values = find(config, snapshot) if snapshot else config.main
    if feature == "clone":
        return all(file_of(each["file"]).startswith("base-") for each in disks_of(values).values())
    return feature == "copy" or all(has_snapshots(volume) for _, volume in data_disks(config, values))


def _place(kind: Kind, key: str) -> tuple[int, int] | None:
    """A disk's position in the order of processing; None for other keys."""
    series = series_of(key)
    if kind is Kind.CONTAINER:
        return (0, 0) if key == "rootfs" else (1, series[1]) if series and series[0] == "mp" else None
    return (DRIVES.index(series[0]), series[1]) if series and series[0] in DRIVES else None


def prepare(
    config: GuestConfig, name: str, now_s: int, description: str = "", memory: Values | None = None, schedule: str = ""
) -> None:
    """`memory`: the snapshot's own volumes (`STATE_KEYS`), and `runningmachine` if it includes RAM."""
    check_unlocked(config)
    if not is_snapshot_name(name):
        raise InvalidInput(
            Message("The snapshot name is invalid."),
            fields={
                "snapname": Message(
                    "must start with a letter, have 2 to 40 letters, digits, - and _, and not be 'current' or 'pending'"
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
    if schedule:
        kept[SCHEDULE] = f"{schedule}:{name}:{now_s}"
    config.snapshots[name] = kept
    config.main["lock"] = "snapshot"


def schedule_of(name: str, snapshot: Values) -> str:
    """The identity of the schedule that took the snapshot, or "". The API cannot set this mark.

    It is valid only with the snapshot's own name and time, because Quire 0.3.0 copies unknown keys: from a snapshot to
    the guest in a rollback, and from there to every later snapshot."""
    mark, suffix = snapshot.get(SCHEDULE, ""), f":{name}:{snapshot.get('snaptime')}"
    return mark.removesuffix(suffix) if "snaptime" in snapshot and mark.endswith(suffix) else ""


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
    """The guest's settings in a snapshot."""
    return {key: value for key, value in find(config, name).items() if key not in _ONLY_IN_SNAPSHOTS}


def begin_deletion(config: GuestConfig, name: str) -> None:
    """Also after an interrupted creation or deletion, each of which leaves its lock."""
    snapshot = find(config, name)
    check_unlocked(config, *(["snapshot", "snapshot-delete"] if "snapstate" in snapshot else []))
    snapshot["snapstate"] = "delete"
    config.main["lock"] = "snapshot-delete"


def volume_deleted(config: GuestConfig, name: str, key: str, volume: str) -> None:
    """Record that one disk's part of the snapshot is deleted, in case the next one fails."""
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
    return (value for key, value in values.items() if series_name(key) in (*DRIVES, "unused"))


def finish_deletion(config: GuestConfig, name: str) -> None:
    remove(config, name)
    config.main.pop("lock", None)


def remove(config: GuestConfig, name: str) -> None:
    """Its children get its parent."""
    gone = find(config, name)
    del config.snapshots[name]
    for values in (config.main, *config.snapshots.values()):
        if values.get("parent") == name:
            del values["parent"]
            if "parent" in gone:
                values["parent"] = gone["parent"]


def free_unused(values: Values) -> str:
    for number in range(256):
        if (key := f"unused{number}") not in values:
            return key
    raise Conflict(Message("The guest has too many unused disks. Delete some of them first."))


def begin_rollback(config: GuestConfig, name: str) -> None:
    snapshot = find(config, name)
    if "vmstate" in snapshot and config.kind is Kind.CONTAINER:
        raise Conflict(NO_MEMORY)
    if "snapstate" in snapshot:
        raise Conflict(f"unable to rollback to incomplete snapshot (snapstate = {snapshot['snapstate']})")
    check_unlocked(config)
    config.main["lock"] = "rollback"


def finish_rollback(config: GuestConfig, name: str) -> None:
    """Restore the snapshot's settings. Disks that were added since are kept as unused disks."""
    snapshot, before = find(config, name), config.main
    now = settings_of(config, name)
    if "description" in before:
        now["description"] = before["description"]
    if "runningmachine" not in snapshot and "vmstate" in snapshot and "machine" not in before:
        now.pop("machine", None)  # it was noted for the memory's sake alone
    kept = unfinished.get(config, unfinished.KEPT).split(",")
    now = {key: value for key, value in now.items() if key not in kept}
    now |= {key: value for key, value in (before | config.pending).items() if key in kept}
    now["parent"] = name
    unused = [value for key, value in before.items() if (series_of(key) or ("", 0))[0] == "unused"]
    attached = {volume for _, volume in volumes(config, now)}
    replaced = (volume for values in (before, config.pending) for _, volume in volumes(config, values))
    for volume in dict.fromkeys([*unused, *replaced]):
        if volume not in attached:
            now[free_unused(now)] = volume
    config.main, config.pending = now, {}
