"""The domain XML for host devices, shared directories and huge pages. Pure."""

from __future__ import annotations

import re
from collections.abc import Mapping
from xml.etree import ElementTree as ET

from cluster.guests.elements import add, add_address, child, on_off, override
from cluster.guests.passthrough import PassedPci, Passthrough, SharedFolder, UsbAddress
from cluster.guests.slots import Slot

_USB_BUS = "1"  # the chipset's controller is 0


def add_passthrough(
    domain: ET.Element, passed: Passthrough, express_slots: Mapping[str, Slot], order: Mapping[str, str]
) -> None:
    devices = child(domain, "devices")
    for device in passed.pci:
        _add_pci(domain, device, express_slots.get(device.key, device.slot), order.get(device.key))
    if passed.usb_slot is not None:
        controller = add(devices, "controller", type="usb", index=_USB_BUS, model="qemu-xhci", ports="15")
        add_address(controller, passed.usb_slot)
    devices.extend([_usb(key, address, order.get(key)) for key, address in passed.usb.items()])
    for folder in passed.folders:
        _add_folder(devices, folder)
    if passed.page_kib or passed.folders:
        backing = child(domain, "memoryBacking")
        if passed.page_kib:  # through hugetlbfs, because AppArmor denies a memfd with huge pages
            add(add(backing, "hugepages"), "page", size=str(passed.page_kib), unit="KiB")
        else:
            add(backing, "source", type="memfd")
        if passed.folders:
            add(backing, "access", mode="shared")


def usb_xml(key: str, address: UsbAddress) -> str:
    return ET.tostring(_usb(key, address, None), encoding="unicode")


def _usb(key: str, address: UsbAddress, order: str | None) -> ET.Element:
    element = ET.Element("hostdev", mode="subsystem", type="usb")
    add(add(element, "source"), "address", bus=str(address[0]), device=str(address[1]))
    if order is not None:
        add(element, "boot", order=order)
    add(element, "alias", name=f"ua-{key}")
    add(element, "address", type="usb", bus=_USB_BUS, port=str(int(key.removeprefix("usb")) + 1))
    return element


def _add_pci(domain: ET.Element, device: PassedPci, slot: Slot | None, order: str | None) -> None:
    for function, address in enumerate([device.mdev] if device.mdev else device.functions):
        element = add(child(domain, "devices"), "hostdev", mode="subsystem")
        if device.mdev:
            element.attrib |= {"type": "mdev", "model": "vfio-pci"}
            add(add(element, "source"), "address", uuid=address)
        else:
            element.attrib |= {"type": "pci", "managed": "yes" if device.managed else "no"}
            parts = zip(("domain", "bus", "slot", "function"), re.split("[:.]", address), strict=True)
            add(add(element, "source"), "address", **{name: f"0x{part}" for name, part in parts})
        add(element, "alias", name=f"ua-{device.key}-{function}" if function else f"ua-{device.key}")
        add_address(element, slot, function, multifunction=not function and len(device.functions) > 1)
        if function:
            continue
        if device.rom_file or not device.rom_bar:
            add(element, "rom", bar=on_off(device.rom_bar), **({"file": device.rom_file} if device.rom_file else {}))
        if order is not None:
            add(element, "boot", order=order)
        override(domain, f"ua-{device.key}", device.properties)


def _add_folder(devices: ET.Element, folder: SharedFolder) -> None:
    element = add(devices, "filesystem", type="mount", accessmode="passthrough")
    add(element, "driver", type="virtiofs", queue="1024")
    binary = add(element, "binary", **({"xattr": "on"} if folder.xattr else {}))
    if folder.cache:
        add(binary, "cache", mode=folder.cache)
    add(element, "source", dir=folder.path)
    add(element, "target", dir=folder.tag)
    add_address(element, folder.slot)
