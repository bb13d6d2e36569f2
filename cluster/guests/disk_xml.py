"""The domain XML for a VM's disks and SCSI controllers. Pure."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace
from xml.etree import ElementTree as ET

from cluster.errors import InvalidInput
from cluster.guests.disks import Controller, Disk
from cluster.guests.elements import add, add_address, override
from cluster.guests.source import RbdImage, Source

_SCSI = {"lsi": "lsilogic", "lsi53c810": "lsilogic", "virtio-scsi-pci": "virtio-scsi", "pvscsi": "vmpvscsi",
         "megasas": "lsisas1078"}  # fmt: skip
_LETTERS = "abcdefghijklmnopqrstuvwxyz"


def add_disk(devices: ET.Element, disk: Disk, order: str | None, q35: bool) -> None:
    name = device_name(disk)
    if q35 and disk.bus in ("ide", "sata"):  # it has no IDE: those drives are on the board's own SATA controller
        disk = replace(disk, bus="sata", controller=0 if disk.bus == "ide" else 1)
    element = add(devices, "disk", type="file", device="cdrom" if disk.is_cdrom else "disk")
    driver = add(element, "driver", name="qemu", type=disk.source.format if disk.source else "raw")
    if disk.source is not None:
        driver.set("cache", disk.cache)
        if disk.source.rbd is None:
            driver.set("io", disk.aio)
        if not disk.is_cdrom:
            driver.set("discard", "unmap" if disk.discard else "ignore")
            driver.set("detect_zeroes", disk.detect_zeroes)
        add_source(element, disk.source)
    add(element, "target", dev=name, bus=disk.bus, **({"rotation_rate": "1"} if disk.ssd else {}))
    if disk.iothread and disk.bus == "virtio":
        driver.set("iothread", str(disk.iothread))
    _set_error_policy(driver, disk)
    if disk.limits:
        tune = add(element, "iotune")
        for limit, value in disk.limits.items():
            add(tune, limit, value)
    if disk.readonly:
        add(element, "readonly")
    _add_identity(element, disk)
    if order is not None:
        add(element, "boot", order=order)
    add(element, "alias", name=f"ua-{disk.key}")
    if disk.slot is not None:
        add_address(element, disk.slot)
    elif disk.bus == "ide":
        add(element, "address", type="drive", controller="0", bus=str(disk.unit // 2), unit=str(disk.unit % 2))
    else:
        add(element, "address", type="drive", controller=str(disk.controller), bus="0", target=str(disk.target),
             unit=str(disk.unit))  # fmt: skip


def add_source(disk: ET.Element, source: Source) -> None:
    """Also sets the disk's type."""
    disk.set("type", "network" if source.rbd else "block" if source.is_block else "file")
    if (image := source.rbd) is None:
        add(disk, "source", **{"dev" if source.is_block else "file": source.path})
        return
    element = add(disk, "source", protocol="rbd", name=f"{image.pool}/{image.image}")
    element.extend(_monitors(image))
    if image.secret:
        add(add(element, "auth", username=image.user), "secret", type="ceph", uuid=image.secret)


def update_monitors(domain: ET.Element, images: Iterable[RbdImage]) -> bool:
    """A VM's definition has the monitors of its first start. Returns whether any differ from those of `images`.

    The secret tells apart the images of two clusters that have the same name."""
    current = {(f"{each.pool}/{each.image}", each.secret): each for each in images}
    has_changed = False
    for source in domain.iterfind("devices/disk/source[@protocol='rbd']"):
        secret = source.find("auth/secret")
        image = current.get((source.get("name", ""), "" if secret is None else secret.get("uuid", "")))
        if image and [each.attrib for each in source.findall("host")] != [each.attrib for each in _monitors(image)]:
            source[:], has_changed = [*_monitors(image), *(each for each in source if each.tag != "host")], True
    return has_changed


def _monitors(image: RbdImage) -> list[ET.Element]:
    return [ET.Element("host", {"name": host} | ({"port": str(port)} if port else {})) for host, port in image.monitors]


def _set_error_policy(driver: ET.Element, disk: Disk) -> None:
    if disk.on_write_error:
        driver.set("error_policy", "enospace" if disk.on_write_error == "enospc" else disk.on_write_error)
    if disk.on_read_error or disk.on_write_error:  # libvirt would otherwise apply the write policy to reads
        driver.set("rerror_policy", disk.on_read_error or "report")


def _add_identity(element: ET.Element, disk: Disk) -> None:
    wwn = disk.wwn if disk.bus != "sata" else ""  # see add_overrides
    for tag, text in (("serial", disk.serial), ("wwn", wwn), ("vendor", disk.vendor), ("product", disk.product)):
        if text:
            add(element, tag, text)


def device_name(disk: Disk) -> str:
    """`sdb`, `sdab`: libvirt wants one for each disk, and no two alike."""
    number, letters = int(disk.key.removeprefix(disk.bus)), ""
    while number >= 0:
        letters = _LETTERS[number % 26] + letters
        number = number // 26 - 1
    return {"ide": "hd", "virtio": "vd", "sata": "sdz", "scsi": "sd"}[disk.bus] + letters


def add_controller(devices: ET.Element, controller: Controller) -> None:
    model = _SCSI.get(controller.model)
    if model is None:
        raise InvalidInput("This SCSI controller is not supported.", fields={"scsihw": f"one of {', '.join(_SCSI)}"})
    element = add(devices, "controller", type="scsi", index=str(controller.index), model=model)
    driver = {"iothread": controller.iothread, "queues": controller.queues}
    if any(driver.values()):
        add(element, "driver", **{name: str(value) for name, value in driver.items() if value})
    add_address(element, controller.slot)


def add_overrides(domain: ET.Element, disks: Iterable[Disk], q35: bool) -> None:
    for disk in disks:
        wwn = int(disk.wwn, 16) if disk.wwn and _is_sata(disk, q35) else 0
        properties: dict[str, str | int] = {"model": disk.model, "wwn": wwn, "device_id": disk.device_id}
        override(domain, f"ua-{disk.key}", {name: value for name, value in properties.items() if value})


def _is_sata(disk: Disk, q35: bool) -> bool:
    return disk.bus == "sata" or (q35 and disk.bus == "ide")
