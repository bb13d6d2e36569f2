"""What a live migration must do differently for the target's libvirt, QEMU and AppArmor. Pure."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass
from xml.etree import ElementTree as ET

# Versions as libvirt encodes them: major * 1,000,000 + minor * 1,000 + patch.
DETECTS_ZEROES_SINCE = 10_009_000  # libvirt
FILLS_HOLES_SINCE = 9_001_000  # QEMU allocates the zeroes that it writes, unless discard is enabled


@dataclass(frozen=True, slots=True)
class Software:
    libvirt: int
    qemu: int
    apparmor: bool = False
    uid: int = 0  # of QEMU's user


def can_detect_zeroes(source: Software, target: Software) -> bool:
    """The source's libvirt forwards the parameter, and an older target rejects it."""
    return min(source.libvirt, target.libvirt) >= DETECTS_ZEROES_SINCE


def needs_discard(source: Software, target: Software) -> bool:
    """Whether the source sends holes as holes, but the target would fill them on a disk without discard."""
    sends_holes = source.qemu < FILLS_HOLES_SINCE or can_detect_zeroes(source, target)
    return sends_holes and target.qemu >= FILLS_HOLES_SINCE


def raw_disks(machine: ET.Element, paths: Collection[str]) -> frozenset[str]:
    """qcow2 images record zeroes without allocating them."""
    sources = machine.iterfind("devices/disk/driver[@type='raw']/../source[@file]")
    return frozenset(each.attrib["file"] for each in sources).intersection(paths)


def enable_discard(machine: ET.Element, paths: Collection[str]) -> list[str]:
    """Returns the paths for which it was disabled."""
    changed = []
    for disk in machine.iterfind("devices/disk"):
        source, driver = disk.find("source"), disk.find("driver")
        if source is None or driver is None or source.get("file") not in paths:
            continue
        if driver.get("discard") != "unmap":
            driver.set("discard", "unmap")
            changed.append(source.attrib["file"])
    return changed
