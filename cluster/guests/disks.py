"""A VM's disks, optical drives and SCSI controllers, as its config requests them. Pure; `disk_xml.py` writes them."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from urllib.parse import unquote

from cluster.errors import InvalidInput
from cluster.guests.keys import is_drive, series_of
from cluster.guests.properties import Properties, is_true, parse_properties
from cluster.guests.slots import Slot, slot_of
from cluster.guests.source import Source
from cluster.guests.values import NUMBER, Warn, optional

DISKS_PER_LSI, DISKS_PER_SCSI = 7, 256
# IO threads are numbered by their disk, so that hotplug never reuses the thread of another one.
_FIRST_IOTHREAD = {"virtio": 1, "scsi": 101}
# QEMU 7.2 aborts when an NBD client disconnects from a disk with an IO thread (an assertion in
# nbd_blockdev_client_closed). Backups and migrations of local disks are such clients. QEMU 10.0 is not affected.
IOTHREADS_FROM = (10, 0)
_BUSES_OF_OPTIONS = {
    "wwn": ("ide", "sata", "scsi"),
    "model": ("ide",),
    "vendor": ("scsi",),
    "product": ("scsi",),
    "queues": ("scsi",),
    "iothread": ("scsi", "virtio"),
    "ssd": ("ide", "sata", "scsi"),
}
_LIMIT = re.compile(r"(iops|mbps|bps)(_rd|_wr|)(_max)?(_length)?")


@dataclass(frozen=True, slots=True)
class Disk:
    """`bus`: ide, sata, scsi or virtio; `unit` is the number on it. An optical drive may be empty.

    `iothread` is the ID of its IO thread, or 0. `limits` have libvirt's names and units.
    """

    key: str
    bus: str
    unit: int
    source: Source | None
    is_cdrom: bool = False
    readonly: bool = False
    cache: str = "none"
    aio: str = "threads"
    discard: bool = False
    detect_zeroes: str = "on"
    controller: int = 0
    target: int = 0
    device_id: str = ""  # appears in the guest's /dev/disk/by-id
    slot: Slot | None = None
    iothread: int = 0
    queues: int = 0
    ssd: bool = False
    serial: str = ""
    wwn: str = ""
    model: str = ""
    vendor: str = ""
    product: str = ""
    on_write_error: str = ""
    on_read_error: str = ""
    limits: Properties = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class Controller:
    """Of SCSI disks."""

    index: int
    model: str
    slot: Slot | None
    iothread: int = 0
    queues: int = 0
    single: bool = False  # it has one disk and comes and goes with it


def describe_disk(
    key: str, value: str, hardware: str, source_of: Callable[[str], Source], warn: Warn, *, q35: bool, qemu: str
) -> Disk:
    bus, unit = series_of(key) or ("", 0)
    given = _applicable(key, parse_properties(value, "file"), bus, hardware, warn)
    volume = given.get("file", "none")
    is_cdrom = given.get("media") == "cdrom"
    if not is_cdrom and volume in ("none", "cdrom"):
        raise InvalidInput(f"{key} has no volume and is not a CD/DVD drive.", fields={key: "needs a volume"})
    if volume == "cdrom":
        volume = "/dev/cdrom"
    source = None if volume == "none" else source_of(volume)
    discard = given.get("discard") == "on"
    return Disk(
        key=key,
        bus=bus,
        unit=unit % DISKS_PER_LSI if bus == "scsi" and hardware.startswith("lsi") else unit,
        source=source,
        is_cdrom=is_cdrom,
        readonly=is_cdrom or is_true(given.get("ro")),
        cache=given.get("cache", "writeback" if is_cdrom else "none"),
        aio=_aio(given.get("aio", "io_uring"), qemu, is_cdrom),
        discard=discard,
        detect_zeroes="off" if not is_true(given.get("detect_zeroes"), True) else "unmap" if discard else "on",
        controller=_controller_of(unit, hardware) if bus == "scsi" else 0,
        slot=slot_of(key, q35) if bus == "virtio" else None,
        iothread=_FIRST_IOTHREAD[bus] + unit if is_true(given.get("iothread")) else 0,
        queues=int(optional(given, "queues", NUMBER, warn, key) or 0),
        ssd=is_true(given.get("ssd")) and not is_cdrom,
        serial=unquote(given.get("serial", "")),
        wwn=optional(given, "wwn", "0x[0-9a-fA-F]{16}", warn, key),
        model=optional({"model": unquote(given.get("model", ""))}, "model", "[ -~]{1,40}", warn, key),
        vendor=optional(given, "vendor", "[ -~]{1,8}", warn, key),
        product=optional(given, "product", "[ -~]{1,16}", warn, key),
        on_write_error=optional(given, "werror", "enospc|ignore|report|stop", warn, key),
        on_read_error=optional(given, "rerror", "ignore|report|stop", warn, key),
        limits=_limits(key, given, warn),
    )


def in_standard_layout(disk: Disk, hardware: str, q35: bool) -> Disk:
    if disk.bus == "ide" and q35:  # the first drives of both channels come before the second ones
        return replace(disk, unit=disk.unit // 2 + 2 * (disk.unit % 2))
    if disk.bus != "scsi":
        return disk
    disk = replace(disk, device_id="" if disk.serial else f"drive-{disk.key}")
    return replace(disk, target=disk.unit, unit=0) if hardware == "pvscsi" else disk


def _applicable(key: str, given: Properties, bus: str, hardware: str, warn: Warn) -> Properties:
    """The options that this bus and controller support."""
    kept = {}
    for name, value in given.items():
        if bus not in _BUSES_OF_OPTIONS.get(name, (bus,)):
            reason = f"the {bus} bus does not support it"
        elif name in ("iothread", "queues") and bus == "scsi" and hardware != "virtio-scsi-single":
            reason = "it needs the SCSI controller virtio-scsi-single"
        else:
            kept[name] = value
            continue
        if value != "0":
            warn(f"{key}: {name} is ignored because {reason}.")
    return kept


def without_unsafe_iothread(disk: Disk, qemu: str, warn: Warn) -> Disk:
    if not disk.iothread or _version(qemu) >= IOTHREADS_FROM:
        return disk
    warn(f"{disk.key}: iothread is ignored because it needs QEMU 10.0 or later; older versions crash during backups.")
    return replace(disk, iothread=0)


def _limits(key: str, given: Properties, warn: Warn) -> Properties:
    limits = {}
    for name in given:
        match = _LIMIT.fullmatch(name)
        if match is None or not (value := optional(given, name, r"[0-9]{1,15}(\.[0-9]+)?", warn, key)):
            continue
        unit, direction, is_burst, is_length = match.groups()
        prefix = {"": "total", "_rd": "read", "_wr": "write"}[direction]
        suffix = "_sec_max_length" if is_length else "_sec_max" if is_burst else "_sec"
        factor = 2**20 if unit == "mbps" and not is_length else 1
        limits[f"{prefix}_{'iops' if unit == 'iops' else 'bytes'}{suffix}"] = str(round(float(value) * factor))
    return limits


def _aio(wanted: str, qemu: str, is_cdrom: bool) -> str:
    """Before 10.0.7 and 10.1.3, QEMU's io_uring can forget the rest of a short read, as at the end of a qcow2 during a
    snapshot, and waits for it for ever. An optical drive does without: a new disc is refused with another `aio` than
    the running machine has, which may be older than the node's QEMU."""
    version = _version(qemu)
    is_mended = (10, 0, 7) <= version < (10, 1) or version >= (10, 1, 3)
    return "threads" if wanted == "io_uring" and (is_cdrom or not is_mended) else wanted


