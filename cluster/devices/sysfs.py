"""Reads and changes the host's devices and huge page pools through sysfs. Blocking."""

from __future__ import annotations

import contextlib
import re
import socket
from collections.abc import Mapping
from functools import lru_cache
from pathlib import Path
from typing import Any

import psutil

from cluster.devices.model import MediatedType, PciDevice, UsbDevice
from cluster.errors import Unavailable
from cluster.host_disks import usage
from cluster.host_disks.facts import read_device, usage_facts
from cluster.message import Message
from cluster.process import blocking
from cluster.process.base import SYSTEM_ENVIRONMENT

PCI_NAMES = Path("/usr/share/misc/pci.ids")
ROUTES_S = 30.0


class Sysfs:
    """Changes raise OSError. `guest_paths` has the guest of each path below /dev that a config names."""

    def __init__(self, root: Path = Path("/sys")) -> None:
        self._root, self._pci = root, root / "bus/pci/devices"

    def pci(self, guest_paths: Mapping[str, int]) -> list[PciDevice]:
        ids = {each: _id(each, "vendor", "device") for each in sorted(self._pci.glob("*"))}
        names, used = _pci_names(frozenset(ids.values())), self._in_use(guest_paths)
        return [
            PciDevice(
                address=path.name,
                id=id_,
                subsystem_id=_id(path, "subsystem_vendor", "subsystem_device"),
                class_code=_read(path / "class").removeprefix("0x"),
                group=int(_link(path / "iommu_group") or -1),
                vendor_name=names.get(id_[:4], ""),
                name=names.get(id_, ""),
                driver=_link(path / "driver"),
                host_use=(use := _use_below(path, used))[0],
                use_reason=use[1],
                virtual_functions=tuple(sorted(map(_link, path.glob("virtfn*")))),
                mediated=tuple(
                    MediatedType(each.name, int(_read(each / "available_instances") or 0), _read(each / "description"))
                    for each in sorted(path.glob("mdev_supported_types/*"))
                ),
            )
            for path, id_ in ids.items()
        ]

    def usb(self, guest_paths: Mapping[str, int], *, with_use: bool = True) -> list[UsbDevice]:
        """Without the root hubs. Finding the host's use opens every disk, so a poll leaves it out."""
        used = self._in_use(guest_paths) if with_use else {}
        return [
            UsbDevice(
                port=path.name,
                bus=int(path.name.partition("-")[0]),
                number=int(number),
                id=_id(path, "idVendor", "idProduct"),
                class_code=int(_read(path / "bDeviceClass") or "0", 16),
                speed=_read(path / "speed"),
                manufacturer=_read(path / "manufacturer"),
                product=_read(path / "product"),
                serial=_read(path / "serial"),
                host_use=(use := _use_below(path, used))[0],
                use_reason=use[1],
            )
            for path in sorted(self._root.glob("bus/usb/devices/*-*"))
            if (number := _read(path / "devnum"))
        ]

    def unbind(self, address: str) -> None:
        (self._pci / address / "driver/unbind").write_text(address)

    def probe(self, address: str) -> None:
        """Give an unbound device to its usual driver."""
        (self._pci.parent / "drivers_probe").write_text(address)

    def create_mediated(self, address: str, type_: str, uuid: str) -> None:
        (self._pci / address / "mdev_supported_types" / type_ / "create").write_text(uuid)

    def mediated_parent(self, uuid: str) -> str:
        """The address of the PCI device that provides a mediated device."""
        return (self._root / "bus/mdev/devices" / uuid).resolve().parent.name

    def remove_mediated(self, uuid: str) -> None:
        if (file := self._root / "bus/mdev/devices" / uuid / "remove").exists():
            file.write_text("1")

    def has_pages(self, size_kib: int) -> bool:
        """libvirt needs a hugetlbfs mount for the size."""
        return bool(re.search(rf" hugetlbfs \S*pagesize={size_kib >> 10}M", _read(self._root.parent / "proc/mounts")))

    def free_pages(self, size_kib: int, node: str) -> int:
        """`node` is a NUMA node's number, or empty for the whole host."""
        pool = self._pool(size_kib, node)
        return int(_read(pool / "free_hugepages") or 0) - int(_read(pool / "resv_hugepages") or 0)

    def add_pages(self, size_kib: int, node: str, count: int) -> int:
        """Returns how many the kernel has added. A negative count frees pages."""
        file = self._pool(size_kib, node) / "nr_hugepages"
        before = int(file.read_text())
        file.write_text(str(max(before + count, 0)))
        return int(file.read_text()) - before

    def _pool(self, size_kib: int, node: str) -> Path:
        parent = f"devices/system/node/node{node}" if node else "kernel/mm"
        return self._root / parent / f"hugepages/hugepages-{size_kib}kB"

    def _in_use(self, guest_paths: Mapping[str, int]) -> dict[Path, tuple[str, str]]:
        """The disks and network interfaces that the host uses, by their device: the name, and for a disk the reason."""
        used: dict[Path, tuple[str, str]] = {}
        disks = {each: read_device(each.parent) for each in self._root.glob("block/*/device")}
        facts = usage_facts(list(disks.values()), guest_paths)
        for device, disk in disks.items():
            with contextlib.suppress(OSError):  # a hidden disk has no device file
                if reason := usage.obstacle(disk, facts, self._root.parent / "dev"):
                    # With NVMe multipath, the device is a subsystem that links to its controllers.
                    used |= {each.resolve(): (disk.name, reason) for each in (device, *device.glob("nvme*"))}
        for interfaces in self._pci.glob("*/net"):
            if not any(interfaces.glob("*")):  # sysfs lists only those of this namespace
                used[interfaces.parent.resolve()] = Message("a NIC in another network namespace"), ""
        by_label = psutil.net_if_addrs().items()  # an alias is labelled like eno1:0
        addressed = {label.partition(":")[0] for label, found in by_label if any(map(_is_configured, found))}
        sessions = _read(self._root.parent / "proc/net/pppoe").splitlines()[1:]
        active = addressed | _routed() | {line.split()[-1] for line in sessions}
        for device in self._root.glob("class/net/*/device"):
            if device.parent.name in active or any(device.parent.glob("upper_*")):
                used[device.resolve()] = device.parent.name, ""
        return used


