"""What blocks a migration, and what it only warns about. Pure."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator

from cluster.guests import adoption, cloud_init, snapshots
from cluster.guests.changes import next_start
from cluster.guests.config import GuestConfig
from cluster.guests.config_volumes import volume_settings, volumes_of
from cluster.guests.disks import brings_unsafe_iothreads
from cluster.guests.drives import base_of, owner_of, volume_in
from cluster.guests.firmware import TPM_DISK
from cluster.guests.host_resources import host_resources
from cluster.guests.keys import Kind, series_name
from cluster.guests.migration import Host, Migrant, Plan, Space
from cluster.guests.processors import common_model, estimated_refusal
from cluster.guests.properties import is_true, parse_properties, size_bytes
from cluster.guests.required_cpu import HOST, REPORTS_TOPOLOGY_SINCE
from cluster.guests.routes import Hindrance
from cluster.guests.vlans import vlans_of
from cluster.guests.volume_ids import format_of, is_image, is_iso, is_of_host, on_pool, storage_of
from cluster.message import Message

_DEVICES = ("hostpci", "usb", "parallel", "serial", "dev")


def blockers(
    migrant: Migrant, moved: Plan, source: Host, target: Host, missing: tuple[str, ...]
) -> Iterator[Hindrance]:
    """`missing` are the needed storages that are not active on the target."""
    needed = _needed_settings(migrant)
    yield from _of_settings(migrant, needed, target)
    yield from _of_volumes(migrant, source, target)
    yield from _of_transfers(migrant, moved)
    yield from _of_conversions(migrant, moved, target)
    yield from _of_mappings(migrant, needed, target)
    yield from _of_storages(migrant, moved, target, missing)
    yield from _of_processor(migrant, source, target)
    yield from _of_memory(migrant, target)
    yield from _of_iothreads(migrant, source, target)
    yield from _of_rules(migrant, target)
    yield from _of_sharing(migrant, target, missing)
    for each in moved.transfers:
        yield from each.image.foreign.blockers(each.volume)


def risks(migrant: Migrant, moved: Plan, source: Host, target: Host) -> Iterator[Hindrance]:
    yield from _warnings(migrant, source, target)
    yield from _losses(moved, target)


def declared_shared(config: GuestConfig, source: Host) -> list[str]:
    """The volumes that the guest needs and that are not copied, because their storage or drive has `shared` set."""
    named = [(volume_in(key, values[key]), values) for values, key in volume_settings(config)]
    named += [(volume, config.main) for volume in cloud_init.own_documents(config.main).values()]
    needed = dict.fromkeys(volume for volume, values in named if is_image(volume) or values is config.main)
    unmarked = volumes_of(config)
    return [
        volume
        for volume in needed
        if (space := source.storages.get(storage_of(volume))) and (space.shared or volume not in unmarked)
        if space.pool != "rbd"  # shared by design
    ]


def not_shared(volume: str, node: str) -> Hindrance:
    return Hindrance(
        Message("{volume} is marked as shared, but {node} cannot access it.", volume=volume, node=node),
        Message("Mount the same storage on both nodes, or turn off the Shared option."),
    )


def devices_of(config: GuestConfig) -> list[str]:
    """The keys that pass through a host device without a mapping."""
    mapped = {each.key for each in host_resources(config.main) if each.mapping}
    return sorted(
        key
        for key, value in config.main.items()
        if series_name(key) in _DEVICES and value != "socket" and "spice" not in value and key not in mapped
    )


def local_devices(config: GuestConfig) -> list[str]:
    """Includes those with a pending removal: if that is reverted, the guest would get another node's device."""
    return sorted({*devices_of(config), *(devices_of(next_start(config)) if config.pending else ())})


def _needed_settings(migrant: Migrant) -> list[dict[str, str]]:
    """The target must support the next start, and also the settings that the guest is running with."""
    config = migrant.config
    if not config.pending:
        return [config.main]
    return [next_start(config).main, *([config.main] if migrant.running else [])]


