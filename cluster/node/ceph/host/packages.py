"""Installs Ceph's servers from the host's package sources."""

from __future__ import annotations

import re
import uuid

from cluster.errors import TaskFailed
from cluster.host_disks.facts import is_installed
from cluster.message import Message
from cluster.node.ceph.host.interface import Log
from cluster.node.ceph.host.programs import run
from cluster.node.host import apt
from cluster.node.host.packages import CHANGES

SERVERS = ("ceph-mon", "ceph-mgr", "ceph-osd", "ceph-mds")
WANTED = (*SERVERS, "cryptsetup-bin", "qemu-block-extra")
# Debian 12 has ceph-volume in ceph-osd, and upstream's packages only recommend it. A pattern may match nothing.
VOLUME = "?exact-name(ceph-volume)?version(.)"
OWNER = "ceph-"


class Packages:
    def __init__(self, runner: apt.Apt) -> None:
        self._apt = runner
        self._cached: tuple[int, dict[str, str]] = 0, {}

    async def installed_version(self) -> str:
        if not is_installed("ceph-volume"):
            return ""
        versions = await self._versions()
        return upstream_version(versions["ceph-osd"]) if versions.keys() >= set(SERVERS) else ""

    async def available_version(self) -> str:
        if (installed := await self.installed_version()) or not is_installed("apt-cache"):
            return installed
        return upstream_version((await run("apt-cache", "policy", "ceph-osd")).partition("Candidate: ")[2])

    async def install(self, log: Log) -> None:
        """Follows an installation that has outlived the daemon."""
        owner = self._apt.owner()
        if not (owner.startswith(OWNER) and self._apt.is_running()):
            if await self.installed_version() and (await self._versions()).keys() >= set(WANTED):
                return
            owner = f"{OWNER}{uuid.uuid4()}"
        await self._apt.run(apt.install_script([*WANTED, VOLUME]), owner, log)
        if not await self.installed_version():
            raise TaskFailed(Message("Installing {packages} failed. See the task log for the cause.", packages="Ceph"))

    async def _versions(self) -> dict[str, str]:
        if (changed_ns := CHANGES[0].stat().st_mtime_ns) != self._cached[0]:
            listed = await run("dpkg-query", "--show", "--showformat", "${db:Status-Status}\t${Package}\t${Version}\n")
            rows = (line.split("\t") for line in listed.splitlines())
            found = {name: version for state, name, version in rows if state == "installed" and name in WANTED}
            self._cached = changed_ns, found
        return self._cached[1]


def upstream_version(version: str) -> str:
    """18.2.7 of 18.2.7+ds-1."""
    return found[1] if (found := re.match(r"(?:\d+:)?(\d+\.\d+\.\d+)", version)) else ""
