"""Real Ceph on a demo node in namespaces, without apt, systemd or LVM. `lab/ceph_nodes.py` prepares the node."""

from __future__ import annotations

import asyncio
import json
from collections.abc import Mapping
from pathlib import Path

from cluster.ceph.maps import Daemon
from cluster.errors import Unavailable
from cluster.node.ceph.host import processes
from cluster.node.ceph.host.files import CephFiles
from cluster.node.ceph.host.interface import Log
from cluster.node.ceph.host.loop_osds import LoopOsds
from cluster.node.ceph.host.programs import run


class NamespaceCephHost(LoopOsds):
    """See `CephHost`."""

    def __init__(self, node: str, devices: Path) -> None:
        mounts = {line.split()[1] for line in Path("/proc/self/mounts").read_text().splitlines()}
        if not mounts.issuperset(processes.PRIVATE) or not processes.ARGUMENTS.exists():
            raise Unavailable("--ceph-devices works only on a node of a demo that was started with --ceph-disks.")
        super().__init__(node, devices, CephFiles())
        self._version = ""

    async def installed_version(self) -> str:
        self._version = self._version or (await run("ceph-mon", "--version")).split()[2]
        return self._version

    async def available_version(self) -> str:
        return await self.installed_version()

    async def install(self, log: Log) -> None:
        log(f"Using this machine's Ceph {await self.installed_version()}.")

    async def addresses(self) -> list[str]:
        links = json.loads(await run("ip", "-json", "address", "show", "up", "scope", "global"))
        found = (each for link in links for each in link.get("addr_info", ()))
        return [f"{each['local']}/{each['prefixlen']}" for each in found if "local" in each]

    async def fsid(self) -> str:
        return await self._files.fsid()

    async def configure(self, conf: str, keyrings: Mapping[str, str], bucket: str) -> None:
        await self._files.configure(conf, keyrings, bucket)

    async def daemons(self) -> dict[Daemon, bool]:
        return {each: processes.is_running(each) for each in self._files.daemons()}

    async def create_monitor(self, name: str, fsid: str, members: Mapping[str, str], keyring: str) -> None:
        await self._files.create_monitor(name, fsid, members, keyring)

    async def create_service(self, daemon: Daemon, keyring: str) -> None:
        await self._files.create_service(daemon, keyring)

    async def start(self, daemon: Daemon) -> None:
        await asyncio.to_thread(processes.start, daemon)

    async def stop(self, daemon: Daemon) -> None:
        await asyncio.to_thread(processes.stop, daemon)

    async def remove(self, daemon: Daemon) -> None:
        await asyncio.to_thread(processes.disable, daemon)
        await self._files.remove(daemon)

    async def purge(self, *, logs: bool, crashes: bool) -> None:
        await self._files.purge(logs=logs, crashes=crashes)
