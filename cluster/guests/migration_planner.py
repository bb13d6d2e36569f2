"""Plans a guest's migration to one node: which volumes are transferred and how, and what blocks it. Pure."""

from __future__ import annotations

import itertools
import re
from collections.abc import Iterator, Mapping
from dataclasses import replace

from cluster.errors import InvalidInput
from cluster.guests import adoption, cloud_init, snapshots
from cluster.guests.config_volumes import volumes_of
from cluster.guests.drives import is_base, is_memory, owner_of
from cluster.guests.keys import Kind, is_drive
from cluster.guests.migration import LOCAL, Host, Migrant, Plan, Space, Transfer
from cluster.guests.migration_checks import blockers, risks
from cluster.guests.properties import is_true, parse_properties
from cluster.guests.routes import Hindrance, routing
from cluster.guests.volume_ids import file_of, format_of, is_image, is_iso, is_verifiable, on_pool, storage_of
from cluster.message import Message

_STORAGE = r"[A-Za-z][A-Za-z0-9_.-]*"


def plan(migrant: Migrant, source: Host, target: Host, storages: Mapping[str, str] | None = None) -> Plan:
    """`storages` comes from `storage_map`."""
    if problem := target.problem or target.lacks.get(migrant.config.kind):
        return Plan(target.name, hindrances=(Hindrance(problem),))
    if migrant.config.kind is Kind.CONTAINER and adoption.is_adopted(migrant.config):
        return Plan(target.name, hindrances=(Hindrance(Message("An adopted container cannot be migrated.")),))
    discs = {each: one.size for each, one in migrant.images.items() if is_iso(each) and each not in target.volumes}
    transfers = tuple(_transfers(migrant, source, target, storages or {}))
    moved = Plan(target.name, _using_replica(migrant, target, transfers), discs)
    needed = {*moved.room(), *(storage_of(each) for each in volumes_of(migrant.config) if source.shares(each))}
    missing = tuple(sorted(name for name in needed if not target.storages.get(name, Space(active=False)).active))
    routed = routing(migrant.transport, (source.name, source.addresses), (target.name, target.addresses))
    hindrances = (*blockers(migrant, moved, source, target, missing), *routed.hindrances)
    if not hindrances and (unfit := migrant.constraints.unfit.get(target.name)):  # often it repeats a blocker
        hindrances = (Hindrance(unfit),)
    warnings = (*risks(migrant, moved, source, target), *routed.warnings)
    return Plan(target.name, moved.transfers, discs, hindrances, warnings, missing, routed.route, migrant.transport)


def storage_map(text: str) -> dict[str, str]:
    """Parse `1` (same names), `fast` or `local:fast,slow` to target storages by source; the key "" is the default."""
    found = {}
    for part in re.split(r"[,;\s]+", text):
        if match := re.fullmatch(rf"(?:({_STORAGE}):)?({_STORAGE})", part):
            found[match[1] or ""] = match[2]
        elif part not in ("", "1"):
            reason = Message("must be a storage, or pairs like local:fast")
            raise InvalidInput("Parameter verification failed.", fields={"targetstorage": reason})
    return found


def _transfers(migrant: Migrant, source: Host, target: Host, storages: Mapping[str, str]) -> Iterator[Transfer]:
    """The EFI disk is copied: QEMU also sends it with the RAM, and writes it on the target."""
    attached = (
        parse_properties(value, "file")
        for key, value in migrant.config.main.items()
        if is_drive(key) and not key.startswith(("efidisk", "tpmstate"))
    )
    written = {each.get("file") for each in attached if each.get("media") != "cdrom" and not is_true(each.get("ro"))}
    taken, files = set(target.volumes), adoption.own_files(migrant.config)
    for volume, image in migrant.images.items():
        if is_image(volume) or volume in files:
            storage, _, name = volume.partition(":")
            if volume in files:
                storage, name = LOCAL, f"{migrant.guest_id}/vm-{migrant.guest_id}-disk-0.{files[volume]}"
            there = storages.get(storage) or storages.get("") or storage
            if is_memory(volume) and not on_pool(volume) and target.storages.get(there, Space()).pool:
                there = storage  # saved RAM must be a file
            pool = target.storages.get(there, Space()).pool
            to = _free_name(_converted(migrant, f"{there}:{name}", is_pool=bool(pool)), migrant.guest_id, taken)
            taken.add(to)
            by_zfs = pool == source.storages.get(storage, Space()).pool == "zfspool"
            yield Transfer(volume, to, image, migrant.running and volume in written, by_zfs)


def _using_replica(migrant: Migrant, target: Host, transfers: tuple[Transfer, ...]) -> tuple[Transfer, ...]:
    """A replica is used as a whole or not at all. Its names and storages are fixed, and only ZFS has snapshots."""
    replica, config = migrant.replicas.get(target.name), migrant.config
    if replica is None or not target.lends_replicas or adoption.is_adopted(config):
        return transfers
    covered = [each for each in transfers if each.volume in replica.volumes]
    if len(covered) != len(replica.volumes):
        return transfers
    if any(each.to != each.volume or is_base(each.volume) for each in covered):
        return transfers
    is_one_zfs = all(each.by_zfs for each in covered) and len({storage_of(each.to) for each in covered}) == 1
    if any(each.involves_pool for each in covered) and not is_one_zfs:  # the job cannot run
        return transfers
    if config.snapshots and not (is_one_zfs and target.replicates_snapshots):
        return transfers
    # A full copy takes foreign snapshots along, unless it is a live one. With a replica, they stay on the source.
    if any(each.image.foreign.snapshots for each in covered) and not (migrant.live and is_one_zfs):
        return transfers
    states = [each for each in transfers if each.volume in replica.states]
    if len(states) != len(replica.states) or any(storage_of(each.to) != storage_of(each.volume) for each in states):
        return transfers
    included = replica.volumes | replica.states
    reusable = {volume for volume in replica.present if is_verifiable(volume)}
    return tuple(
        replace(each, to=each.volume, replicated=True, has_replica=each.volume in reusable)
        if each.volume in included
        else each
        for each in transfers
    )


def _converted(migrant: Migrant, volume: str, *, is_pool: bool) -> str:
    """The name of a pool volume as a file, or the reverse. Of the image formats, only qcow2 holds snapshots."""
    if bool(on_pool(volume)) == is_pool:
        return volume
    storage, guest_id, config = storage_of(volume), migrant.guest_id, migrant.config
    if is_pool:
        named = f"{storage}:{file_of(volume).rpartition('.')[0]}"
        is_valid = owner_of(named) == guest_id and format_of(named) == "raw"
        return named if is_valid else f"{storage}:vm-{guest_id}-disk-0"
    holding = {file_of(one) for each in config.snapshots.values() for _, one in snapshots.internal_disks(config, each)}
    return f"{storage}:{guest_id}/{file_of(volume)}.{'qcow2' if file_of(volume) in holding else 'raw'}"


def _free_name(volume: str, guest_id: int, taken: set[str]) -> str:
    """The cloud-init drive is recognized by its name, so it replaces a leftover one."""
    if volume not in taken or cloud_init.is_disc(volume):
        return volume
    if on_pool(volume):
        start, end = f"{storage_of(volume)}:{file_of(volume).partition('-')[0]}", ""
    else:
        start, end = (
            f"{storage_of(volume)}:{guest_id}/{'base' if '/base-' in volume else 'vm'}",
            f".{format_of(volume)}",
        )
    names = (f"{start}-{guest_id}-disk-{n}{end}" for n in itertools.count())
    return next(name for name in names if name not in taken)
