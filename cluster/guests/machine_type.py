"""The QEMU machine type of a VM: its chipset and version. Pure.

Windows treats a new machine version as new hardware, so a Windows VM is pinned to one. See
docs/decisions/guests.md.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, MutableMapping
from dataclasses import dataclass

from cluster.guests.properties import parse_properties, render_properties
from cluster.guests.values import Warn

WINDOWS = ("wxp", "w2k", "w2k3", "w2k8", "wvista", "win7", "win8", "win10", "win11")
_PREFIXES = {"pc": "pc-i440fx", "q35": "pc-q35"}
_VERSIONED = re.compile(r"(pc-i440fx|pc-q35)-([0-9]{1,4}\.[0-9]{1,4})")
# Proxmox VE runs an unpinned Windows VM as 5.1, unless it was created with QEMU 9.1 or later.
_OLD_WINDOWS_VERSION, _CREATION_COUNTS_FROM = (5, 1), (9, 1)
_VMGENID_FROM = (2, 5)  # every new VM has this device

Version = tuple[int, ...]


@dataclass(frozen=True, slots=True)
class MachineType:
    """`legacy_pxe`: NICs get BIOS-only boot ROMs."""

    name: str
    legacy_pxe: bool = False

    @property
    def q35(self) -> bool:
        return "q35" in self.name


def resolve(values: Mapping[str, str], qemu: str, warn: Warn) -> MachineType:
    """The type that the VM runs as on this QEMU version, which is empty if unknown."""
    configured = parse_properties(values.get("machine", ""), "type").get("type", "pc")
    name, newest = _requested(values, qemu), _version(qemu)
    if newest and (match := _VERSIONED.fullmatch(name)) and _version(match[2]) > newest:
        used = _name(match[1], newest)
        warn(
            f"machine: QEMU {qemu} does not support {name}, so the VM runs as {used}. The guest may detect new "
            f"hardware. Upgrade QEMU, or set the machine type to {used}."
        )
        name = used
    return MachineType(name, configured.endswith(".pxe"))


def is_at_least(values: Mapping[str, str], qemu: str, version: Version, revision: int = 0) -> bool:
    """An unpinned type is the newest. `revision` is the N of Proxmox VE's `+pveN`."""
    pinned = _VERSIONED.fullmatch(_requested(values, qemu))
    own = re.search(r"\+pve([0-9]{1,4})", values.get("machine", ""))
    return pinned is None or (_version(pinned[2]), int(own[1]) if own else 0) >= (version, revision)


def needs_native_hotplug(values: Mapping[str, str]) -> bool:
    """Whether Linux was installed on q35 before QEMU 6.1, whose ACPI hotplug would rename its NICs."""
    meta, machine = parse_properties(values.get("meta", "")), parse_properties(values.get("machine", ""), "type")
    is_old = _version(meta["creation-qemu"]) < (6, 1) if "creation-qemu" in meta else "ctime" not in meta
    return is_old and machine.get("type") == "q35" and values.get("ostype") == "l26"


def pin(values: MutableMapping[str, str], qemu: str) -> None:
    """Record the version of an unpinned Windows VM in its config, so that a QEMU upgrade does not change it."""
    given = parse_properties(values.get("machine", ""), "type")
    if given.get("type", "pc") in _PREFIXES and (name := _requested(values, qemu)) not in _PREFIXES:
        values["machine"] = render_properties(given | {"type": name}, "type")


def newest_first(names: Iterable[str]) -> list[str]:
    """The versioned PC types among QEMU's machine types, as far as a new VM can use them."""
    versions = {name: _version(match[2]) for name in sorted(names) if (match := _VERSIONED.fullmatch(name))}
    usable = [name for name, version in versions.items() if version >= _VMGENID_FROM]
    return sorted(usable, key=versions.__getitem__, reverse=True)


def _requested(values: Mapping[str, str], qemu: str) -> str:
    configured = parse_properties(values.get("machine", ""), "type").get("type", "pc")
    name = configured.removesuffix(".pxe").partition("+pve")[0]
    if name in _PREFIXES and values.get("ostype") in WINDOWS and (version := _windows_version(values, qemu)):
        return _name(_PREFIXES[name], version)
    return name


def _windows_version(values: Mapping[str, str], qemu: str) -> Version:
    meta = parse_properties(values.get("meta", ""))
    if "ctime" in meta and "creation-qemu" not in meta:  # created by Quire, which has run it as the newest version
        return _version(qemu)
    created = _version(meta.get("creation-qemu", ""))
    return created if created >= _CREATION_COUNTS_FROM else _OLD_WINDOWS_VERSION


def _version(text: str) -> Version:
    match = re.match(r"([0-9]{1,4})\.([0-9]{1,4})", text)
    return (int(match[1]), int(match[2])) if match else ()


def _name(prefix: str, version: Version) -> str:
    return f"{prefix}-{version[0]}.{version[1]}"
