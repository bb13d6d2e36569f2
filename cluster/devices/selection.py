"""Finds the devices that a setting or a mapping means, and refuses those that a VM must not get. Pure."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence

from cluster.devices.model import USB_HUB, PciDevice, UsbDevice
from cluster.errors import Conflict, NotFound
from cluster.message import Message

_FUNCTIONS_MAX = 8


def functions_at(devices: Sequence[PciDevice], path: str) -> list[PciDevice]:
    """`path` is a list like `01:00;0000:02:00.1`. Raises NotFound, Conflict."""
    found = []
    for part in re.split(r"[;\s]+", path.lower().strip("; ")):
        address = part if part.count(":") > 1 else f"0000:{part}"
        if not (matching := [each for each in devices if address in (each.address, each.address[:-2])]):
            raise NotFound(Message("The PCI device {address} does not exist on this node.", address=part))
        found += matching
    if len(found) > _FUNCTIONS_MAX:
        raise Conflict(f"{path} names more than {_FUNCTIONS_MAX} functions.")
    return found


def mapped_functions(devices: Sequence[PciDevice], entry: Mapping[str, str]) -> list[PciDevice]:
    """Addresses shift when cards are added, so the entry's other facts must still match."""
    found = functions_at(devices, entry.get("path", ""))
    actual = {"id": found[0].id, "subsystem-id": found[0].subsystem_id, "iommugroup": str(found[0].group)}
    for name, value in actual.items():
        if _plain(entry.get(name, value)) != value:
            raise Conflict(
                Message(
                    "The {name} of {address} is now {value}. Check the device and update the mapping.",
                    name=name,
                    address=found[0].address,
                    value=value,
                )
            )
    return found


def group_of(devices: Sequence[PciDevice], functions: Sequence[PciDevice]) -> list[PciDevice]:
    """All that the host loses with these functions."""
    groups = {each.group for each in functions} - {-1}
    return [each for each in devices if each in functions or (each.group in groups and not each.is_bridge)]


def host_conflict(devices: Sequence[PciDevice], functions: Sequence[PciDevice]) -> str:
    """Why the host cannot give these functions up; empty if it can."""
    for each in group_of(devices, functions):
        if each.host_use:
            return Message(
                "{address} cannot be passed through: its IOMMU group holds {name}, which the host uses.",
                address=functions[0].address,
                name=each.host_use,
            )
    return ""


def check_passable(devices: Sequence[PciDevice], functions: Sequence[PciDevice], holders: Mapping[str, int]) -> None:
    """`holders` are the VMs that have devices, by address. Raises Conflict."""
    if any(each.group < 0 for each in functions):
        raise Conflict(
            Message("This node has no active IOMMU. Enable VT-d or AMD-Vi, and on Intel boot with intel_iommu=on.")
        )
    if reason := host_conflict(devices, functions):
        raise Conflict(reason)
    for address in (each.address for each in group_of(devices, functions) if each.address in holders):
        raise Conflict(Message("VM {guest_id} is using {address}.", guest_id=holders[address], address=address))


def check_mediated(device: PciDevice, type_: str) -> None:
    """Raises Conflict."""
    if type_ not in (free := [each.name for each in device.mediated if each.available]):
        raise Conflict(
            f"{device.address} has no free mediated device {type_}. Free types: {', '.join(free) or 'none'}."
        )


def usb_entry(host: str) -> dict[str, str]:
    """A setting's device in the terms of a mapping."""
    return {"id" if ":" in host else "path": host}


def matching_usb(devices: Sequence[UsbDevice], entry: Mapping[str, str]) -> list[UsbDevice]:
    return [
        each
        for each in devices
        if entry.keys() & {"id", "path"}
        and (_plain(entry.get("id", each.id)), entry.get("path", each.port)) == (each.id, each.port)
        and each.class_code != USB_HUB
    ]


def usb_conflict(device: UsbDevice) -> str:
    return device.host_use and Message("The host uses this USB device as {name}.", name=device.host_use)


def _plain(id_: str) -> str:
    return id_.lower().replace("0x", "")