def _of_settings(migrant: Migrant, needed: list[dict[str, str]], target: Host) -> Iterator[Hindrance]:
    config = migrant.config
    can_start = not is_true(config.main.get("template"))
    if can_start and not target.loads_tpm and any(TPM_DISK in each for each in needed):
        yield Hindrance(
            Message("{name} runs a release that cannot use the TPM state.", name=target.name),
            Message("Update that node first."),
        )
    if can_start and not target.tags_nics and any(map(vlans_of, needed)):
        yield Hindrance(
            Message("{name} runs a release that cannot apply VLAN tags.", name=target.name),
            Message("Update that node first."),
        )
    if lock := config.main.get("lock"):
        way_out = (
            Message("Resume it first.") if lock == "suspended" else Message("Wait for the running task to finish.")
        )
        yield Hindrance(Message("{kind} is locked ({lock}).", kind=config.kind.title, lock=lock), way_out)
    for key in () if migrant.force and not migrant.running else local_devices(config):
        yield Hindrance(Message("{key} is a local device.", key=key), Message("Remove it from the VM."))
    cards = (value for each in needed for key, value in each.items() if series_name(key) == "net")
    for bridge in sorted({parse_properties(card).get("bridge", "") for card in cards}):
        if bridge and target.bridges is not None and bridge not in target.bridges:
            yield Hindrance(
                Message("{name} has no bridge {bridge}.", name=target.name, bridge=bridge),
                Message("Create it under Datacenter → Networks."),
            )


def _of_rules(migrant: Migrant, target: Host) -> Iterator[Hindrance]:
    if obstacle := migrant.constraints.obstacles.get(target.name):
        yield Hindrance(obstacle, Message("Choose another node, or change the rule."))


def _of_sharing(migrant: Migrant, target: Host, missing_storages: tuple[str, ...]) -> Iterator[Hindrance]:
    for volume in migrant.unshared:
        if volume not in target.volumes and storage_of(volume) not in missing_storages:
            yield not_shared(volume, target.name)


def _of_mappings(migrant: Migrant, needed: list[dict[str, str]], target: Host) -> Iterator[Hindrance]:
    mapped = {(each.key, each.mapping): each for values in needed for each in host_resources(values) if each.mapping}
    for each in mapped.values():
        if each.mapping_path not in target.mappings:
            cause = Message("Mapping {name} has no entry for {node}.", name=each.mapping, node=target.name)
            yield Hindrance(cause, Message("Add one under Datacenter → Options → Mappings."))
        elif migrant.live and each in host_resources(migrant.config.main):
            cause = Message("{key} is a local device.", key=each.key)
            yield Hindrance(cause, Message("Shut down the VM and migrate it offline."))


def _of_volumes(migrant: Migrant, source: Host, target: Host) -> Iterator[Hindrance]:
    present = volumes_of(GuestConfig(main=migrant.config.main))
    for volume in volumes_of(migrant.config):
        image = migrant.images.get(volume)
        if volume in adoption.own_files(migrant.config):
            if image is None:
                yield Hindrance(
                    Message("{volume} is missing, or has a backing file.", volume=volume),
                    Message("Convert it to a standalone image."),
                )
        elif is_of_host(volume) and migrant.config.kind is Kind.CONTAINER:
            yield Hindrance(
                Message("{volume} is a local directory.", volume=volume), Message("If all nodes have it, set shared=1.")
            )
        elif is_of_host(volume):
            yield Hindrance(
                Message("{volume} is a local device.", volume=volume),
                Message("Remove it from the VM and its snapshots."),
            )
        elif source.shares(volume) or (not is_image(volume) and volume not in present):
            continue
        elif image is None:
            yield Hindrance(
                Message("{volume} cannot be read on {name}.", volume=volume, name=source.name),
                Message("Remove it from the VM."),
            )
        elif is_iso(volume) and target.volumes.get(volume, image.size) != image.size:
            yield Hindrance(
                Message("{volume} is a different file on {name}.", volume=volume, name=target.name),
                Message("Remove it from the VM."),
            )
        elif not is_image(volume) and not is_iso(volume) and volume not in target.volumes:
            yield Hindrance(
                Message("{name} does not have {volume}.", name=target.name, volume=volume),
                Message("Copy it there, or to a shared storage."),
            )


