"""PCI and USB devices. IDs are written like `8086:1520`."""

from __future__ import annotations

from dataclasses import dataclass

USB_HUB = 9


@dataclass(frozen=True, slots=True)
class MediatedType:
    name: str
    available: int
    description: str


@dataclass(frozen=True, slots=True)
class PciDevice:
    """`group` is the IOMMU group, or -1. `host_use` names a disk or network interface on it that the host uses,
    and `use_reason` explains the use of a disk. `virtual_functions` are the addresses of its SR-IOV functions."""

    address: str
    id: str
    subsystem_id: str
    class_code: str
    group: int
    vendor_name: str = ""
    name: str = ""
    driver: str = ""
    host_use: str = ""
    mediated: tuple[MediatedType, ...] = ()
    use_reason: str = ""
    virtual_functions: tuple[str, ...] = ()

    @property
    def is_bridge(self) -> bool:
        return self.class_code.startswith("0604")


@dataclass(frozen=True, slots=True)
class UsbDevice:
    """`port` is like `1-2.3`. The device gets a new `number` each time it is plugged in."""

    port: str
    bus: int
    number: int
    id: str
    class_code: int = 0
    speed: str = ""
    manufacturer: str = ""
    product: str = ""
    serial: str = ""
    host_use: str = ""
    use_reason: str = ""
