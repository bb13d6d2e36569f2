"""An answer file and a server for the installer's tests."""

from installer import answer, executor, planner
from installer.actions import File
from installer.model import Addressing, Disk, Lease, Machine, Nic, Region

PASSWORD = "correct horse"
ANSWER = f"""\
[global]
fqdn = "alpha.example.com"
root-password = "{PASSWORD}"

[network]
source = "from-answer"
cidr = "192.0.2.11/24"
gateway = "192.0.2.1"
dns = "192.0.2.2"

[disk-setup]
filesystem = "ext4"
disk-list = ["sda"]
"""
NOW_S = 1_800_000_000
OLD, NEWER = "kQ3xOd-5Zc1-Vb0e-Tn7w-Hy2m-Lp9a-Rs4uJf", "7d1c02aa-93be-41f0-8c55-6e0b7a3d9f12"
LEASE = Lease(Addressing("192.0.2.100/24", "192.0.2.1", ("192.0.2.2",)), "leased", "example.net")
BMC_LEASE = Lease(Addressing("16.1.15.2/30"))


def disk(name, *regions, gib=480, **options):
    return Disk(name, gib * 1024, options.pop("udev", {"ID_SERIAL_SHORT": f"S-{name}"}), regions, **options)


def installed(name, state="quire-system", *more, uuid=OLD):
    """Without `state`, it is an installation of Proxmox VE."""
    return disk(name, Region(), Region(("vfat",)), Region(("LVM2_member",), group="pve", name=state, uuid=uuid), *more)


def nic(name="eno1", carrier=True, lease=LEASE):
    return Nic(name, f"02:00:00:00:00:0{name[-1]}", carrier, {"ID_NET_NAME": name}, lease)


def usb_nic(lease=BMC_LEASE):
    return Nic("enx0a94ef000009", "0a:94:ef:00:00:09", True, {"ID_NET_NAME": "enx0a94ef000009", "ID_BUS": "usb"}, lease)


def machine(*disks, nics=None):
    return Machine(disks or (disk("sda"),), nics or (nic(),), 65536, uefi=False, time_s=NOW_S)


def plan(text, *disks, nics=None, seed=b"seed", **options):
    return planner.plan(answer.parse(text.encode()), machine(*disks, nics=nics), seed, **options)


def files(planned, root):
    for action in (each for step in planned.steps for each in step.actions if isinstance(each, File)):
        executor.write(action, root)
    return {f"/{each.relative_to(root)}": each.read_text() for each in root.rglob("*") if each.is_file()}