def _of_transfers(migrant: Migrant, moved: Plan) -> Iterator[Hindrance]:
    kept = migrant.config.snapshots
    in_snapshots = volumes_of(GuestConfig(snapshots=kept))
    with_memory = volumes_of(GuestConfig(snapshots={name: one for name, one in kept.items() if "vmstate" in one}))
    paths = Counter(each.image.path for each in moved.transfers)
    for each in moved.transfers:
        volume, owner = each.volume, owner_of(each.volume)
        if other := each.image.other_guest:
            yield Hindrance(
                Message("Guest {other} needs {volume} too.", other=other, volume=volume),
                Message("Move the disk so that each VM has its own copy."),
            )
        elif owner not in (None, migrant.guest_id):
            # Migration deletes the original. Programs such as CSI drivers use a foreign ID to prevent exactly that.
            yield Hindrance(
                Message("{volume} is named after another guest ID ({owner}).", volume=volume, owner=owner),
                _way_to_own(migrant.config, volume),
            )
        elif base_of(volume):
            yield Hindrance(
                Message("{volume} is linked to a template.", volume=volume),
                Message("Move the disk so that each VM has its own copy."),
            )
        elif not on_pool(volume) and volume.endswith(".subvol"):
            yield Hindrance(Message("{volume} is not a raw image and cannot be copied.", volume=volume))
        elif paths[each.image.path] > 1:
            yield Hindrance(
                Message("{volume} is attached to the VM under two names.", volume=volume),
                Message("Remove it from the VM."),
            )
        elif each.mirrored and not each.replicated and volume in in_snapshots:
            cause = Message("The snapshots in {volume} cannot be copied while the VM is running.", volume=volume)
            if each.by_zfs:
                way_out = Message("Replicate it to that node first, migrate it offline, or delete the snapshots.")
            else:
                way_out = Message("Migrate it offline, or delete the snapshots.")
            yield Hindrance(cause, way_out)
        elif each.to != volume and volume in with_memory:
            cause = Message("{volume} would be renamed, but a snapshot with RAM refers to it.", volume=volume)
            yield Hindrance(cause, Message("Keep the storage, or delete that snapshot."))


def _way_to_own(config: GuestConfig, volume: str) -> str:
    if volume in volumes_of(GuestConfig(snapshots=config.snapshots)):
        return Message("Delete the snapshots that use it, then move the disk to give this guest its own copy.")
    if any(key.startswith("unused") and volume_in(key, value) == volume for key, value in config.main.items()):
        return Message("Remove the unused disk from this guest, which keeps the volume.")
    return Message("Move the disk to give this guest its own copy.")


def _of_conversions(migrant: Migrant, moved: Plan, target: Host) -> Iterator[Hindrance]:
    config, same_type = migrant.config, Message("Choose a storage of the same type.")
    for each in (each for each in moved.transfers if each.involves_pool):
        volume, space = each.volume, target.storages.get(storage_of(each.to), Space())
        sizes = [  # as the snapshots have recorded them
            size_bytes(parse_properties(values[key], "file").get("size", "")) or 0
            for values in config.snapshots.values()
            for key, named in snapshots.volumes(config, values)
            if named == volume
        ]
        if not target.converts_disks:
            cause = Message("{name} runs a release that cannot receive {volume}.", name=target.name, volume=volume)
            yield Hindrance(cause, Message("Update that node first."))
        elif adoption.is_adopted(config):
            cause = Message("The disks of an adopted VM must be files.")
            yield Hindrance(cause, Message("Convert it to a native VM first."))
        elif format_of(volume) == "subvol" and not each.by_zfs:
            cause = Message("{volume} is a ZFS dataset and can migrate only to ZFS.", volume=volume)
            yield Hindrance(cause, Message("Move the volume to another storage first."))
        elif sizes and config.kind is Kind.CONTAINER and not (on_pool(volume) and on_pool(each.to)):
            yield Hindrance(Message("The snapshots of {volume} cannot be converted.", volume=volume), same_type)
        elif not each.by_zfs and max(sizes, default=0) > each.image.size:
            cause = Message("{volume} has a snapshot that is larger than the disk.", volume=volume)
            yield Hindrance(cause, Message("Resize the disk, or delete that snapshot."))
        elif migrant.live and space.pool == "rbd":
            cause = Message("A running VM cannot migrate and move to Ceph at once.")
            yield Hindrance(cause, Message("Move the disk first, then migrate."))
        elif migrant.live and each.mirrored and each.image.size % space.size_step:
            cause = Message(
                "The size of {volume} is not a multiple of {step} MiB.", volume=volume, step=space.size_step >> 20
            )
            yield Hindrance(cause, Message("Resize the disk, or migrate it offline."))


