"""The planner's inputs: the answers and the hardware. Pure."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field

from cluster.first_boot import identity
from cluster.first_boot.section import ClusterSection
from cluster.secret import Secret

Filter = Mapping[str, tuple[str, ...]]  # udev property → alternative patterns
VOLUME_GROUP = identity.GROUP
BLUESTORE, DAMAGED_TABLE = "ceph_bluestore", "a damaged partition table"  # among the signatures of a region


@dataclass(frozen=True)
class Addressing:
    cidr: str
    gateway: str = ""
    dns: tuple[str, ...] = ()


@dataclass(frozen=True)
class Network:
    static: Addressing | None = None  # None for DHCP
    filter: Filter = field(default_factory=dict)
    search: str = ""
    pinning: Mapping[str, str] | None = None  # MAC address → name; None if disabled


@dataclass(frozen=True)
class DiskSetup:
    filesystem: str
    names: tuple[str, ...] = ()
    filter: Filter = field(default_factory=dict)
    match_all: bool = False
    mirror: bool = False
    overwrite: bool = False
    overwrite_uuids: tuple[str, ...] = ()
    overwrite_until_s: float | None = None
    sizes_mib: Mapping[str, int] = field(default_factory=dict)  # the `lvm` keys


@dataclass(frozen=True)
class Answer:
    fqdn: str  # empty to take it from DHCP
    password: Secret
    network: Network
    disks: DiskSetup
    password_is_hashed: bool = False
    default_domain: str = ""
    keyboard: str = "en-us"
    timezone: str = "UTC"
    country: str = ""
    mailto: str = ""
    ssh_keys: tuple[str, ...] = ()
    power_off: bool = False
    reboot_on_error: bool = False
    hook_ordering: str = ""  # empty without a [first-boot] section
    cluster: ClusterSection = field(default_factory=ClusterSection)


@dataclass(frozen=True)
class Region:
    """A partition, or the disk itself. `signatures` are libblkid's types, and `name` is the GPT partition name."""

    signatures: tuple[str, ...] = ()
    label: str = ""
    group: str = ""
    partition_type: str = ""
    name: str = ""
    uuid: str = ""  # see cluster/first_boot/identity.py
    volume_tags: tuple[str, ...] = ()  # of the logical volumes on it
    hidden: bool = False  # the table lists this partition, but the kernel has rejected it
    error: str = ""  # why the other fields may be incomplete


@dataclass(frozen=True)
class Disk:
    name: str
    size_mib: int
    udev: Mapping[str, str] = field(default_factory=dict)
    regions: tuple[Region, ...] = ()
    sector_bytes: int = 512
    remote: bool = False
    obstacle: str = ""

    @property
    def path(self) -> str:
        return f"/dev/{self.name}"

    def partition(self, number: int) -> str:
        return f"{self.path}{'p' if self.name[-1].isdigit() else ''}{number}"


@dataclass(frozen=True)
class Lease:
    addressing: Addressing
    hostname: str = ""
    domain: str = ""
    url: Secret = field(default_factory=Secret)
    fingerprint: str = ""


@dataclass(frozen=True)
class Nic:
    name: str
    mac: str
    carrier: bool = False
    udev: Mapping[str, str] = field(default_factory=dict)
    lease: Lease | None = None

    @property
    def is_usb(self) -> bool:
        """On a server, this is the link to its BMC, which is always up and often offers a lease."""
        return self.udev.get("ID_BUS") == "usb"


@dataclass(frozen=True)
class Machine:
    disks: tuple[Disk, ...]
    nics: tuple[Nic, ...]
    memory_mib: int
    uefi: bool
    time_s: float
    kernel_options: tuple[str, ...] = ()
