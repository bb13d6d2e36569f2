"""A machine as libvirt reads it: its domain XML, made anew at every start. Pure.

What a path of this node is (sockets of consoles and of the agent) is handed in; everything else is `machine.py`'s.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path
from xml.etree import ElementTree as ET

from cluster.errors import InvalidInput
from cluster.guests.board import add_board
from cluster.guests.buses import add_buses
from cluster.guests.cpu_xml import add_cpu
from cluster.guests.disk_xml import add_controller, add_disk, add_overrides
from cluster.guests.elements import add, add_address
from cluster.guests.firmware import add_firmware
from cluster.guests.machine import Machine
from cluster.guests.nics import add_nic
from cluster.guests.passthrough_xml import add_passthrough
from cluster.guests.slots import slot_of

NAME = "quire-{}"
_VGA = {"std": "vga", "qxl": "qxl", "qxl2": "qxl", "qxl3": "qxl", "qxl4": "qxl", "virtio": "virtio",
        "virtio-gl": "virtio", "cirrus": "cirrus", "vmware": "vmvga", "none": "none"}  # fmt: skip


def domain_xml(machine: Machine, sockets: Path) -> str:
    """`sockets`: the folder on the node for this guest's sockets. Raises InvalidInput for what libvirt has not."""
    if machine.arch != "x86_64":
        raise InvalidInput(
            f"The architecture {machine.arch} is not supported: Quire runs x86_64 VMs only.",
            fields={"arch": "must be x86_64"},
        )
    root = ET.Element("domain", type="kvm" if machine.kvm else "qemu")
    add(root, "name", NAME.format(machine.guest_id))
    if machine.uuid:
        add(root, "uuid", machine.uuid)
    add(root, "title", machine.name)
    if machine.vmgenid and machine.vmgenid not in ("0", "1"):
        add(root, "genid", machine.vmgenid)
    add(root, "memory", str(machine.memory_mib), unit="MiB")
    if not machine.ksm:
        add(add(root, "memoryBacking"), "nosharepages")
    _iothreads(root, machine)
    add(add(root, "os"), "type", "hvm", arch="x86_64", machine=machine.type.name)
    features = add(root, "features")
    if machine.acpi:
        add(features, "acpi")
    add(features, "apic")
    add_cpu(root, machine.cpu, kvm=machine.kvm)
    add(root, "on_poweroff", "destroy")
    add(root, "on_reboot", "restart" if machine.reboot else "destroy")
    add(root, "on_crash", "destroy")
    devices = add(root, "devices")
    express_slots = add_buses(devices, machine)
    _devices(devices, machine, sockets)
    add_passthrough(root, machine.passthrough, express_slots, _boot_indexes(machine))
    add_board(root, machine.board)
    add_firmware(root, machine.firmware)
    add_overrides(root, machine.disks, machine.q35)
    ET.indent(root)
    return ET.tostring(root, encoding="unicode")


def device_xml(machine: Machine, key: str, order: Mapping[str, str] | None = None) -> list[str]:
    """The device of one key, preceded by its own controller if it has one. `order` overrides the boot indexes."""
    order = _boot_indexes(machine) if order is None else order
    devices = ET.Element("devices")
    for disk in machine.disks:
        if disk.key == key:
            if disk.bus == "scsi" and machine.controllers[0].single:
                add_controller(devices, next(each for each in machine.controllers if each.index == disk.controller))
            # Hotplug ignores overrides, but libvirt passes a serial number on as the device ID.
            serial = disk.serial if disk.is_cdrom else disk.serial or disk.device_id
            add_disk(devices, replace(disk, serial=serial), order.get(key), machine.q35)
    for network in machine.networks:
        if network.key == key:
            add_nic(devices, network, order.get(key))
    return [ET.tostring(device, encoding="unicode") for device in devices]


def _boot_indexes(machine: Machine) -> dict[str, str]:
    return {key: str(number) for number, key in enumerate(machine.boot, 1)}


def _iothreads(root: ET.Element, machine: Machine) -> None:
    if threads := [disk.iothread for disk in machine.disks if disk.iothread]:
        add(root, "iothreads", str(len(threads)))
        ids = add(root, "iothreadids")
        for thread in threads:
            add(ids, "iothread", id=str(thread))


def _devices(devices: ET.Element, machine: Machine, sockets: Path) -> None:
    order = _boot_indexes(machine)
    for disk in machine.disks:
        add_disk(devices, disk, order.get(disk.key), machine.q35)
    for controller in machine.controllers:
        add_controller(devices, controller)
    for network in machine.networks:
        add_nic(devices, network, order.get(network.key))
    for number in machine.serials:
        serial = add(devices, "serial", type="unix")
        add(serial, "source", mode="bind", path=str(sockets / f"serial{number}"))
        add(serial, "target", port=str(number))
    if machine.agent:
        channel = add(devices, "channel", type="unix")
        add(channel, "source", mode="bind", path=str(sockets / "agent"))
        add(channel, "target", type="virtio", name="org.qemu.guest_agent.0")
    if machine.tablet:
        add(devices, "input", type="tablet", bus="usb")
    _screen(devices, machine)
    balloon = add(devices, "memballoon", model="virtio" if machine.balloon else "none")
    if machine.balloon:
        balloon.set("freePageReporting", "on")
        add(balloon, "stats", period="10")
        add_address(balloon, slot_of("balloon0", machine.q35))


def _screen(devices: ET.Element, machine: Machine) -> None:
    """A machine whose screen is a serial line has no other."""
    has_none = machine.vga == "none" or machine.vga.startswith("serial")
    if not has_none:
        keymap = {"keymap": machine.keymap} if machine.keymap else {}
        add(add(devices, "graphics", type="vnc", sharePolicy="ignore", **keymap), "listen", type="none")
    video = add(devices, "video")
    model = "none" if has_none else _VGA.get(machine.vga)
    if model is None:
        raise InvalidInput("This display type is not supported.", fields={"vga": f"one of {', '.join(_VGA)}"})
    add(video, "model", type=model, **({"vram": str(machine.vga_mib * 1024)} if machine.vga_mib else {}))
    if not has_none:
        add_address(video, slot_of("vga", machine.q35))
