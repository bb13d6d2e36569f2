"""The operating system of a node that does not have a host to itself. It never changes the real one."""

from __future__ import annotations

import asyncio
import secrets
from collections.abc import Mapping
from datetime import datetime
from pathlib import Path
from zoneinfo import ZoneInfo

from cluster.control.host_requests import Clock, PackageRow
from cluster.errors import Unavailable
from cluster.message import Message
from cluster.node.host import settings, wake_on_lan
from cluster.node.host.files import text_of
from cluster.node.host.release_source import ReleaseSource
from cluster.node.host.system import Log
from cluster.updates import release
from cluster.version import VERSION

PACKAGE_S, REBOOT_S = 0.3, 2.0
REBOOT_MARKER = "simulated-reboot"  # in the state directory; a benchmark then power-cycles the node
# Name, summary, installed and new version, and whether it is a security update.
PACKAGES = (
    ("linux-image-amd64", "Linux for 64-bit PCs (simulated)", "6.12.43-1", "6.12.48-1", True),
    ("openssl", "TLS toolkit (simulated)", "3.5.1-1", "3.5.1-1+deb13u1", True),
    ("tzdata", "Time zone data (simulated)", "2025b-4", "2025b-4+deb13u1", False),
)
NO_POWER = Message("The host is simulated, and cannot be switched on or off.")


class SimulatedSystem:
    """A restart of the daemon also counts as a reboot."""

    def __init__(self, state_dir: Path) -> None:
        self._upgraded_in = state_dir / "simulated-upgrade"  # holds a boot ID
        self._version = state_dir / "simulated-version"
        self._reboot_marker = state_dir / REBOOT_MARKER
        self.release_source = ReleaseSource(state_dir.absolute() / "simulated-root")
        self._zone, self._dns = "", dict[str, str]()
        self._boot()

    def _boot(self) -> None:
        self._boot_id = secrets.token_hex(8)

    async def installed_versions(self) -> dict[str, str]:
        return {release.PACKAGE: text_of(self._version) or VERSION}

    async def architecture(self) -> str:
        return "amd64"

    def is_restart_pending(self) -> bool:
        return False

    async def updates(self) -> list[PackageRow]:
        rows = [] if self._upgraded_in.exists() else [_row(*each) for each in PACKAGES]
        installed = await self.installed_versions()
        for each in release.packages(self.release_source.index()):
            if installed.get(each.name, each.version) != each.version:
                rows.append(_row(each.name, "Cluster manager (simulated)", installed[each.name], each.version, False))
        return rows

    async def is_reboot_required(self) -> bool:
        return text_of(self._upgraded_in) == self._boot_id

    async def has_unfinished_packages(self) -> bool:
        return False

    def apt_obstacle(self) -> str:
        return ""

    async def refresh(self, log: Log, *, for_release: bool) -> str:
        log("Reading package lists (simulated)...")
        return ""

    async def upgrade(self, owner: str, log: Log, *, for_release: bool) -> str:
        for row in await self.updates():
            log(f"Setting up {row['Package']} ({row['Version']}) (simulated) ...")
            await asyncio.sleep(PACKAGE_S)
            if row["Package"] == release.PACKAGE:
                self._version.write_text(row["Version"])
            else:
                self._upgraded_in.write_text(self._boot_id)
        return ""

    def upgrade_owner(self) -> str:
        return ""

    async def ceph_daemons(self) -> list[str]:
        return []

    def boot_id(self) -> str:
        return self._boot_id

    async def reboot_obstacle(self) -> str:
        return ""

    async def power(self, command: str) -> None:
        if command != "reboot":
            raise Unavailable(NO_POWER)
        self._reboot_marker.touch()
        asyncio.get_running_loop().call_later(REBOOT_S, self._boot)

    def wake(self, target: wake_on_lan.Target) -> None:
        raise Unavailable(NO_POWER)

    def clock(self) -> Clock:
        real = settings.clock()
        if not self._zone:
            return real
        offset = datetime.now(ZoneInfo(self._zone)).utcoffset()
        return {
            **real,
            "timezone": self._zone,
            "localtime": real["time"] + int(offset.total_seconds() if offset else 0),
        }

    async def set_time_zone(self, zone: str) -> None:
        self._zone = zone

    def dns(self) -> dict[str, str]:
        return self._dns or settings.dns()

    def upstream_dns(self) -> dict[str, str]:
        return self._dns or settings.upstream_dns()

    def set_dns(self, values: Mapping[str, str]) -> None:
        self._dns = dict(values)


def _row(name: str, summary: str, old: str, new: str, is_security: bool) -> PackageRow:
    row: PackageRow = {
        "Package": name,
        "Title": summary,
        "Description": summary,
        "Arch": "amd64",
        "Section": "admin",
        "Priority": "optional",
        "Origin": "Debian",
        "Version": new,
        "OldVersion": old,
    }
    return {**row, "Security": 1} if is_security else row
