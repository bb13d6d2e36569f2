"""Adapts a running VM's definition for the target of a live migration. Pure."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from xml.etree import ElementTree as ET

from cluster.errors import TaskFailed
from cluster.guests.disk_xml import add_source
from cluster.guests.source import Source

EXEMPTION = "seclabel[@model='dac']"


def devices(machine: ET.Element, paths: frozenset[str]) -> list[str]:
    """Raises TaskFailed: an image that is not mirrored would arrive empty."""
    found = {
        source.get("file") or source.get("dev"): target.attrib["dev"]
        for disk in machine.iterfind("devices/disk")
        if (source := disk.find("source")) is not None and (target := disk.find("target")) is not None
    }
    if missing := sorted(paths - found.keys()):
        raise TaskFailed(f"The running VM does not use {missing[0]}. Reboot it, or migrate it offline.")
    return [found[path] for path in sorted(paths)]


def writable_files(machine: ET.Element) -> list[str]:
    """The disks and the UEFI variables."""
    paths = [source.attrib["file"] for source in _writable_disks(machine)]
    return paths + [path for variables in machine.iterfind("os/nvram") if (path := _path_of(variables))]


def exempt_shared(machine: ET.Element, shared: Collection[str], *, with_variables: bool) -> None:
    """Keep the target's libvirt from changing the owner of these files. It would give them to root if its QEMU died,
    and the source's QEMU would crash because it cannot reopen them."""
    sources = [source for source in _writable_disks(machine) if source.attrib["file"] in shared]
    for variables in machine.iterfind("os/nvram"):
        if not (path := _path_of(variables)):
            continue
        variables.attrib.pop("type", None)
        variables[:], variables.text = [], path
        if with_variables and path in shared:
            variables.set("type", "file")
            variables.text = None
            sources.append(ET.SubElement(variables, "source", file=path))
    for source in sources:
        if source.find(EXEMPTION) is None:
            ET.SubElement(source, "seclabel", model="dac", relabel="no")


def relocate(machine: ET.Element, paths: Mapping[str, str], converted: Mapping[str, Source]) -> None:
    """`converted` overrides `paths`."""
    sources = ((disk, source) for disk in machine.iterfind("devices/disk") for source in disk.iterfind("source"))
    replaced = [(disk, old, converted.get(old.get("file") or old.get("dev") or "")) for disk, old in sources]
    for source in machine.iterfind(".//source[@file]"):
        source.set("file", paths.get(source.attrib["file"], source.attrib["file"]))
    for disk, old, new in replaced:
        if new is not None:
            disk.remove(old)
            add_source(disk, new)
            next(disk.iterfind("driver")).set("type", new.format)
    for variables in machine.iterfind("os/nvram"):
        variables.text = paths.get(variables.text or "", variables.text)


def _writable_disks(machine: ET.Element) -> list[ET.Element]:
    disks = (each for each in machine.iterfind("devices/disk[@device='disk']") if each.find("readonly") is None)
    return [source for disk in disks for source in disk.iterfind("source[@file]")]


def _path_of(variables: ET.Element) -> str:
    source = variables.find("source")
    return (variables.text or "") if source is None else source.get("file", "")
