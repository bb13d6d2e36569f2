"""The facts that host checks are decided from. The defaults describe a host without problems."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Literal

WatchdogDevice = Literal[
    "unset", "missing", "softdog", "invalid", "busy", "passive", "unsuitable", "unproven", "usable"
]


@dataclass(frozen=True, slots=True)
class Platform:
    """The properties that nodes must share for live migration. Each is empty if unknown."""

    cpu_vendor: str = ""
    qemu: str = ""


@dataclass(frozen=True, slots=True)
class Kvm:
    """`extension` is the CPU flag vmx or svm, or empty. `works` is None if libvirt could not test KVM."""

    extension: str = "vmx"
    in_vm: bool = False
    has_device: bool = True
    works: bool | None = True


@dataclass(frozen=True, slots=True)
class Watchdog:
    """`softdog` means that HA has no other device. `passive` is an IPMI watchdog that is set not to reset the host,
    `unsuitable` any other that cannot, and `unproven` one whose timer cannot be read while softdog is not available.
    `problem` is HA's own error message."""

    path: str = "/dev/watchdog"
    device: WatchdogDevice = "usable"
    problem: str = ""
    has_softdog: bool = False


@dataclass(frozen=True, slots=True)
class FilterTable:
    """The `filter` table of one iptables variant, as `PROGRAM-save` prints it; None if it could not be read.
    `bridges` are those whose traffic br_netfilter passes through the table."""

    program: str
    saved: str | None
    bridges: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class GuestSupport:
    """The facts that matter only on a node that runs guests."""

    missing_packages: frozenset[str] = frozenset()
    libvirt_responds: bool = True
    lxcfs_mounted: bool = True
    kvm: Kvm = Kvm()
    watchdog: Watchdog = Watchdog()
    filter_tables: tuple[FilterTable, ...] = ()
    nfs3_storages: tuple[str, ...] = ()
    scanned_by_lvm: tuple[str, ...] = ()  # storages


@dataclass(frozen=True, slots=True)
class ArcLimit:
    """The bounds of ZFS's cache in bytes. `configured` is `zfs_arc_max`, which is 0 by default."""

    host_memory: int
    minimum: int
    maximum: int
    configured: int


@dataclass(frozen=True, slots=True)
class RaidArray:
    """A redundant Linux software RAID array. `recovery` is the progress of a rebuild, like "12.6"."""

    device: str
    disks: int
    working: int
    members: tuple[str, ...]
    recovery: str = ""

    @property
    def is_degraded(self) -> bool:
        return self.working < self.disks


@dataclass(frozen=True, slots=True)
class HostFacts:
    """`resolved` are the addresses of the node's name, and `in_hosts_file` those of them that /etc/hosts assigns to it.
    `synchronized` is None if the kernel does not report it. `guests` is None on a node that runs no guests."""

    name: str
    address: str
    resolved: tuple[str, ...]
    in_hosts_file: tuple[str, ...] = ()
    time_service: str = "chrony"
    installed_time_unit: str = ""
    synchronized: bool | None = True
    guests: GuestSupport | None = GuestSupport()
    arc: ArcLimit | None = None
    arrays: tuple[RaidArray, ...] = ()
