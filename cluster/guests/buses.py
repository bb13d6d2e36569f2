"""The domain XML for a VM's PCI bridges and onboard controllers. Pure.

The firmware numbers buses in the order in which it finds them. libvirt fills every gap in the controller indexes with
a bus of its own, which renumbers the others, so the standard layout leaves no gap.
"""

from __future__ import annotations

from xml.etree import ElementTree as ET

from cluster.guests.elements import add, add_address
from cluster.guests.layout import Layout
from cluster.guests.machine import Machine
from cluster.guests.slots import Q35_FIRST_BUS, ROOT_PORTS, Slot, bridges_for, slot_of

_DMI = ROOT_PORTS + 1
_SPARE_BRIDGE = Slot(2, 11)  # for bus 3 on i440fx when a SCSI controller has its slot


def add_buses(devices: ET.Element, machine: Machine) -> dict[str, Slot]:
    """Returns the addresses of the PCI Express devices, by config key."""
    first = Q35_FIRST_BUS if machine.q35 else 0
    bridges = _bridges(machine, first)
    if machine.q35:
        for port in range(ROOT_PORTS):
            _add_root_port(devices, port + 1, 0x1C, port)
        add_address(add(devices, "controller", type="pci", index=str(_DMI), model="dmi-to-pci-bridge"), Slot(0, 30))
    for bus, place in sorted(bridges.items()):
        add_address(add(devices, "controller", type="pci", index=str(first + bus), model="pci-bridge"), place)
    if machine.layout is Layout.STANDARD:
        _add_onboard(devices, machine)
    return _express_slots(devices, machine, first + max(bridges, default=0) + 1)


def _bridges(machine: Machine, first: int) -> dict[int, Slot]:
    places = [
        *(each.slot for each in machine.disks),
        *(each.slot for each in machine.controllers),
        *(each.slot for each in machine.networks),
        *machine.passthrough.slots,
    ]
    used = {place.bus - first for place in places if place is not None}
    bridges = {bus: Slot(first + place.bus, place.slot) for bus, place in bridges_for(used).items()}
    if machine.layout is Layout.LEGACY:
        return bridges | ({0: Slot(_DMI, 1)} if machine.q35 else {})
    if machine.q35:
        return bridges | {bus: Slot(_DMI, bus + 1) for bus in range(4)}
    bridges |= bridges_for({1, 2, 3} if machine.scsi_hardware == "virtio-scsi-single" else {1, 2})
    return ({3: _SPARE_BRIDGE} if 4 in bridges else {}) | bridges


def _add_onboard(devices: ET.Element, machine: Machine) -> None:
    if machine.q35:
        add_address(add(devices, "controller", type="usb", index="0", model="ich9-ehci1"), Slot(0, 0x1D), 7)
        for number in range(3):
            companion = add(devices, "controller", type="usb", index="0", model=f"ich9-uhci{number + 1}")
            add(companion, "master", startport=str(2 * number))
            add_address(companion, Slot(0, 0x1D), number, multifunction=not number)
    if any(disk.bus == "sata" for disk in machine.disks):  # on q35, the chipset's own controller has the index 0
        sata = add(devices, "controller", type="sata", index=str(int(machine.q35)))
        add_address(sata, slot_of("ahci0", machine.q35))
    if machine.agent:
        add_address(add(devices, "controller", type="virtio-serial", index="0"), slot_of("qga0", machine.q35))


def _express_slots(devices: ET.Element, machine: Machine, next_index: int) -> dict[str, Slot]:
    """`hostpciN` is on root port N + 1. Ports beyond the chipset's four exist only when needed."""
    numbers = [int(each.key.removeprefix("hostpci")) for each in machine.passthrough.pci if each.express]
    indexes = {number: number + 1 for number in numbers}
    extra = {number - ROOT_PORTS for number in numbers if number >= ROOT_PORTS}
    for index, port in enumerate(sorted(extra | {port - port % 8 for port in extra}), next_index):  # with function 0
        _add_root_port(devices, index, 0x10 + port // 8, port % 8)
        indexes[port + ROOT_PORTS] = index
    return {f"hostpci{number}": Slot(indexes[number], 0) for number in numbers}


def _add_root_port(devices: ET.Element, index: int, slot: int, function: int) -> None:
    port = add(devices, "controller", type="pci", index=str(index), model="pcie-root-port")
    add_address(port, Slot(0, slot), function, multifunction=not function)