def _version(qemu: str) -> tuple[int, ...]:
    return tuple(int(part) for part in qemu.split(".") if part)


def _controller_of(unit: int, hardware: str) -> int:
    if hardware == "virtio-scsi-single":
        return unit
    return unit // (DISKS_PER_LSI if hardware.startswith("lsi") else DISKS_PER_SCSI)


def describe_controllers(hardware: str, disks: tuple[Disk, ...], q35: bool) -> tuple[Controller, ...]:
    single = hardware == "virtio-scsi-single"
    model = "virtio-scsi-pci" if single else hardware
    name = "virtioscsi" if single else "scsihw"
    by_index = {disk.controller: disk for disk in disks if disk.bus == "scsi"}
    return tuple(
        Controller(index, model, slot_of(f"{name}{index}", q35), disk.iothread, disk.queues, single)
        for index, disk in sorted(by_index.items())
    )


def brings_unsafe_iothreads(
    values: Mapping[str, str], source_qemu: tuple[int, ...], target_qemu: tuple[int, ...]
) -> bool:
    """Whether a running VM would bring IO threads to a QEMU that crashes with them."""
    drives = (parse_properties(value, "file") for key, value in values.items() if is_drive(key))
    return source_qemu >= IOTHREADS_FROM > target_qemu and any(is_true(each.get("iothread")) for each in drives)
