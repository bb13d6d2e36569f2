"""Build the elements of a libvirt XML document."""

from __future__ import annotations

import re
from collections.abc import Mapping
from xml.etree import ElementTree as ET

from cluster.guests.slots import Slot

_QEMU = "{http://libvirt.org/schemas/domain/qemu/1.0}"
_CLEAN = re.compile("[^\t\n\r\u0020-\ud7ff\ue000-\ufffd\U00010000-\U0010ffff]")  # what XML 1.0 has no way to write


def add(parent: ET.Element, tag: str, text: str = "", **attributes: str) -> ET.Element:
    element = ET.SubElement(parent, tag, attributes)
    if text:
        element.text = _CLEAN.sub("\N{REPLACEMENT CHARACTER}", text)
    return element


def on_off(is_on: bool) -> str:
    return "on" if is_on else "off"


def add_address(device: ET.Element, slot: Slot | None, function: int = 0, *, multifunction: bool = False) -> None:
    """Without a slot, libvirt chooses the PCI address."""
    if slot is not None:
        place = {"bus": f"{slot.bus:#04x}", "slot": f"{slot.slot:#04x}", "function": f"{function:#x}"}
        add(device, "address", type="pci", **place, **({"multifunction": "on"} if multifunction else {}))


def child(parent: ET.Element, tag: str) -> ET.Element:
    """The existing element, or else a new one."""
    found = parent.find(tag)
    return add(parent, tag) if found is None else found


def override(domain: ET.Element, alias: str, properties: Mapping[str, str | int]) -> None:
    """Set QEMU properties of a device that libvirt has no element for. Hotplug does not apply them."""
    if properties:
        frontend = add(add(child(domain, f"{_QEMU}override"), f"{_QEMU}device", alias=alias), f"{_QEMU}frontend")
        for name, value in properties.items():
            type_ = {str: "string", int: "unsigned", bool: "bool"}[type(value)]
            text = str(value).lower() if type_ == "bool" else str(value)
            add(frontend, f"{_QEMU}property", name=name, type=type_, value=text)


def add_arguments(domain: ET.Element, *words: str) -> None:
    """Append to QEMU's command line."""
    for word in words:
        add(child(domain, f"{_QEMU}commandline"), f"{_QEMU}arg", value=word)
