"""The environment, output limit, result and errors that all forms of the runner share.

An error names the program but not its arguments, which may hold secrets.
"""

from __future__ import annotations

import shutil
from typing import NamedTuple

from cluster.errors import Unavailable
from cluster.message import Message

SYSTEM_PATH = "/usr/sbin:/usr/bin:/sbin:/bin"
SYSTEM_ENVIRONMENT = {"PATH": SYSTEM_PATH, "LC_ALL": "C", "LVM_SUPPRESS_FD_WARNINGS": "1"}
OUTPUT_BYTES_MAX = 512 << 20  # the extent map of a large, fragmented disk must fit
READ_BYTES = 1 << 16
_PACKAGES = {
    "lv": "lvm2",
    "vg": "lvm2",
    "pv": "lvm2",
    "zfs": "zfsutils-linux",
    "zpool": "zfsutils-linux",
    "rbd": "ceph-common",
    "mount.ceph": "ceph-common",
    "ceph-fuse": "ceph-fuse",
    "mount.nfs": "nfs-common",
    "showmount": "nfs-common",
    "mount.cifs": "cifs-utils",
    "smartctl": "smartmontools",
    "sfdisk": "fdisk",
    "mkfs.xfs": "xfsprogs",
    "qemu-img": "qemu-utils",
    "qemu-io": "qemu-utils",
    "qemu-storage-daemon": "qemu-system-common",
    "fusermount3": "fuse3",
    "xz": "xz-utils",
}


class TimedOut(Unavailable):
    """The program did not exit in time, and was killed."""


class Result(NamedTuple):
    status: int
    output: bytes
    stderr: str

    @property
    def text(self) -> str:
        return self.output.decode(errors="replace")

    @property
    def last_error(self) -> str:
        return self.stderr.rpartition("\n")[2]

    def check(self, command: str) -> Result:
        """Raises Unavailable if the program failed. `command` is its name in the error."""
        if self.status:
            reason = " ".join(self.stderr[:2000].split())
            raise Unavailable(Message("{command} failed: {reason}", command=command, reason=reason))
        return self


class Capture(bytearray):
    """One output stream. Data beyond the limit is discarded, so that the program can still finish its work."""

    def add(self, data: bytes) -> None:
        if len(self) <= OUTPUT_BYTES_MAX:
            self.extend(data)


def result_of(program: str, status: int, output: Capture, stderr: Capture) -> Result:
    if len(output) > OUTPUT_BYTES_MAX:
        raise Unavailable(f"The output of {program} exceeds {OUTPUT_BYTES_MAX >> 20} MiB.")
    return Result(status, bytes(output), stderr.decode(errors="replace").strip())


def require_program(program: str, path: str | None = None) -> str:
    """Returns its full path. Raises Unavailable."""
    if found := shutil.which(program, path=path):
        return found
    raise not_installed(program)


def not_installed(program: str) -> Unavailable:
    package = _package_of(program) or program
    return Unavailable(
        Message(
            "{program} is not installed on this node. Install the package {package}.", program=program, package=package
        )
    )


def cannot_run(program: str, error: OSError) -> Unavailable:
    if isinstance(error, FileNotFoundError) and _package_of(program):
        return not_installed(program)
    return Unavailable(f"Cannot run {program}: {error.strerror}.")


def timed_out(program: str, timeout_s: float | None) -> TimedOut:
    return TimedOut(Message("{program} timed out after {seconds} s.", program=program, seconds=f"{timeout_s:g}"))


def _package_of(program: str) -> str:
    return next((package for prefix, package in _PACKAGES.items() if program.startswith(prefix)), "")
