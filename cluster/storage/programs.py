"""Runs the command-line tools of LVM, ZFS and Ceph. Blocking."""

from __future__ import annotations

import re
import subprocess

from cluster.errors import Conflict, Unavailable
from cluster.message import Message

ENVIRONMENT = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL": "C", "LVM_SUPPRESS_FD_WARNINGS": "1"}
CALL_S = 300.0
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
}
_IN_USE = re.compile(r"\bin use\b|\bis busy\b|resource busy", re.IGNORECASE)


def not_installed(program: str) -> Unavailable:
    package = next((name for start, name in _PACKAGES.items() if program.startswith(start)), program)
    return Unavailable(
        Message(
            "{program} is not installed on this node. Install the package {package}.", program=program, package=package
        )
    )


def run(*command: str, timeout_s: float = CALL_S, stdin: str = "") -> str:
    """Returns the output. Raises Conflict if the object is in use, and otherwise Unavailable."""
    try:
        ran = subprocess.run(
            command,
            input=stdin,
            capture_output=True,
            text=True,
            errors="replace",
            env=ENVIRONMENT,
            timeout=timeout_s,
            check=False,
        )
    except FileNotFoundError:
        raise not_installed(command[0]) from None
    except subprocess.TimeoutExpired:
        raise Unavailable(f"{command[0]} timed out after {timeout_s:g} s.") from None
    if ran.returncode:
        reason = reason_in(ran.stderr or ran.stdout)
        raise (Conflict if _IN_USE.search(reason) else Unavailable)(f"{command[0]} failed: {reason}")
    return ran.stdout


def reason_in(output: str) -> str:
    """The last lines of an error output, as one sentence."""
    lines = [line.strip() for line in output.splitlines() if line.strip() and not line.strip().startswith("WARNING")]
    return f"{' '.join(lines[-3:])[-400:].rstrip('.')}."