def _routed() -> set[str]:
    """The interfaces that carry routes, as with BGP unnumbered. /proc/net/route omits other tables and next hops."""
    words = ("ip", "-oneline", "route", "show", "table", "all")
    try:
        routes = blocking.run(*words, timeout_s=ROUTES_S, environment=SYSTEM_ENVIRONMENT).check("ip").text
    except Unavailable as error:
        raise Unavailable(Message("Cannot read the host's routes: {error}", error=error.message)) from None
    added = (line for line in routes.splitlines() if " proto kernel" not in line)
    return {name for line in added for name in re.findall(r" dev (\S+)", line)}


def _is_configured(address: Any) -> bool:
    return address.family in (socket.AF_INET, socket.AF_INET6) and not address.address.startswith("fe80:")


def _use_below(device: Path, used: Mapping[Path, tuple[str, str]]) -> tuple[str, str]:
    real = device.resolve()
    return min((use for path, use in used.items() if path.is_relative_to(real)), default=("", ""))


@lru_cache(maxsize=1)
def _pci_names(ids: frozenset[str]) -> dict[str, str]:
    """Of these devices and their vendors."""
    names, vendor, vendors = {}, "", {each[:4] for each in ids}
    for line in _read(PCI_NAMES).splitlines():
        if line[:1] not in "\t#" and (vendor := line[:4]) in vendors:
            names[vendor] = line[6:]
        elif line.startswith("\t") and f"{vendor}:{line[1:5]}" in ids:
            names[f"{vendor}:{line[1:5]}"] = line[7:]
    return names


def _id(device: Path, *files: str) -> str:
    return ":".join(_read(device / each).removeprefix("0x") for each in files)


def _link(path: Path) -> str:
    return path.resolve().name if path.is_symlink() else ""


def _read(path: Path) -> str:
    """Empty for an attribute that the device lacks, and for a device that was just unplugged."""
    try:
        return path.read_text(errors="replace").strip()
    except OSError:
        return ""
