"""The host's time service, files and disks, as far as the first boot and the record of its settings need them."""

from __future__ import annotations

import asyncio
import json
import re
import sys
import uuid
from collections.abc import Sequence
from pathlib import Path

from msgspec.structs import replace

from cluster.first_boot import custom, identity, record
from cluster.first_boot.record import BlockDevice, Disks, HostRecord
from cluster.first_boot.section import Mount
from cluster.host_disks import commands, facts, pools
from cluster.node.engine.corosync_files import write_durably
from cluster.node.host import clock
from cluster.node.host.files import text_of
from cluster.node.installation import custom_files, time_servers
from cluster.node.power import systemd
from cluster.storage import fstab
from cluster.storage.definition import Storage
from cluster.storage.scanning import Scanner


class InstalledHost:
    """Methods raise QuireError or OSError."""

    def __init__(self, root: Path) -> None:
        self._root, self._scanner = root, Scanner()

    def time_servers(self) -> tuple[str, ...]:
        return time_servers.read(self._root)

    async def set_time_servers(self, servers: Sequence[str]) -> None:
        await self._systemctl("restart", await asyncio.to_thread(time_servers.write, self._root, servers))

    def is_clock_synchronized(self) -> bool:
        return clock.synchronised() is not False

    def keyboard(self) -> str:
        return record.configured_keyboard(text_of(self._root / "etc/default/keyboard"))

    def authorized_keys(self) -> str:
        return text_of(self._root / "root/.ssh/authorized_keys")

    def upstream_dns(self) -> list[str]:
        """The servers behind systemd-resolved's local stub."""
        return re.findall(r"(?m)^nameserver (\S+)", text_of(self._root / "run/systemd/resolve/resolv.conf"))

    async def has_thin_pool(self, group: str, name: str) -> bool:
        report = await self._scanner.lvm_report("lvs", pools.THIN_FIELDS) if facts.is_installed("lvs") else []
        return any((each["vg"], each["lv"]) == (group, name) for each in pools.thin_pools(report))

    async def disks(self, storages: Sequence[Storage]) -> Disks:
        disks = await self._block_devices()
        serials = [
            facts.read_device(facts.BLOCK / name).udev.get("ID_SERIAL", "") for name in record.system_disks(disks)
        ]
        return replace(
            record.data_mounts(disks, [each.properties.get("path", "") for each in storages]),
            system=tuple(sorted(serials)) if all(serials) else (),
            extended_group=record.is_group_extended(disks),
            mirrored=record.is_mirrored(disks),
            system_uuid=await self._uuid(disks),
            zfs_hostid=self._hostid() if any(each.kind == "zfspool" for each in storages) else "",
        )

    async def retire_uuid(self, old: str) -> None:
        """Gives the installation a new UUID if it has this one. Other layouts are erased only with `overwrite`."""
        disks = await self._block_devices()
        if record.has_installer_layout(disks) and await self._uuid(disks) == old:
            tags = (f"--deltag={identity.TAG_PREFIX}{old}", f"--addtag={identity.TAG_PREFIX}{uuid.uuid4()}")
            await self._scanner.run("vgchange", *tags, identity.GROUP)

    async def custom_settings(self, name: str, recorded: HostRecord) -> custom.CustomSettings:
        return await asyncio.to_thread(custom_files.read, self._root, name, recorded)

    async def add_hosts(self, entries: Sequence[str]) -> None:
        path = self._root / "etc/hosts"
        await self._write(path, custom.with_hosts(text_of(path), entries).encode())

    def has_zfs(self) -> bool:
        return any((self._root / each).exists() for each in ("usr/sbin/zpool", "usr/bin/zpool", "usr/local/sbin/zpool"))

    async def mount(self, mount: Mount) -> None:
        unit = self._root / fstab.unit_file(mount.path).relative_to("/")
        await self._write(unit, commands.mount_unit(Path(mount.path).name, mount.path, mount.type, mount.uuid).encode())
        await self._systemctl("enable", "--now", "--", unit.name)

    async def set_zfs_hostid(self, hostid: str) -> None:
        """With its former ID, the host imports its own pools without the force that would also take another's."""
        await self._write(self._root / "etc/hostid", int(hostid, 16).to_bytes(4, sys.byteorder))

    async def _block_devices(self) -> list[BlockDevice]:
        listed = json.loads(await self._scanner.run("lsblk", "--json", "--output", record.LSBLK_COLUMNS))
        return [each for each in listed["blockdevices"] if each["type"] == "disk"]

    async def _uuid(self, disks: Sequence[BlockDevice]) -> str:
        command = ("vgs", "--noheadings", "--options=vg_tags", identity.GROUP)
        tags = await self._scanner.run(*command) if record.has_installer_layout(disks) else ""
        return identity.from_tags(tags) or record.system_uuid(disks)

    def _hostid(self) -> str:
        path = self._root / "etc/hostid"
        return f"{int.from_bytes(path.read_bytes()[:4], sys.byteorder):08x}" if path.exists() else ""

    async def _write(self, path: Path, data: bytes) -> None:
        path.parent.mkdir(parents=True, exist_ok=True)
        await asyncio.to_thread(write_durably, path, data, 0o644)

    async def _systemctl(self, *arguments: str) -> None:
        await systemd.systemctl(*arguments)


class SimulatedInstalledHost(InstalledHost):
    """For a node that shares its machine: it writes only below `root`, and starts no program."""

    def __init__(self, root: Path, simulates_pools: bool) -> None:
        super().__init__(root)
        self._simulates_pools = simulates_pools

    def is_clock_synchronized(self) -> bool:
        return True

    async def has_thin_pool(self, group: str, name: str) -> bool:
        return self._simulates_pools

    async def disks(self, storages: Sequence[Storage]) -> Disks:
        return Disks(system=("SIMULATED_0001",), system_uuid=await self._uuid(()), zfs_hostid=self._hostid())

    async def retire_uuid(self, old: str) -> None:
        if await self._uuid(()) == old:
            await self._write(self._root / "etc/system-uuid", str(uuid.uuid4()).encode())

    async def _uuid(self, disks: Sequence[BlockDevice]) -> str:
        return text_of(self._root / "etc/system-uuid") or str(uuid.uuid5(uuid.NAMESPACE_URL, str(self._root)))

    async def _systemctl(self, *arguments: str) -> None:
        """There are no services."""
