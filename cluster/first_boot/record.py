"""A node's host settings, which the store keeps for its reinstallation. Pure."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from ipaddress import ip_address
from pathlib import PurePosixPath
from typing import Any

import msgspec
from msgspec.structs import replace

from cluster import codec
from cluster.corosync.names import is_literal
from cluster.errors import InvalidInput
from cluster.first_boot import identity, interfaces
from cluster.first_boot.section import Mount
from cluster.network.host.model import Interface, Layout, Link, Links
from cluster.network.host.topology import (
    FAMILIES,
    addressing,
    beneath,
    has_addresses,
    is_portless_bridge,
    lower,
    with_addressing,
)

BlockDevice = Mapping[str, Any]  # from `lsblk --json`
LSBLK_COLUMNS = "NAME,TYPE,FSTYPE,UUID,MOUNTPOINTS,FSROOTS"


class Disks(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    system: tuple[str, ...] = ()  # udev's ID_SERIAL of the disks that hold the root file system
    mirrored: bool = False  # also while one of the two disks has failed
    extended_group: bool = False  # the volume group pve also has volumes on other disks
    system_uuid: str = ""  # see identity.py
    mounts: tuple[Mount, ...] = ()
    other_mounts: tuple[str, ...] = ()  # those that the first boot cannot restore
    zfs_hostid: str = ""


class HostRecord(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    address: str = ""
    links: dict[int, str] = {}  # IP addresses, also where corosync.conf has names
    interfaces: tuple[Interface, ...] = ()
    stp_bridges: tuple[str, ...] = ()
    dns_servers: tuple[str, ...] = ()
    dns_search: tuple[str, ...] = ()
    timezone: str = "UTC"
    keyboard: str = ""  # in XKB's notation, like de or ch(fr)
    time_servers: tuple[str, ...] = ()
    disks: Disks = Disks()

    @property
    def layout(self) -> Layout:
        return {each.name: each for each in self.interfaces}


def path_of(node: str) -> str:
    return f"nodes/{node}/host-settings.json"


def encode(record: HostRecord) -> bytes:
    return msgspec.json.format(codec.to_json(record), indent=1) + b"\n"


def decode(data: bytes | None) -> HostRecord | None:
    try:
        return msgspec.json.decode(data or b"", type=HostRecord)
    except msgspec.DecodeError:
        return None


def configured(layout: Layout, links: Links, addresses: Collection[str]) -> tuple[Interface, ...]:
    """The interfaces in use. A lease of one of the node's `addresses` becomes static, as it does in the installer."""
    used, found = {name for each in layout.values() for name in lower(each)}, []
    nic_macs = {each.mac for each in layout.values() if each.type == "eth"}
    for name, interface in sorted(layout.items()):
        if interface.read_only and is_portless_bridge(interface):
            continue  # LXC, libvirt or Docker creates it
        if interface.type == "vlan" or (interface.type != "eth" and interface.mac in nic_macs):
            interface = replace(interface, mac="")  # it follows the NIC, which may be replaced
        link = links.get(name, Link())
        for family, gateway in zip(FAMILIES, (link.gateway, link.gateway6), strict=True):
            old = addressing(interface, family)
            new = replace(old, leased=())
            if leased := [each for each in old.leased if each.partition("/")[0] in addresses]:
                new = replace(new, method="static", addresses=(*leased, *old.addresses), gateway=gateway)
            interface = with_addressing(interface, family, new)
        if interface.type not in ("eth", "unknown") or name in used or has_addresses(interface):
            found.append(replace(interface, read_only=str.__str__(interface.read_only)))
    return tuple(found)


def is_restorable(layout: Layout, name: str) -> bool:
    """False for what another program manages, and for all that is built on it."""
    stack = beneath(layout, name)
    try:
        for each in stack:
            interfaces.check(each)
    except InvalidInput:
        return False
    return not any(each.read_only for each in stack)


def is_dns_server(address: str) -> bool:
    """Whether a new installation can use it. It has no local resolver."""
    if not is_literal(address) or "%" in address:
        return False
    parsed = ip_address(address)
    return not (parsed.is_loopback or parsed.is_unspecified or parsed.is_multicast)


def configured_keyboard(text: str) -> str:
    """The first layout of /etc/default/keyboard, in XKB's notation."""
    settings = dict(re.findall(r"""(?m)^[ \t]*XKB(LAYOUT|VARIANT)=["']?([\w-]{0,40})""", text, re.ASCII))
    layout, variant = settings.get("LAYOUT", ""), settings.get("VARIANT", "")
    return f"{layout}({variant})" if layout and variant else layout


def is_mirrored(disks: Sequence[BlockDevice]) -> bool:
    return any(each["type"] == "raid1" and _holds_root(each) for disk in disks for each in _stack(disk))


def system_disks(disks: Sequence[BlockDevice]) -> list[str]:
    """One disk or a mirror. Empty if the root file system spans several disks, which may also hold guests' data."""
    found = [disk for disk in disks if _holds_root(disk)]
    arrays = [
        {each["name"] for each in _stack(disk) if each["type"] == "raid1" and _holds_root(each)} for disk in found
    ]
    is_mirror = len(found) == 2 and arrays[0] & arrays[1]
    return [disk["name"] for disk in found] if len(found) == 1 or is_mirror else []


def data_mounts(disks: Sequence[BlockDevice], storage_paths: Collection[str]) -> Disks:
    """The file systems on data disks that hold a directory storage."""
    mounts, others = set(), set()
    for disk in (each for each in disks if not _holds_root(each)):
        is_encrypted = any(each["type"] == "crypt" for each in _stack(disk))
        for device in _stack(disk):
            for path, root in zip(device["mountpoints"], device["fsroots"], strict=False):
                if not path or not any(_overlap(path, each) for each in storage_paths if each):
                    continue
                if root == "/" and not is_encrypted and (mount := _mount(device, path)):
                    mounts.add(mount)
                else:
                    others.add(path)
    return Disks(
        mounts=tuple(sorted(mounts, key=lambda each: each.path)),
        other_mounts=tuple(sorted(others)),
    )


def has_installer_layout(disks: Sequence[BlockDevice]) -> bool:
    return any(each["name"] == identity.ROOT_DEVICE and _holds_root(each) for disk in disks for each in _stack(disk))


def system_uuid(disks: Sequence[BlockDevice]) -> str:
    """The outermost one, which the installer can read without activating anything. A mirror's disks share it."""
    system = system_disks(disks)
    devices = (each for disk in disks if disk["name"] in system for each in _stack(disk))
    return next((each["uuid"] for each in devices if each["uuid"] and _holds_root(each)), "")


def is_group_extended(disks: Sequence[BlockDevice]) -> bool:
    """Device mapper doubles the hyphens in a group's name."""
    system = system_disks(disks)
    others = (each for disk in disks if disk["name"] not in system for each in _stack(disk))
    return any(re.match(f"{identity.GROUP}-[^-]", each["name"]) for each in others)


def _overlap(one: str, other: str) -> bool:
    return PurePosixPath(one).is_relative_to(other) or PurePosixPath(other).is_relative_to(one)


def _holds_root(device: BlockDevice) -> bool:
    return any("/" in each["mountpoints"] for each in _stack(device))


def _mount(device: BlockDevice, path: str) -> Mount | None:
    try:
        return msgspec.convert({"path": path, "uuid": device["uuid"], "type": device["fstype"]}, Mount)
    except msgspec.ValidationError:
        return None


def _stack(device: BlockDevice) -> Iterator[BlockDevice]:
    yield device
    for child in device.get("children", ()):
        yield from _stack(child)
