"""The devices of a simulated node."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path

from cluster.devices.model import PciDevice, UsbDevice
from cluster.devices.sysfs import Sysfs

_PCI = (
    PciDevice("0000:01:00.0", "10de:2231", "10de:147e", "030000", 14, "NVIDIA Corporation", "GA102GL [RTX A5000]"),
    PciDevice("0000:01:00.1", "10de:1aef", "10de:147e", "040300", 14, "NVIDIA Corporation", "GA102 HD Audio"),
    PciDevice("0000:02:00.0", "8086:1521", "8086:0001", "020000", 15, "Intel Corporation", "I350", host_use="eno1"),
    PciDevice("0000:03:00.0", "1000:0097", "1000:30e0", "010700", 16, "Broadcom / LSI", "SAS3008"),
)
_USB = (UsbDevice("1-2", 1, 3, "10c4:ea60", 0, "12", "Silicon Labs", "CP2102N USB to UART Bridge"),)


class SimulatedSysfs(Sysfs):
    """No device has a driver, and huge pages never run out, so nothing needs to change."""

    def __init__(self) -> None:
        super().__init__(Path("/nonexistent"))

    def pci(self, guest_paths: Mapping[str, int]) -> list[PciDevice]:
        return list(_PCI)

    def usb(self, guest_paths: Mapping[str, int], *, with_use: bool = True) -> list[UsbDevice]:
        return list(_USB)

    def has_pages(self, size_kib: int) -> bool:
        return True

    def free_pages(self, size_kib: int, node: str) -> int:
        return 1 << 32
