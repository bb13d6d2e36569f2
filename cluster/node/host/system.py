"""The host's operating system: packages, power, time zone and DNS. `simulated_system.py` stands in for it in demos."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Protocol

from cluster.control.host_requests import Clock, PackageRow
from cluster.errors import Conflict, Unavailable
from cluster.message import Message
from cluster.node.host import apt, ceph_daemons, kernel_modules, packages, settings, wake_on_lan
from cluster.node.host.release_source import ReleaseSource
from cluster.node.power import systemd
from cluster.process import aio
from cluster.process.base import SYSTEM_ENVIRONMENT
from cluster.updates import release

Log = Callable[[str], None]


class System(Protocol):
    release_source: ReleaseSource

    async def installed_versions(self) -> dict[str, str]: ...

    async def architecture(self) -> str: ...

    def is_restart_pending(self) -> bool:
        """Whether Quire's package was replaced since this daemon started."""

    async def updates(self) -> list[PackageRow]: ...

    async def is_reboot_required(self) -> bool: ...

    async def has_unfinished_packages(self) -> bool: ...

    def apt_obstacle(self) -> str:
        """Why apt cannot start now, if so."""

    async def refresh(self, log: Log, *, for_release: bool) -> str:
        """With `for_release`, a failure of the other sources is returned, and only the uploaded release is used."""

    async def upgrade(self, owner: str, log: Log, *, for_release: bool) -> str:
        """Refreshes first, and outlives the daemon. A later call with the same `owner` continues to follow it."""

    def upgrade_owner(self) -> str:
        """Of an upgrade that was not followed to its end."""

    async def ceph_daemons(self) -> list[str]: ...

    def boot_id(self) -> str: ...

    async def reboot_obstacle(self) -> str:
        """Why the host would not work after a reboot, if so."""

    async def power(self, command: str) -> None:
        """Begins a `reboot` or `shutdown`. Call it through `checked_power`."""

    def wake(self, target: wake_on_lan.Target) -> None: ...

    def clock(self) -> Clock: ...

    async def set_time_zone(self, zone: str) -> None: ...

    def dns(self) -> dict[str, str]: ...

    def upstream_dns(self) -> dict[str, str]: ...

    def set_dns(self, values: Mapping[str, str]) -> None: ...


async def checked_power(system: System, command: str) -> None:
    """A shutdown is never refused: a UPS may have requested it. Raises Conflict."""
    if command == "reboot" and (obstacle := await system.reboot_obstacle()):
        raise Conflict(obstacle)
    await system.power(command)


class RealSystem:
    def __init__(self, state_dir: Path) -> None:
        self._apt = apt.Apt(state_dir / "apt", has_systemd=systemd.is_running())
        self._reading = asyncio.Lock()  # concurrent requests then find the result in the cache
        self._unpacked_ns = packages.unpacked_ns(release.PACKAGE)
        self.release_source = ReleaseSource(Path("/"))

    async def installed_versions(self) -> dict[str, str]:
        return await asyncio.to_thread(packages.installed_versions)

    async def architecture(self) -> str:
        return await asyncio.to_thread(packages.architecture)

    def is_restart_pending(self) -> bool:
        return packages.unpacked_ns(release.PACKAGE) != self._unpacked_ns

    async def updates(self) -> list[PackageRow]:
        async with self._reading:
            return await asyncio.to_thread(packages.updates)

    async def is_reboot_required(self) -> bool:
        async with self._reading:
            return await asyncio.to_thread(packages.is_reboot_required)

    async def has_unfinished_packages(self) -> bool:
        return await asyncio.to_thread(packages.has_unfinished)

    def apt_obstacle(self) -> str:
        return Message("apt is running.") if self._apt.is_running() else apt.held_lock()

    async def refresh(self, log: Log, *, for_release: bool) -> str:
        failure = await self._apt.run(self._script(apt.REFRESH, for_release), "", log)
        packages.clear_cache()
        return failure

    async def upgrade(self, owner: str, log: Log, *, for_release: bool) -> str:
        return await self._apt.run(self._script(apt.UPGRADE, for_release), owner, log)

    def _script(self, script: str, for_release: bool) -> str:
        return apt.with_fallback(script, self.release_source.file) if for_release else script

    def upgrade_owner(self) -> str:
        return self._apt.owner()

    async def ceph_daemons(self) -> list[str]:
        return await asyncio.to_thread(ceph_daemons.running)

    def boot_id(self) -> str:
        return Path("/proc/sys/kernel/random/boot_id").read_text().strip()

    async def reboot_obstacle(self) -> str:
        return await asyncio.to_thread(kernel_modules.reboot_obstacle, Path("/"))

    async def power(self, command: str) -> None:
        _require_systemd()
        await systemd.systemctl("reboot" if command == "reboot" else "poweroff", "--no-block")

    def wake(self, target: wake_on_lan.Target) -> None:
        wake_on_lan.send(target)

    def clock(self) -> Clock:
        return settings.clock()

    async def set_time_zone(self, zone: str) -> None:
        _require_systemd()
        command = ("timedatectl", "set-timezone", zone)
        ran = await aio.run(*command, timeout_s=systemd.ANSWER_S, environment=SYSTEM_ENVIRONMENT)
        ran.check("timedatectl")
        time.tzset()

    def dns(self) -> dict[str, str]:
        return settings.dns()

    def upstream_dns(self) -> dict[str, str]:
        return settings.upstream_dns()

    def set_dns(self, values: Mapping[str, str]) -> None:
        settings.write_dns(values)


def _require_systemd() -> None:
    if not systemd.is_running():
        raise Unavailable(Message("This action requires systemd, which is not running on this host."))
