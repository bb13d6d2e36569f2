"""Finds the devices that a setting or a mapping means, and refuses those that a VM must not get. Pure."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence

from cluster.devices.model import USB_HUB, PciDevice, UsbDevice
from cluster.errors import Conflict, NotFound
from cluster.message import Message, joined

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
    """These functions and the other members of their IOMMU groups."""
    groups = {each.group for each in functions} - {-1}
    return [each for each in devices if each in functions or (each.group in groups and not each.is_bridge)]


def virtual_functions_of(devices: Sequence[PciDevice], functions: Sequence[PciDevice]) -> list[PciDevice]:
    """Those that vanish when the host's drivers release the functions' groups. They have IOMMU groups of their own."""
    addresses = {one for each in group_of(devices, functions) for one in each.virtual_functions}
    return [each for each in devices if each.address in addresses]


def lost_with(devices: Sequence[PciDevice], functions: Sequence[PciDevice]) -> list[PciDevice]:
    """All that the host loses with these functions."""
    return group_of(devices, functions) + virtual_functions_of(devices, functions)


def host_conflict(devices: Sequence[PciDevice], functions: Sequence[PciDevice]) -> str:
    """Why the host cannot give these functions up; empty if it can."""
    used = next((each for each in lost_with(devices, functions) if each.host_use), None)
    if used is None:
        return ""
    if used not in group_of(devices, functions):
        return joined([_removes_function(used, used.host_use), used.use_reason])
    refusal = Message(
        "{address} cannot be passed through: its IOMMU group holds {name}, which the host uses.",
        address=functions[0].address,
        name=used.host_use,
    )
    return joined([refusal, used.use_reason])


def check_passable(devices: Sequence[PciDevice], functions: Sequence[PciDevice], holders: Mapping[str, int]) -> None:
    """`holders` are the VMs that have devices, by address. Raises Conflict."""
    if any(each.group < 0 for each in functions):
        raise Conflict(
            Message("This node has no active IOMMU. Enable VT-d or AMD-Vi, and on Intel boot with intel_iommu=on.")
        )
    if reason := host_conflict(devices, functions):
        raise Conflict(reason)
    for address in (each.address for each in lost_with(devices, functions) if each.address in holders):
        raise Conflict(Message("VM {guest_id} is using {address}.", guest_id=holders[address], address=address))
    for each in virtual_functions_of(devices, functions):
        if "vfio" in each.driver:  # for a VM that Quire does not manage
            raise Conflict(_removes_function(each, each.driver))


def check_combination(devices: Sequence[PciDevice], functions: Sequence[PciDevice], guest_id: int) -> None:
    """`functions` are all that one VM gets. Raises Conflict."""
    for each in virtual_functions_of(devices, functions):
        if each in functions:
            raise Conflict(_removes_function(each, f"VM {guest_id}"))


def _removes_function(function: PciDevice, user: str) -> str:
    return Message(
        "Passing the device through would remove its virtual function {address}, which is in use ({user}).",
        address=function.address,
        user=user,
    )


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
    refusal = Message("The host uses this USB device as {name}.", name=device.host_use)
    return device.host_use and joined([refusal, device.use_reason])


def _plain(id_: str) -> str:
    return id_.lower().replace("0x", "")