def _of_storages(migrant: Migrant, moved: Plan, target: Host, missing: tuple[str, ...]) -> Iterator[Hindrance]:
    way_out = Message("Choose another storage, or change this one at Datacenter → Storage.")
    for name in missing:
        yield Hindrance(
            Message("The storage '{name}' is not available on node '{node}'.", name=name, node=target.name), way_out
        )
    for name in sorted({storage_of(each.to) for each in moved.transfers} - set(missing)):
        if migrant.config.kind is Kind.CONTAINER:
            if "rootdir" not in target.storages[name].content:
                yield Hindrance(Message("Storage {name} does not allow container volumes.", name=name), way_out)
        elif "images" not in target.storages[name].content:
            yield Hindrance(Message("Storage {name} does not allow VM disks.", name=name), way_out)
    for name, size in moved.room().items():
        if name not in missing and (room := target.storages[name].room) is not None and size > room:
            cause = Message(
                "The disks take {size} MiB, and {name} has {room} MiB left on {node}.",
                size=size >> 20,
                name=name,
                room=room >> 20,
                node=target.name,
            )
            yield Hindrance(cause, Message("Free up space there, or choose another storage."))


def _of_processor(migrant: Migrant, source: Host, target: Host) -> Iterator[Hindrance]:
    if (cpu := migrant.cpu) is None:
        return
    if cpu.running and cpu.kvm and not target.kvm:
        yield Hindrance(
            Message("KVM is not available on {name}.", name=target.name),
            Message("Shut down the VM and migrate it offline."),
        )
        return
    if target.cpu_refusals is not None:
        reason = target.cpu_refusals.get(cpu.key, "")
    else:
        reason = estimated_refusal(cpu, source.processor, target.processor) if cpu.kvm and target.kvm else ""
        if cpu.multicore and cpu.model != HOST and source.qemu < REPORTS_TOPOLOGY_SINCE <= target.qemu:
            cause = Message(
                "{name} runs a release that cannot receive a VM with several cores from an older QEMU.",
                name=target.name,
            )
            yield Hindrance(cause, Message("Update that node first."))
    if reason:
        yield Hindrance(
            Message("{name} cannot provide the VM's CPU. {reason}", name=target.name, reason=reason),
            Message(
                "Set the CPU type to {model} without extra flags. A running VM then needs a reboot.",
                model=common_model([source.processor, target.processor]),
            ),
        )


def _losses(moved: Plan, target: Host) -> Iterator[Hindrance]:
    for each in moved.transfers:
        is_sent = each.by_zfs and (each.replicated or not each.mirrored)
        if each.replicated:
            yield from each.image.foreign.left_behind(each.volume)
        yield from each.image.foreign.losses(
            each.volume, by_zfs_send=is_sent, sets_properties=target.sets_zfs_properties
        )


def _of_memory(migrant: Migrant, target: Host) -> Iterator[Hindrance]:
    if migrant.running and migrant.memory > target.memory_free:
        needs, left = migrant.memory >> 20, max(target.memory_free, 0) >> 20
        cause = Message(
            "The guest needs {needs} MiB of memory, and {name} has {left} MiB left.",
            needs=needs,
            name=target.name,
            left=left,
        )
        yield Hindrance(cause, Message("Migrate or shut down a guest on that node."))


def _of_iothreads(migrant: Migrant, source: Host, target: Host) -> Iterator[Hindrance]:
    if migrant.live and brings_unsafe_iothreads(migrant.config.main, source.qemu, target.qemu):
        yield Hindrance(
            Message("The QEMU version on {name} is too old for IO threads.", name=target.name),
            Message("Update that node first."),
        )


def _warnings(migrant: Migrant, source: Host, target: Host) -> Iterator[Hindrance]:
    if not migrant.live:
        return
    if target.qemu[:2] < source.qemu[:2]:
        yield Hindrance(
            Message("{name} has an older QEMU, which may reject the VM.", name=target.name),
            Message("Update that node first."),
        )
    if migrant.cpu and migrant.cpu.kvm and source.processor.vendor != target.processor.vendor:
        cause = Message("{name} has a different CPU vendor, which can crash the guest.", name=target.name)
        yield Hindrance(cause, Message("Shut down the VM and migrate it offline."))
