"""What a node needs for a real Ceph deployment: private folders, empty disks, and daemons that start at power-on.

Quire's side of it is `cluster/node/ceph/host/namespace.py`.
"""

from __future__ import annotations

import os
import shutil
import stat
from collections.abc import Mapping
from pathlib import Path

from cluster.node.ceph.host import processes
from lab import disks
from lab.hosts import Lab

PROGRAMS = ("ceph", "ceph-mon", "ceph-mgr", "ceph-osd", "ceph-mds")
PRIVATE = processes.PRIVATE  # for `Lab.up`
DEVICES = "/dev/shm/disks"  # the rest of /dev is this machine's
DISK_BYTES = 16 << 30  # sparse
# The nodes share one machine's memory and file system.
SETTINGS = {"osd_memory_target": 939524096, "mon_data_avail_warn": 1, "mon_data_avail_crit": 0}


def configure(lab: Lab, node: str, settings: Mapping[str, object]) -> None:
    """Ceph settings for the daemons that start from now on."""
    lab.path(node, str(processes.ARGUMENTS)).write_text(_arguments({**SETTINGS, **settings}))


def daemon_pids(lab: Lab, node: str, *kinds: str) -> list[int]:
    """As this machine sees them."""
    programs = tuple(f"/usr/bin/ceph-{each} -f " for each in kinds)
    return [pid for pid, command in lab.processes(node).items() if command.startswith(programs)]


def boot(lab: Lab, node: str) -> None:
    """Runs in the node's process 1, which keeps the loop devices attached until it dies."""
    data = ("mon", "mgr", "mds", "osd", "bootstrap-osd", "crash", "crash/posted", "tmp")
    for folder in ("/run/ceph", "/var/log/ceph", "/var/lib/ceph", *(f"/var/lib/ceph/{each}" for each in data)):
        os.makedirs(folder, exist_ok=True)
        shutil.chown(folder, "ceph", "ceph")
    os.mkdir(DEVICES)
    for number in range(lab.ceph_disks):
        _attach(Path(lab.folder(node), "ceph-disks", f"sd{chr(ord('b') + number)}"))
    processes.STUBS.mkdir()
    (processes.STUBS / "bcrypt.py").touch()  # with the real one, no manager module loads on Debian 13
    if not processes.ARGUMENTS.exists():
        processes.ARGUMENTS.write_text(_arguments(SETTINGS))
    processes.start_enabled()


def _attach(image: Path) -> None:
    image.parent.mkdir(exist_ok=True)
    image.touch(0o600)
    os.truncate(image, DISK_BYTES)
    disks.wait_free(str(image))
    device = Path(DEVICES, image.name)
    os.mknod(device, stat.S_IFBLK | 0o600, os.fstat(disks.attach(image)).st_rdev)
    shutil.chown(device, "ceph", "ceph")


def _arguments(settings: Mapping[str, object]) -> str:
    return "".join(f"--{name}={value}\n" for name, value in settings.items())
