"""Mounts file systems read-only. The devices are writable overlays, so the kernel replays journals."""

from __future__ import annotations

import os

from cluster.backup.restore_vm.guest import damage, files
from cluster.backup.restore_vm.guest.system import Device, has, has_clones, run, without_clones

_EXT = {"errors=continue": "", "errors=continue,noload": "unclean"}  # the superblock may ask for a panic
# By type, the mount options to try in order, each with the warning that it causes.
FILE_SYSTEMS = {
    **dict.fromkeys(("ext2", "ext3", "ext4"), _EXT),
    "xfs": {"nouuid": "", "nouuid,norecovery": "unclean"},
    "btrfs": {"subvolid=5": "", "subvolid=5,degraded": "incomplete", "subvolid=5,rescue=nologreplay": "unclean"},
    "vfat": {"utf8": ""},
    "ufs": {"ufstype=ufs2": "", "ufstype=44bsd": ""},
    **{name: {"": ""} for name in ("exfat", "f2fs", "hfsplus", "iso9660", "jfs", "reiserfs", "squashfs", "udf")},
}
ENCRYPTED = ("crypto_LUKS", "BitLocker")
MOUNTS_MAX = 16  # each takes memory


class Unreadable(Exception):
    """The argument is a key of `FILE_WARNINGS`."""


class Mounts:
    def __init__(self) -> None:
        self._mounted: dict[str, Device] = {}
        self._btrfs_members: dict[str, list[str]] = {}

    def folder_of(self, device: Device, others: list[Device]) -> str:
        """Mounts the device if necessary, and updates its warning. Raises Unreadable."""
        folder = f"/mnt{device.path}"
        if folder not in self._mounted and device.is_readable:
            if len(self._mounted) >= MOUNTS_MAX:
                self.clear()
            os.makedirs(folder, exist_ok=True)
            try:
                device.warning = self._mount(device, folder, others) or device.warning
                self._mounted[folder] = device
            except Unreadable as error:
                device.is_readable, device.warning = False, device.warning or str(error)
        if not device.is_readable:
            raise Unreadable(device.warning)
        device.warning = self._mounted[folder].warning
        return folder

    def clear(self) -> None:
        files.close_directories()
        while self._mounted:
            run("busybox", "umount", self._mounted.popitem()[0]).check_returncode()
        if self._btrfs_members:
            run("modprobe", "--remove", "btrfs")  # it remembers devices by UUID
            self._btrfs_members.clear()

    def _mount(self, device: Device, folder: str, others: list[Device]) -> str:
        if not os.path.exists(device.path):  # LVM could not activate it
            raise Unreadable("damaged")
        if device.type == "ntfs":
            return _mount_ntfs(device, folder)
        if device.type not in FILE_SYSTEMS:
            raise Unreadable("encrypted" if device.type in ENCRYPTED else "unsupported")
        members = self._members(device, others) if device.type == "btrfs" else []
        for options, warning in FILE_SYSTEMS[device.type].items():
            every = ",".join(filter(None, ("ro,nodev", options, *(f"device={each}" for each in members))))
            if not run("busybox", "mount", "-t", device.type, "-o", every, device.path, folder).returncode:
                if FILE_SYSTEMS[device.type] is _EXT:
                    damage.log_every_error(device.path)
                return warning
        raise Unreadable("damaged")

    def _members(self, device: Device, others: list[Device]) -> list[str]:
        """Btrfs would mistake a cloned disk or an LVM snapshot for its original, so only one is mounted at a time."""
        related = [device, *(each for each in others if each.uuid == device.uuid)]
        members = [device.path] if has_clones(related) else without_clones(related)
        if self._btrfs_members.get(device.uuid, members) != members:
            self.clear()
        self._btrfs_members[device.uuid] = members
        return members


def _mount_ntfs(device: Device, folder: str) -> str:
    """ntfs-3g cannot replay the journal. It refuses to write if that would be necessary, or if Windows hibernates."""
    if not has("ntfs-3g"):
        raise Unreadable("needs-ntfs-3g")
    run("modprobe", "fuse")
    is_clean = not run("ntfs-3g.probe", "--readwrite", device.path).returncode
    if run("ntfs-3g", "-n", "-o", "ro,fmask=133,dmask=022", device.path, folder).returncode:
        raise Unreadable("damaged")
    return "" if is_clean else "unclean"
