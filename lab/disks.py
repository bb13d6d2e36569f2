"""A node's own disk: an ext4 file system in a file, behind a loop device, mounted in the node alone.

A small one can be full, and from any one the power can be cut: from one moment to the next nothing reaches it, and what
the kernel had not written yet is gone.
"""

from __future__ import annotations

import errno
import fcntl
import os
import struct
import subprocess
from pathlib import Path

from lab.kernel import LabError, until

EXT4_SHUTDOWN = 0x8004587D  # EXT4_IOC_SHUTDOWN
WITHOUT_FLUSHING = 2
LOOP_CTL_GET_FREE, LOOP_CONFIGURE, LO_FLAGS_AUTOCLEAR = 0x4C82, 0x4C0A, 4
LOOP_CONFIG = struct.Struct("I56xI240x")  # the file descriptor and the flags in struct loop_config, loop(4)
ATTACH_TRIES = 100


def make(image: str, mib: int) -> None:
    """An empty disk, unless there is one already."""
    if os.path.exists(image):
        return
    with open(image, "wb") as file:
        file.truncate(mib << 20)
    ran = subprocess.run(["mkfs.ext4", "-q", "-F", "-m", "0", image], capture_output=True, text=True, timeout=60)
    if ran.returncode:
        raise LabError(f"the disk {image} could not be made: {ran.stderr.strip()}")


def mount(image: str, folder: str) -> None:
    """In the namespace of the caller."""
    subprocess.run(["mount", "-o", "loop", image, folder], check=True, timeout=30)


def attach(image: Path) -> int:
    """Returns a descriptor of a new loop device. The kernel detaches it at its last close, even after a crash."""
    with open("/dev/loop-control", "rb") as control, open(image, "r+b") as file:
        for _ in range(ATTACH_TRIES):
            with open(f"/dev/loop{fcntl.ioctl(control, LOOP_CTL_GET_FREE)}", "r+b", buffering=0) as device:
                try:
                    fcntl.ioctl(device, LOOP_CONFIGURE, LOOP_CONFIG.pack(file.fileno(), LO_FLAGS_AUTOCLEAR))
                except OSError as error:
                    if error.errno != errno.EBUSY:  # another process took it first
                        raise
                else:
                    return os.dup(device.fileno())
    raise LabError(f"no loop device is free for {image}")


def wait_free(image: str) -> None:
    """A disk that is mounted twice is damaged; a node lets go of its own a moment after its last process died."""
    until(lambda: not _devices(image), 20, f"the disk {image} is still in use")


def shut_down(folder: Path, image: str) -> None:
    """Cut the power of `image`, which is mounted here. The call would stop any ext4, including this machine's."""
    descriptor = os.open(folder, os.O_RDONLY | os.O_DIRECTORY)
    try:
        if os.fstat(descriptor).st_dev not in {os.stat(device).st_rdev for device in _devices(image).split()}:
            raise LabError(f"{folder} is not on the node's own disk; create the lab with disk_mib")
        fcntl.ioctl(descriptor, EXT4_SHUTDOWN, struct.pack("I", WITHOUT_FLUSHING))
    finally:
        os.close(descriptor)


def _devices(image: str) -> str:
    """The loop devices behind which a file lies."""
    argv = ["losetup", "--noheadings", "--output", "NAME", "--associated", image]
    return subprocess.run(argv, capture_output=True, text=True, timeout=30).stdout.strip()
