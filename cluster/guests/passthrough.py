"""How a VM presents the host resources that its node has assigned to it. Pure."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from cluster.guests.firmware import is_uefi
from cluster.guests.host_resources import HostResource, host_resources
from cluster.guests.layout import Layout, layout_of
from cluster.guests.properties import is_true
from cluster.guests.schema.vm_devices import ROM_FILE
from cluster.guests.slots import Slot, slot_of
from cluster.guests.values import Warn, optional

ROM_FOLDER = "/usr/share/kvm"
_IDS = ("vendor-id", "device-id", "sub-vendor-id", "sub-device-id")
# Devices behind a further bridge would renumber the buses of a legacy q35 VM, so they use these root bus slots.
_LEGACY_ROOT_SLOTS = dict(
    zip(
        (*(f"hostpci{n}" for n in range(4, 16)), *(f"virtiofs{n}" for n in range(10)), "xhci"),
        (*range(4, 16), *range(18, 28), 29),
        strict=True,
    )
)

UsbAddress = tuple[int, int]  # bus and device number


@dataclass(slots=True)
class Assigned:
    """By config key. `pci` has the addresses of all functions, `mdev` a UUID, and `usb` only plugged-in devices."""

    pci: dict[str, list[str]] = field(default_factory=dict)
    mdev: dict[str, str] = field(default_factory=dict)
    usb: dict[str, UsbAddress] = field(default_factory=dict)
    folders: dict[str, str] = field(default_factory=dict)
    page_kib: int = 0  # of huge pages


@dataclass(frozen=True, slots=True)
class PassedPci:
    key: str
    functions: Sequence[str]
    mdev: str
    express: bool
    slot: Slot | None
    managed: bool
    rom_bar: bool
    rom_file: str
    properties: Mapping[str, int]  # of QEMU's device


@dataclass(frozen=True, slots=True)
class SharedFolder:
    path: str
    tag: str
    cache: str
    xattr: bool
    slot: Slot | None


@dataclass(frozen=True, slots=True)
class Passthrough:
    pci: tuple[PassedPci, ...]
    folders: tuple[SharedFolder, ...]
    usb: Mapping[str, UsbAddress]
    usb_slot: Slot | None  # of the controller, if there is one
    has_primary_gpu: bool
    page_kib: int

    @property
    def slots(self) -> list[Slot | None]:
        return [*(each.slot for each in self.pci), *(each.slot for each in self.folders), self.usb_slot]


def describe_passthrough(values: Mapping[str, str], assigned: Assigned, q35: bool, warn: Warn) -> Passthrough:
    pci, has_usb = host_resources(values, "pci"), bool(host_resources(values, "usb"))
    folders = (
        SharedFolder(
            path=assigned.folders[each.key],
            tag=each.mapping,
            cache={"always": "always", "never": "none"}.get(each.options.get("cache", ""), ""),
            xattr=is_true(each.options.get("expose-xattr")),
            slot=_slot(each.key, values, q35),
        )
        for each in host_resources(values, "dir")
        if each.key in assigned.folders
    )
    return Passthrough(
        pci=tuple(_pci(each, values, assigned, q35, warn) for each in pci),
        folders=tuple(folders),
        usb=assigned.usb,
        usb_slot=_slot("xhci", values, q35) if has_usb else None,
        has_primary_gpu=any(is_true(each.options.get("x-vga")) for each in pci),
        page_kib=assigned.page_kib,
    )


def _pci(resource: HostResource, values: Mapping[str, str], assigned: Assigned, q35: bool, warn: Warn) -> PassedPci:
    key, options = resource.key, resource.options
    express = is_true(options.get("pcie"))
    if express and not q35:
        warn(f"{key}: pcie is ignored because it needs the machine type q35.")
        express = False
    ids = {name: optional(options, name, "0x[0-9a-fA-F]{4}", warn, key) for name in _IDS}
    properties = {f"x-pci-{name}": int(text, 16) for name, text in ids.items() if text}
    if is_true(options.get("x-vga")) and not is_uefi(values):  # UEFI does not use the legacy VGA ranges
        properties["x-vga"] = True
    rom = optional(options, "romfile", ROM_FILE, warn, key)
    return PassedPci(
        key=key,
        functions=assigned.pci.get(key, ()),
        mdev=assigned.mdev.get(key, ""),
        express=express,
        slot=None if express else _slot(key, values, q35),
        managed=options.get("driver") != "keep",
        rom_bar=is_true(options.get("rombar"), True),
        rom_file=rom and f"{ROM_FOLDER}/{rom}",
        properties=properties,
    )


def _slot(device: str, values: Mapping[str, str], q35: bool) -> Slot | None:
    if q35 and device in _LEGACY_ROOT_SLOTS and layout_of(values) is Layout.LEGACY:
        return Slot(0, _LEGACY_ROOT_SLOTS[device])
    return slot_of(device, q35)
