"""Boots the VM's user space, runs its programs and finds its block devices."""

from __future__ import annotations

import os
import subprocess

LVM_CONF = """
devices { obtain_device_list_from_udev=0 use_devicesfile=0 hints="none" multipath_component_detection=0 }
activation { udev_sync=0 udev_rules=0 monitoring=0 reserved_memory=0 }
global { thin_check_executable="" cache_check_executable="" use_lvmpolld=0 notify_dbus=0 use_aio=0 }
backup { backup=0 archive=0 }
"""


class Device:
    """A disk, partition, array or logical volume. `warning` is a key of `FILE_WARNINGS`."""

    def __init__(self, path: str, warning: str = "") -> None:
        only_start = ("--size", "4M") if warning == "incomplete" else ()  # blkid gives up at a read error
        types = ("--match-types", "nozfs_member")  # ZFS labels can survive mkfs, and blkid reports neither of two types
        lines = run("blkid", "--probe", *only_start, *types, "--output", "udev", path).stdout.splitlines()
        tags = dict(line.partition("=")[::2] for line in lines)
        self.path, self.warning, self.is_readable = path, warning, True
        self.type, self.partition_type = tags.get("ID_FS_TYPE", ""), tags.get("ID_PART_ENTRY_TYPE", "")
        self.uuid, self.member_uuid = tags.get("ID_FS_UUID", ""), tags.get("ID_FS_UUID_SUB", "")
        self.version = tags.get("ID_FS_VERSION", "")


def boot() -> None:
    for folder in ("/proc", "/sys", "/run/lock", "/etc/lvm"):
        os.makedirs(folder, exist_ok=True)
    for kind, folder in (("proc", "/proc"), ("sysfs", "/sys")):
        run("busybox", "mount", "-t", kind, kind, folder).check_returncode()
    write("/etc/lvm/lvm.conf", LVM_CONF)
    run("modprobe", "--all", "virtio_pci", "virtio_console", "virtio_blk").check_returncode()


def run(*command: str) -> subprocess.CompletedProcess[str]:
    """Errors go to the console. The daemon limits the time."""
    return subprocess.run(command, stdout=subprocess.PIPE, text=True, errors="replace", check=False)


def has(program: str) -> bool:
    return os.path.exists(f"/sbin/{program}")


def write(path: str, text: str) -> None:
    with open(path, "w") as file:
        file.write(text)


def number_of(device: str) -> str:
    number = os.stat(device).st_rdev
    return f"{os.major(number)}:{os.minor(number)}"


def disks() -> dict[str, dict[str, Device]]:
    """By the disk's key, its partitions."""
    found = {}
    for disk in sorted(each for each in os.listdir("/sys/block") if each.startswith("vd")):
        with open(f"/sys/block/{disk}/serial") as file:
            found[file.read()] = partitions(disk)
    return found


def partitions(disk: str) -> dict[str, Device]:
    """By number. The whole device is named `disk`."""
    whole = Device(f"/dev/{disk}")  # an array's partitions appear when it is first opened
    parts = sorted(each for each in os.listdir(f"/sys/block/{disk}") if each.startswith(disk))
    devices = {each.removeprefix(disk).removeprefix("p"): Device(f"/dev/{each}") for each in parts}
    if whole.type or not devices:
        devices["disk"] = whole
    return devices


def has_clones(devices: list[Device]) -> bool:
    """It is then unknown which of them belong together, and a volume could mix old and new data."""
    return len(without_clones(devices)) < len({each.path for each in devices})


def without_clones(devices: list[Device]) -> list[str]:
    """The paths. Of several devices with the same UUIDs, only the first is kept."""
    return sorted({(each.uuid, each.member_uuid): each.path for each in reversed(devices)}.values())
