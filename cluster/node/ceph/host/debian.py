"""Ceph on a Debian host: apt, systemd and `ceph-volume lvm`."""

from __future__ import annotations

import json
from collections.abc import Callable, Mapping
from pathlib import Path

from cluster.ceph.disks import Disk, LocalOsd, OsdSpec
from cluster.ceph.maps import Daemon
from cluster.node.ceph.host import units
from cluster.node.ceph.host.files import CephFiles
from cluster.node.ceph.host.interface import Log
from cluster.node.ceph.host.packages import Packages
from cluster.node.ceph.host.programs import run
from cluster.node.ceph.host.volumes import activation, creation, removal
from cluster.node.ceph.host.volumes.survey import Survey
from cluster.node.host.apt import Apt
from cluster.node.host_disks.guard import disk_lock
from cluster.node.power import systemd


class DebianCephHost:
    """See `CephHost`. `guest_paths` returns the host devices that guests use, each with its guest."""

    def __init__(self, state_dir: Path, guest_paths: Callable[[], Mapping[str, int]]) -> None:
        self._packages = Packages(Apt(state_dir / "apt", has_systemd=systemd.is_running()))
        self._files, self._survey = CephFiles(), Survey(guest_paths)

    async def installed_version(self) -> str:
        return await self._packages.installed_version()

    async def available_version(self) -> str:
        return await self._packages.available_version()

    async def install(self, log: Log) -> None:
        units.require_systemd()
        await self._packages.install(log)

    async def addresses(self) -> list[str]:
        links = json.loads(await run("ip", "-json", "address", "show", "up", "scope", "global"))
        found = (each for link in links for each in link.get("addr_info", ()))
        return [f"{each['local']}/{each['prefixlen']}" for each in found if "local" in each and "temporary" not in each]

    async def fsid(self) -> str:
        return await self._files.fsid()

    async def configure(self, conf: str, keyrings: Mapping[str, str], bucket: str) -> None:
        units.require_systemd()
        await self._files.configure(conf, keyrings, bucket)

    async def daemons(self) -> dict[Daemon, bool]:
        return await units.running(self._files.daemons())

    async def create_monitor(self, name: str, fsid: str, members: Mapping[str, str], keyring: str) -> None:
        await units.prepare("mon")
        await self._files.create_monitor(name, fsid, members, keyring)

    async def create_service(self, daemon: Daemon, keyring: str) -> None:
        await units.prepare(daemon.kind)
        await self._files.create_service(daemon, keyring)

    async def start(self, daemon: Daemon) -> None:
        if daemon.kind == "osd" and not (await units.running([daemon]))[daemon]:
            await activation.restore(int(daemon.id), self._files.data_of(daemon), self._survey)
        await units.start(daemon)

    async def stop(self, daemon: Daemon) -> None:
        await units.stop(daemon)

    async def remove(self, daemon: Daemon) -> None:
        await units.remove(daemon)
        await self._files.remove(daemon)

    async def disks(self) -> list[Disk]:
        return await self._survey.disks()

    async def disk(self, path: str) -> Disk:
        return await self._survey.disk(path)

    async def osds(self) -> list[LocalOsd]:
        return (await self._survey.lvm()).osds(units.activated_osds(), await self.fsid())

    async def check_osd(self, spec: OsdSpec) -> None:
        await self._survey.plan(spec, await self.fsid())

    async def create_osd(self, spec: OsdSpec, log: Log) -> int:
        await units.prepare("osd")
        async with disk_lock():
            return await creation.create(spec, await self._survey.plan(spec, await self.fsid()), log)

    async def remove_osd(self, uuid: str, log: Log, *, wipe: bool) -> None:
        units.require_systemd()
        async with disk_lock():
            await creation.abort(uuid)
            await removal.remove(uuid, self._files, await self._survey.lvm(), log, wipe=wipe)

    async def deactivate_osd(self, uuid: str) -> None:
        async with disk_lock():
            await removal.deactivate(uuid, self._files, await self._survey.lvm())

    async def wipe_osds(self, disk: Disk, log: Log) -> None:
        async with disk_lock():
            await removal.wipe(disk.ceph_devices, self._files, self._survey.lvm, log)

    async def purge(self, *, logs: bool, crashes: bool) -> None:
        await units.purge()
        await self._files.purge(logs=logs, crashes=crashes)
