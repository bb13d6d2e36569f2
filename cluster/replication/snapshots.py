"""What ZFS replication transfers of a guest's snapshots, and which of them a failover keeps. Pure.

A snapshot is identified by its name and its time, because a name can be reused between two syncs.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass

from cluster.guests import snapshots
from cluster.guests.config import GuestConfig, Values
from cluster.guests.config_volumes import volume_settings, volumes_of
from cluster.guests.drives import owner_of, volume_in
from cluster.guests.properties import is_true, parse_properties
from cluster.guests.volume_ids import format_of, is_image, on_pool, storage_of
from cluster.storage.definition import Storage

Times = dict[str, str]  # the `snaptime` of each snapshot, by name

_OF_RAM = ("vmstate", "runningmachine", "runningcpu", "running-nets-host-mtu")


@dataclass(frozen=True, slots=True)
class SnapshotVolumes:
    """The volumes that only snapshots need: disks that were `detached` since, and `states`.

    A state is saved RAM, or a copy of the EFI disk or TPM state. It never changes, and its name is unique."""

    detached: tuple[str, ...] = ()
    states: tuple[str, ...] = ()


def times(config: GuestConfig) -> Times:
    return {name: values.get("snaptime", "0") for name, values in _complete(config).items()}


def times_in(config: GuestConfig, volume: str) -> Times:
    """The snapshots that are stored in this volume."""
    return {
        name: time
        for name, time in times(config).items()
        if any(volume == each for _, each in snapshots.internal_disks(config, config.snapshots[name]))
    }


def states_of(snapshot: Values) -> list[str]:
    return [snapshot[key] for key in snapshots.STATE_KEYS if key in snapshot]


def snapshot_volumes(config: GuestConfig, guest_id: int, pool: str, storages: Mapping[str, Storage]) -> SnapshotVolumes:
    """`pool` is the ZFS storage of the guest's replicated disks. RAM is usually a file on another storage."""
    skipped = {volume for _, volume in snapshots.volumes(config, config.main)}
    for values, key in volume_settings(config):
        options = parse_properties(values[key], "file")
        if not is_true(options.get("replicate"), True) or is_true(options.get("shared")):
            skipped.add(volume_in(key, values[key]))

    def is_on_pool(volume: str) -> bool:
        return storage_of(volume) == pool and owner_of(volume) == guest_id and volume not in skipped

    def is_local_file(volume: str) -> bool:
        storage = storages.get(storage_of(volume))
        is_local = storage is not None and storage.can.replicates and not storage.shared
        return is_local and not on_pool(volume) and format_of(volume) == "raw" and owner_of(volume) == guest_id

    sections = _complete(config).values()
    disks = dict.fromkeys(volume for each in sections for _, volume in snapshots.kept_volumes(config, each))
    states = dict.fromkeys(volume for each in sections for volume in states_of(each))
    return SnapshotVolumes(
        tuple(filter(is_on_pool, disks)), tuple(each for each in states if is_on_pool(each) or is_local_file(each))
    )


def drop_unreplicated(
    config: GuestConfig, shared: Collection[str], held: Mapping[str, Times], present: Collection[str]
) -> list[str]:
    """Removes the snapshots that a rollback could not use after a failover. Returns a sentence for each loss.

    `held` has the snapshots in each volume of the replica, and `present` are all local volumes of this node.
    A volume of the replica that only those snapshots refer to becomes an unused disk."""

    def is_local(volume: str) -> bool:
        return is_image(volume) and storage_of(volume) not in shared

    def local(values: Values, disks: list[tuple[str, str]]) -> list[str]:
        unmarked = (each for key, each in disks if not is_true(parse_properties(values[key], "file").get("shared")))
        return list(filter(is_local, unmarked))

    lost, without_ram, remnants, known = [], [], [], times(config)
    for name, values in config.snapshots.items():
        inside = local(values, disks := snapshots.internal_disks(config, values))
        copies = [values[key] for key in snapshots.COPY_KEYS.values() if key in values]
        needed = [*local(values, snapshots.kept_volumes(config, values)), *filter(is_local, copies)]
        is_held = name in known and all(held.get(each, {}).get(name) == known[name] for each in inside)
        if not (disks and is_held and all(each in present for each in needed)):
            lost.append(name)
            if others := [each for _, each in disks if each not in inside]:  # the only copy, so it is not deleted
                remnants.append(
                    f"The lost snapshot {name} remains in {', '.join(others)}. Its name stays in use there."
                )
        elif "vmstate" in values and is_local(values["vmstate"]) and values["vmstate"] not in present:
            without_ram.append(name)
            for key in _OF_RAM:
                values.pop(key, None)
    for name in lost:
        snapshots.remove(config, name)
    for volume in sorted(held.keys() - set(volumes_of(config))):
        config.main[snapshots.free_unused(config.main)] = volume
    losses = []
    if lost:
        losses.append(f"These snapshots were not replicated and are lost: {', '.join(sorted(lost))}.")
    if without_ram:
        losses.append(f"The RAM of these snapshots was not replicated and is lost: {', '.join(sorted(without_ram))}.")
    return [*losses, *remnants]


def expendable(before: GuestConfig, after: GuestConfig, synced_s: int) -> Times:
    """The snapshots that do not keep a failed node's volumes from being overwritten: those that survived the
    failover, and those that are among the changes since the last sync."""
    taken = {name: values.get("snaptime", "0") for name, values in before.snapshots.items()}
    return {
        name: time
        for name, time in taken.items()
        if name in after.snapshots or (time.isdecimal() and int(time) >= synced_s)
    }


def _complete(config: GuestConfig) -> dict[str, Values]:
    return {name: values for name, values in config.snapshots.items() if "snapstate" not in values}
