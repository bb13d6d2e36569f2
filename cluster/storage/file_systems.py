"""Creates, grows and mounts the ext4 on a container's raw image or block device. Blocking, and for root.

An image is locked for as long as it is mounted, for its loop device keeps the open file that has the lock. RBD and
SMB have no such lock between nodes, so volumes on shared storage also get multi-mount protection.
"""

from __future__ import annotations

import contextlib
import errno
import fcntl
import os
import stat
import struct
import time
from collections.abc import Sequence
from pathlib import Path
from typing import IO, Any

from cluster.errors import TaskFailed
from cluster.process import blocking
from cluster.storage import multi_mount

RELEASE_S = 30
# linux/loop.h: struct loop_config, of which the file and lo_flags are set.
LOOP_CTL_GET_FREE, LOOP_CONFIGURE, LO_FLAGS_AUTOCLEAR = 0x4C82, 0x4C0A, 4
LOOP_CONFIG = struct.Struct("=I56xI240x")
TRIES = 100
# Of ext4's superblock: the lower half of its count of blocks, their size as a shift, its magic, the upper half.
SUPERBLOCK, MAGIC = struct.Struct("<1028xI16xI28xH278xI"), 0xEF53
SLACK_BYTES = 16 << 20  # a last group of blocks that is too small for its own tables is left out


def make(image: str, owner: tuple[int, int]) -> None:
    """Its tables are written now, or the kernel would write them while a paused container is copied."""
    if os.path.isdir(image):  # a ZFS dataset
        os.chown(image, *owner)
        return
    options = f"root_owner={owner[0]}:{owner[1]},lazy_itable_init=0,lazy_journal_init=1"
    run("mkfs.ext4", "-q", "-F", "-b", "4096", "-m", "0", "-E", options, "--", image)


def grow(image: str, holder: int) -> None:
    """To the size of the image. `holder` is a process that has it mounted, or 0."""
    if os.path.isdir(image):
        return
    if holder and (device := mounted_device(image)):
        if os.path.isfile(image):
            run("losetup", "--set-capacity", device)
        run("nsenter", "--mount", "--target", str(holder), "resize2fs", device)
        return
    with locked(image):
        check_unused(image)
        run("e2fsck", "-f", "-p", "--", image, good=(0, 1))
        run("resize2fs", "--", image)


def protect(image: str) -> str:
    """Prepare a shared volume for a writable mount. Returns why it has no multi-mount protection, if it has none."""
    if os.path.isdir(image) or (not os.path.isfile(image) and mounted_device(image)):
        return ""
    with locked(image):
        check_unused(image)
        try:
            if multi_mount.heartbeat(image) is None:
                run("tune2fs", "-O", "mmp", "-E", f"mmp_update_interval={multi_mount.UPDATE_S}", "--", image)
        except TaskFailed as error:
            return error.message
        return "" if multi_mount.heartbeat(image) else "Check it with 'pct fsck'."


def check_unused(image: str, *, writable: bool = True, despite_fsck: bool = False) -> None:
    """Raises TaskFailed if another host uses the volume. The caller holds the lock of an image file.

    The heartbeat that a crash or a snapshot has left is cleared, so that the kernel does not wait for it again."""
    last = multi_mount.heartbeat(image)
    if last is None or last.sequence == multi_mount.CLEAN:
        return
    is_stale = multi_mount.is_own(image, last) and not mounted_device(image)
    if not is_stale and not (despite_fsck and last.sequence == multi_mount.FSCK):
        multi_mount.check_stopped(image, last)
    if writable:
        with contextlib.suppress(TaskFailed):  # the kernel or e2fsck then waits, and reports any damage
            run("tune2fs", "-f", "-E", "clear_mmp", "--", image)


def mounted_device(image: str) -> str:
    """The block device through which the volume is mounted; empty if it is not."""
    if os.path.isfile(image):
        return run("losetup", "--noheadings", "--output", "NAME", "--associated", image).strip()
    try:
        os.close(os.open(image, os.O_RDONLY | os.O_EXCL))
    except OSError as error:
        if error.errno != errno.EBUSY:
            raise
        return os.path.realpath(image)
    return ""


def can_grow(image: str) -> bool:
    if not (os.path.isfile(image) or Path(image).is_block_device()):
        return False
    with open(image, "rb") as file:
        if (size := file.seek(0, os.SEEK_END)) < SLACK_BYTES:
            return False
        file.seek(0)
        low, shift, magic, high = SUPERBLOCK.unpack(file.read(SUPERBLOCK.size))
    return bool(magic == MAGIC and size - ((high << 32 | low) << 10 + min(shift, 6)) >= SLACK_BYTES)


def mount(source: str, place: Path, options: Sequence[str], *, any_type: bool = False) -> None:
    """An image, a block device or a folder. A guest may have written a volume, so its type is not detected."""
    place.mkdir(exist_ok=True)
    if not stat.S_ISREG(os.stat(source).st_mode):
        if not (any_type or os.path.isdir(source) or mounted_device(source)):
            check_unused(source, writable="ro" not in options)
        kind, how = ((), "bind") if os.path.isdir(source) else (() if any_type else ("-t", "ext4"), "defaults")
        run("mount", *kind, "-o", ",".join([how, *options]), source, str(place))
        return
    with locked(source, writable="ro" not in options) as image:
        check_unused(source, writable="ro" not in options)
        with _loop_device(image.fileno()) as device:
            run("mount", "-t", "ext4", "-o", ",".join(["defaults", *options]), device.name, str(place))


def mount_again(source: str, place: Path) -> None:
    """For reading a volume that a container may have mounted. The kernel cannot mount that one read-only."""
    device = "" if os.path.isdir(source) else mounted_device(source)
    mount(device or source, place, ["rw" if device else "ro", "nodev", "nosuid", "noatime"])


def locked(image: str, *, writable: bool = True) -> IO[bytes]:
    """Waits until it is mounted nowhere. Without `writable`, it may be a template's read-only image."""
    end_s = time.monotonic() + RELEASE_S
    while not os.path.isfile(image) and mounted_device(image):  # a device has no lock
        if time.monotonic() > end_s:
            raise TaskFailed(f"{image} is still mounted.")
        time.sleep(0.1)
    try:
        file: IO[bytes] = open(image, "r+b")  # noqa: SIM115 - the caller closes it
    except OSError as error:
        if writable or error.errno not in (errno.EACCES, errno.EPERM, errno.EROFS):
            raise
        file = open(image, "rb")  # noqa: SIM115
    shared = () if file.writable() else ("--shared",)  # NFS locks a file exclusively only for a writer
    try:
        run("flock", *shared, "--wait", str(RELEASE_S), "0", stdin=file)
    except TaskFailed:
        file.close()
        raise TaskFailed(f"{image} is still mounted, or its storage has no locks.") from None
    return file


def run(*command: str, **options: Any) -> str:
    return blocking.output(*command, reason=blocking.FIRST_LINES, **options).decode(errors="replace")


def _loop_device(image: int) -> IO[bytes]:
    with open("/dev/loop-control", "rb") as control:
        for _ in range(TRIES):
            device = open(f"/dev/loop{fcntl.ioctl(control, LOOP_CTL_GET_FREE)}", "r+b")  # noqa: SIM115
            try:
                fcntl.ioctl(device, LOOP_CONFIGURE, LOOP_CONFIG.pack(image, LO_FLAGS_AUTOCLEAR))
                return device
            except OSError as error:
                device.close()
                if error.errno != errno.EBUSY:  # somebody else was quicker
                    raise
    raise TaskFailed("No loop device is free.")
