"""Which right a setting of a guest takes. Pure; who has it is the daemon's to say."""

from __future__ import annotations

from cluster.guests.container import volume_of
from cluster.guests.drives import is_address
from cluster.guests.keys import is_drive, is_mount, series_name, series_of
from cluster.guests.properties import parse_properties
from cluster.guests.snapshots import STATE_KEYS

# What reaches into the host itself.
ROOT_KEYS = frozenset({"args", "lock", "hookscript", "ivshmem", *STATE_KEYS})
_KEYS = {
    "VM.Config.CPU": "cores cpu cpulimit cpuunits numa smp sockets vcpus affinity",
    "VM.Config.Memory": "balloon memory shares hugepages allow-ksm swap",
    "VM.Config.Network": "hostname",
    "VM.Allocate": "features",
    "VM.Config.HWType": "acpi arch audio0 bios keyboard kvm machine scsihw smbios1 tablet tdf vga vmgenid watchdog",
    "VM.Config.Cloudinit": "cicustom cipassword citype ciuser ciupgrade nameserver searchdomain sshkeys",
}
_BY_KEY = {key: privilege for privilege, keys in _KEYS.items() for key in keys.split()}
_BY_SERIES = {
    "net": "VM.Config.Network", "ipconfig": "VM.Config.Network", "unused": "VM.Config.Disk", "numa": "VM.Config.CPU",
    "serial": "VM.Config.HWType", "parallel": "VM.Config.HWType", "usb": "VM.Config.HWType",
    "hostpci": "VM.Config.HWType",
}  # fmt: skip


def privilege_for(key: str) -> str:
    if is_drive(key) or is_mount(key) or key == "cdrom":
        return "VM.Config.Disk"
    series = series_of(key)
    return _BY_KEY.get(key) or (_BY_SERIES.get(series[0]) if series else None) or "VM.Config.Options"


def storage_of_new(key: str, value: str) -> str:
    """The storage on which a drive's value wants room, "/" for a path of the host, "" for neither."""
    if series_name(key) == "dev":
        return "/"
    if key == "vmstatestorage":
        return value
    if is_mount(key):
        return "/" if volume_of(value).startswith("/") else volume_of(value).partition(":")[0]
    if not is_drive(key):
        return ""
    given = parse_properties(value, "file")
    source = given.get("import-from", "")
    volume = given.get("file", "")
    if volume.startswith("/") or source.startswith("/"):
        return "/"
    return volume.partition(":")[0] if ":" in volume and not is_address(volume) else ""


def copied_volume(key: str, value: str) -> str:
    """The volume of which a drive's value wants a copy; empty for none, for a path of the host and for an address."""
    source = parse_properties(value, "file").get("import-from", "") if is_drive(key) else ""
    return "" if source.startswith("/") or is_address(source) else source
