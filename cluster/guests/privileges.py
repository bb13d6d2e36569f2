"""The privileges on a guest that a change of each setting requires. Pure.

Where Proxmox VE and release 0.3.0 require different privileges, either one is accepted.
"""

from __future__ import annotations

from cluster.guests import cloud_init
from cluster.guests.drives import volume_in
from cluster.guests.keys import is_drive, is_mount, series_name
from cluster.guests.properties import parse_properties
from cluster.guests.volume_ids import is_new

OPTIONS, DISK, CDROM = "VM.Config.Options", "VM.Config.Disk", "VM.Config.CDROM"
HARDWARE, NETWORK, CLOUD_INIT = "VM.Config.HWType", "VM.Config.Network", "VM.Config.Cloudinit"
# Numbered keys are listed without their number.
_KEYS: dict[tuple[str, ...], str] = {
    ("VM.Config.CPU",): "cores cpu cpulimit cpuunits numa smp sockets vcpus affinity",
    ("VM.Config.Memory",): "balloon memory shares hugepages allow-ksm swap",
    ("VM.Allocate",): "features",
    (DISK,): "unused",
    (NETWORK,): "hostname net",
    (NETWORK, CLOUD_INIT): "ipconfig",
    (CLOUD_INIT, NETWORK): "cicustom cipassword citype ciuser ciupgrade nameserver searchdomain sshkeys",
    (HARDWARE,): "acpi arch audio kvm machine scsihw smbios tablet vga vmgenid watchdog serial parallel usb hostpci",
    (HARDWARE, OPTIONS): "bios keyboard tdf",
    (OPTIONS, HARDWARE): "hotplug rng",
    (OPTIONS, DISK): "boot bootdisk vmstatestorage virtiofs",
    (OPTIONS, "VM.PowerMgmt"): "freeze",
}
_BY_NAME = {name: privileges for privileges, names in _KEYS.items() for name in names.split()}
ALL = (CDROM, *dict.fromkeys(each for privileges in _KEYS for each in privileges))


def privileges_for(key: str, value: str = "") -> list[tuple[str, ...]]:
    """Setting or replacing `value` requires one privilege out of each group."""
    if not (is_drive(key) or is_mount(key)):
        return [_BY_NAME.get(series_name(key) or key, (OPTIONS,))]
    volume = volume_in(key, value)
    if is_drive(key) and (cloud_init.is_disc(volume) or volume.endswith(":cloudinit")):
        return [(DISK, CDROM), (DISK, CLOUD_INIT)]
    is_medium = is_drive(key) and parse_properties(value, "file").get("media") == "cdrom" and not is_new(volume)
    return [(CDROM, DISK) if is_medium else (DISK,)]
