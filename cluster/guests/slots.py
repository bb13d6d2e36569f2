"""Where on its PCI buses a machine has each device.

A guest knows its cards by their places (`ens18` is slot 18 of the first bus), so a machine that comes from a Proxmox VE
cluster must find them where they were; the numbers are that program's. Pure.
"""

from __future__ import annotations

from dataclasses import dataclass

from cluster.guests.keys import series_of

# The bus and slot of a device, and of the first of a series. On q35 the same buses hang behind a bridge.
_SINGLE = {
    "vga": (0, 2), "balloon0": (0, 3), "watchdog": (0, 4), "scsihw0": (0, 5), "scsihw1": (0, 6), "ahci0": (0, 7),
    "qga0": (0, 8), "spice": (0, 9), "xhci": (1, 27), "rng0": (1, 29), "audio0": (2, 12), "scsihw2": (4, 1),
    "scsihw3": (4, 2), "scsihw4": (4, 3),
}  # fmt: skip
# series: (from which number on, bus, first slot), the highest first
_SERIES = {
    "virtio": ((6, 2, 1), (0, 0, 10)),
    "net": ((6, 1, 1), (0, 0, 18)),
    "hostpci": ((4, 2, 13), (2, 0, 27), (0, 0, 16)),
    "virtioscsi": ((0, 3, 1),),
    "virtiofs": ((7, 4, 16), (0, 2, 25)),  # Proxmox VE leaves these to QEMU
}
# Where the bridge to each further bus is.
BRIDGES = {1: (0, 30), 2: (0, 31), 3: (0, 5), 4: (1, 28)}
ROOT_PORTS = 4  # of q35, before its bridge
Q35_FIRST_BUS = ROOT_PORTS + 2  # behind the root, its ports and the bridge from PCI Express to PCI


@dataclass(frozen=True, slots=True)
class Slot:
    bus: int
    slot: int


def slot_of(device: str, q35: bool) -> Slot | None:
    """Of a config key or one of this module's names; None where the hypervisor may choose."""
    if q35 and device == "vga":
        return Slot(0, 1)
    found = _SINGLE.get(device)
    series = series_of(device)
    if found is None and series is not None and series[0] in _SERIES:
        name, number = series
        start, bus, first = next(each for each in _SERIES[name] if number >= each[0])
        found = (bus, first + number - start)
    return Slot(found[0] + (Q35_FIRST_BUS if q35 else 0), found[1]) if found else None


def bridges_for(buses: set[int]) -> dict[int, Slot]:
    """The further buses that must be there so that these are, each with the place of its bridge."""
    needed = set(buses)
    for bus in sorted(buses, reverse=True):
        while bus in BRIDGES:
            needed.add(bus)
            bus = BRIDGES[bus][0]
    return {bus: Slot(*BRIDGES[bus]) for bus in sorted(needed) if bus in BRIDGES}
