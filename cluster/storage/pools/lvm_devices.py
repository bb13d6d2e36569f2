"""Runs LVM's commands even if a guest has a volume group with the name of the host's. Blocking."""

from __future__ import annotations

import os
import re

from cluster.errors import Unavailable
from cluster.formats.lvm_filter import GUEST_LINKS
from cluster.storage.tools import run


def run_lvm(program: str, *arguments: str) -> str:
    """LVM refuses an ambiguous name before it changes anything, so the command can be repeated."""
    try:
        return run(program, *arguments)
    except Unavailable as error:
        if "Multiple VGs found" not in error.message:
            raise
    return run(program, "--devices", ",".join(_host_devices()), *arguments)


def _host_devices() -> list[str]:
    """The physical volumes that pass the host's own filters and are not on guest disks."""
    volumes = run("pvs", "--noheadings", "--options", "pv_name").split()
    links = (
        f"{folder}/{name}" for top in ("/dev/zvol", "/dev/rbd") for folder, _, names in os.walk(top) for name in names
    )
    of_guests = {os.path.realpath(each) for each in links if re.match(GUEST_LINKS, each)}
    return [each for each in volumes if each.startswith("/") and os.path.realpath(each) not in of_guests]
