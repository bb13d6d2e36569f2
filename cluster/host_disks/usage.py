"""Finds the users of a disk that no storage tool lists. Erasing a disk and passing it through share this. Blocking."""

from __future__ import annotations

import contextlib
import errno
import os
import re
import stat
from collections.abc import Iterator, Sequence
from pathlib import Path

from cluster.host_disks import inventory
from cluster.host_disks.inventory import Device, Facts
from cluster.message import Message

LIBVIRT_DOMAINS = Path("/etc/libvirt/qemu")
# These open every disk only to identify or monitor it. What they set up is detected in other ways.
_SCANNERS = re.compile(
    r"systemd-udevd|\(udev-worker\)|(ata|scsi|cdrom)_id|blkid|lsblk|smartctl|smartd|[plv][vg]s|multipathd|udisksd"
)


def obstacle(disk: Device, facts: Facts, nodes: Path = Path("/dev")) -> str:
    """Why the disk cannot be taken from its users; empty if it has none. Raises OSError.

    File systems in any mount namespace, swap, LVM, MD RAID and ZFS open a disk or its partition exclusively."""
    if reason := inventory.obstacle(disk, facts):
        return reason
    try:
        os.close(os.open(nodes / disk.name, os.O_RDONLY | os.O_EXCL | os.O_NONBLOCK))
    except OSError as error:
        if error.errno != errno.EBUSY:
            raise
        return Message("{device} is in use.", device=disk.path)
    return ""


def users_of(disks: Sequence[Device]) -> dict[str, str]:
    """By device path, the users that do not open it exclusively, such as QEMU."""
    if not disks:
        return {}
    users: dict[str, str] = {}
    for file in LIBVIRT_DOMAINS.glob("*.xml"):
        for path in re.findall(r"""<source [^>]*?\b(?:dev|file)=['"](/dev/[^'"]+)""", _text(file)):
            users[os.path.realpath(path)] = Message("the libvirt VM {name}", name=file.stem)
    for file in Path("/sys/block").glob("loop*/loop/backing_file"):
        users[_text(file)] = file.parent.parent.name
    paths = {(stat.S_IFBLK, one.files.get("dev")): one.path for disk in disks for one in (disk, *disk.partitions)}
    for disk in disks:  # SCSI passthrough opens /dev/sgN instead
        for file in Path("/sys/block", disk.name).glob("device/scsi_generic/*/dev"):
            paths[stat.S_IFCHR, _text(file)] = disk.path
    endings = tuple(paths.values())
    for pid in set(filter(str.isdecimal, os.listdir("/proc"))) - {str(os.getpid())}:
        for number in paths.keys() & _open_devices(pid, endings):
            if (program := _text(Path("/proc", pid, "comm"))) and not _SCANNERS.fullmatch(program):
                users[paths[number]] = f"{program} (PID {pid})"
    return users


def _open_devices(pid: str, endings: tuple[str, ...]) -> Iterator[tuple[int, str]]:
    """Type and number, because names differ between mount namespaces. Other files may be on a share that hangs."""
    with contextlib.suppress(OSError), os.scandir(f"/proc/{pid}/fd") as entries:
        for entry in entries:
            with contextlib.suppress(OSError):  # closed meanwhile
                if (name := os.readlink(entry)).startswith("/dev/") or name.endswith(endings):
                    found = entry.stat()
                    yield stat.S_IFMT(found.st_mode), f"{os.major(found.st_rdev)}:{os.minor(found.st_rdev)}"


def _text(path: Path) -> str:
    try:
        return path.read_text(errors="replace").strip()
    except OSError:
        return ""
