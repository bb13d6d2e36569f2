"""A machine that was made in libvirt, as a guest: its config from its XML, and its XML back. Pure.

The config keeps that XML, and the machine starts from it until it is converted: its devices stay where they are.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator, Mapping
from urllib.parse import quote, unquote
from xml.etree import ElementTree as ET

from cluster.errors import Conflict
from cluster.guests import schema
from cluster.guests.config import GuestConfig, Values
from cluster.guests.keys import Kind, is_drive
from cluster.guests.properties import parse_properties, render_properties
from cluster.message import Message

SECTION, UUID, XML = "adopted", "libvirt-uuid", "libvirt-xml"
LXC_NAME = "lxc-name"
# What the machine does not see.
CHANGEABLE = frozenset(
    ["cmode", "description", "migrate_downtime", "migrate_speed", "name", "onboot", "protection", "startup", "tags"]
)
_BEYOND_US = {
    "devices/hostdev": Message("It uses a host device."),
    "devices/filesystem": Message("It uses a host directory."),
    "devices/tpm": Message("Its TPM state would be lost."),
    "devices/graphics[@passwd]": Message("Its display has a password that other users could read."),
}


def is_adopted(config: GuestConfig) -> bool:
    return SECTION in config.special


def check_native(config: GuestConfig) -> None:
    if is_adopted(config) and config.kind is Kind.CONTAINER:
        raise Conflict(
            Message(
                "The configuration of an adopted container is managed in its LXC file. Release it to LXC to change it."
            )
        )
    if is_adopted(config):
        raise Conflict(
            Message(
                "An adopted VM keeps its libvirt configuration. Convert it to a native VM, or release it to libvirt."
            )
        )


def obstacles(xml: str, live_xml: str) -> list[str]:
    """Why it cannot be adopted. `xml` is what it starts from, `live_xml` what it is now."""
    domain = ET.fromstring(xml)
    found: list[str] = [sentence for path, sentence in _BEYOND_US.items() if domain.find(path) is not None]
    for key, disk in _disks(domain):
        if not _is_plain(key, disk):
            name = _first(disk, "target").get("dev", key)
            found.append(Message("Its disk {name} has an unsupported type or name.", name=name))
    if any(each.get("type") not in ("bridge", "network", "user") for each in domain.iterfind("devices/interface")):
        found.append(Message("It has a NIC that is not on a bridge."))
    if _drives(domain) != _drives(ET.fromstring(live_xml)):
        found.append(Message("Its disks change at its next start."))
    return found


def config_of(xml: str, live_xml: str, *, autostart: bool) -> GuestConfig:
    """Of XML as libvirt writes it, whose sizes are in KiB."""
    domain, live = ET.fromstring(xml), ET.fromstring(live_xml)
    uuid, drives, processors = domain.findtext("uuid", ""), _drives(domain), _first(domain, "cpu")
    values = {
        "name": re.sub(r"[^A-Za-z0-9]+", "-", domain.findtext("name", ""))[:63].strip("-"),
        "description": domain.findtext("description", ""),
        "smbios1": f"uuid={uuid}",
        "memory": str(int(domain.findtext("memory", "0")) >> 10),
        "cores": domain.findtext("vcpu", "1"),
        "cpu": processors.findtext("model", "qemu64") if processors.get("mode", "custom") == "custom" else "host",
        "machine": _first(domain, "os/type").get("machine", ""),
        "kvm": "" if domain.get("type") == "kvm" else "0",
        "bios": "ovmf" if "efidisk0" in drives else "",
        "scsihw": "" if domain.find("devices/controller[@model='virtio-scsi']") is None else "virtio-scsi-pci",
        "boot": f"order={';'.join(key for key, disk in sorted(_disks(domain), key=lambda each: _boots(each[1])))}",
        "serial0": "socket" if _first(domain, "devices/serial").get("type") == "pty" else "",
        "vga": "" if _first(domain, "devices/graphics").get("type") == "vnc" else "none",
        "agent": "" if domain.find("devices/channel/target[@name='org.qemu.guest_agent.0']") is None else "1",
        "localtime": "1" if _first(domain, "clock").get("offset") == "localtime" else "",
        "onboot": "1" if autostart else "",
        **drives,
        **{f"net{number}": _card(each) for number, each in enumerate(live.iterfind("devices/interface"))},
    }
    main = {key: value for key, value in values.items() if value}
    return GuestConfig(main=main, special={SECTION: {UUID: uuid, XML: quote(xml, safe="<>/='")}})


def own_xml(config: GuestConfig, paths: Mapping[str, str]) -> str:
    """With its files where they are now; `paths` by volume. Raises Conflict."""
    try:
        domain = ET.fromstring(unquote(config.special[SECTION].get(XML, "")))
    except ET.ParseError:
        raise Conflict(f"{XML} in the VM's config is damaged. Restore an earlier version.") from None
    now = {key: paths.get(parse_properties(value, "file").get("file", "")) for key, value in config.main.items()}
    for key, disk in _disks(domain):
        if (source := disk.find("source[@file]")) is not None and (path := now.get(key)):
            source.set("file", path)
    if path := now.get("efidisk0"):
        _first(domain, "os/nvram").text = path
    return ET.tostring(domain, encoding="unicode")


def own_files(config: GuestConfig) -> dict[str, str]:
    """The format of each file that an adopted machine has outside the storages."""
    drives = (parse_properties(value, "file") for key, value in config.main.items() if is_drive(key))
    files = {each["file"]: each.get("format", "raw") for each in drives if each.get("file", "").startswith("/")}
    return {path: format for path, format in files.items() if is_adopted(config) and not path.startswith("/dev/")}


def unlisted_disks(config: GuestConfig) -> list[str]:
    """Storage that only the XML has: persistent memory, and files in custom QEMU arguments. Raises Conflict."""
    domain = ET.fromstring(own_xml(config, {}))
    arguments = ",".join(each.get("value", "") for each in domain.iterfind("{*}commandline/{*}arg"))
    memory = [each.text or "" for each in domain.iterfind("devices/memory/source/path")]
    return memory + re.findall(r'\bfile(?:name)?(?:=|": ?")([^,"]+)', arguments)


def _first(parent: ET.Element, path: str) -> ET.Element:
    return next(parent.iterfind(path), ET.Element("none"))


def _disks(domain: ET.Element) -> Iterator[tuple[str, ET.Element]]:
    """By config key."""
    numbers: Counter[str] = Counter()
    for disk in domain.iterfind("devices/disk"):
        bus = _first(disk, "target").get("bus", "")
        yield f"{bus}{numbers[bus]}", disk
        numbers[bus] += 1


def _path(disk: ET.Element) -> str:
    source = _first(disk, "source")
    return source.get("file") or source.get("dev") or "none"


def _is_plain(key: str, disk: ET.Element) -> bool:
    format_, path = _first(disk, "driver").get("type", "raw"), _path(disk)
    is_known = is_drive(key) and schema.find(Kind.MACHINE, key) is not None and disk.get("type") in ("file", "block")
    is_open = format_ == "raw" or (format_ in ("qcow2", "vmdk") and not path.startswith("/dev/"))
    return is_known and is_open and disk.find(".//encryption") is None and not re.search(r"[,=\n]", path)


def _drives(domain: ET.Element) -> Values:
    found = {}
    for key, disk in _disks(domain):
        said = {"file": _path(disk)}
        if disk.get("device") == "cdrom":
            said["media"] = "cdrom"
        else:
            said["format"] = _first(disk, "driver").get("type", "raw")
            said |= {"ro": "1"} if disk.find("readonly") is not None else {}
        found[key] = render_properties(said, "file")
    variables = domain.findtext("os/nvram")
    return found | ({"efidisk0": variables} if variables else {})


def _boots(disk: ET.Element) -> tuple[int, bool]:
    return int(_first(disk, "boot").get("order", 1000)), disk.get("device") == "cdrom"


def _card(card: ET.Element) -> str:
    """Of a network of libvirt's the bridge is known only while the machine runs."""
    bridge, address = _first(card, "source").get("bridge"), _first(card, "mac").get("address", "").upper()
    nic = f"{_first(card, 'model').get('type', 'rtl8139')}={address}"
    return ",".join([nic, f"bridge={bridge}", *_vlan_options(_first(card, "vlan"))]) if bridge else nic


def _vlan_options(vlan: ET.Element) -> Iterator[str]:
    """Without them, a converted VM would start in the untagged network."""
    ids = [tag.get("id", "") for tag in vlan.iterfind("tag")]
    is_trunk = vlan.get("trunk") == "yes" or len(ids) > 1
    untagged = _first(vlan, "tag[@nativeMode]" if is_trunk else "tag").get("id")
    if untagged:
        yield f"tag={untagged}"
    if tagged := [each for each in ids if each != untagged]:
        yield f"trunks={';'.join(tagged)}"
