"""Names for the PCI and USB devices through which a VM gets disks, such as "PCI 0000:03:00". Pure."""

from __future__ import annotations

import re
from collections.abc import Mapping

_PCI_FUNCTION = re.compile(r"[0-9a-f]{4,}:[0-9a-f]{2}:[0-9a-f]{2}\.[0-7]")


def of_entry(kind: str, entry: Mapping[str, str]) -> list[str]:
    """`entry` is in the terms of a resource mapping."""
    if kind == "usb":
        return [_usb(entry.get("id", "").lower().replace("0x", ""), entry.get("path", ""))]
    addresses = re.findall(r"[^;\s]+", entry.get("path", "").lower())
    return [f"PCI {each}" if each.count(":") > 1 else f"PCI 0000:{each}" for each in addresses]


def of_pci_path(path: str) -> set[str]:
    """For a disk's path in sysfs. An address without a function means all functions."""
    return {f"PCI {name}" for each in _PCI_FUNCTION.findall(path)[-1:] for name in (each, each[:-2])}


def of_usb_device(id_: str, port: str) -> set[str]:
    return {_usb(id_, ""), _usb("", port), _usb(id_, port)}


def _usb(id_: str, port: str) -> str:
    return " ".join(filter(None, ("USB", id_, port)))
