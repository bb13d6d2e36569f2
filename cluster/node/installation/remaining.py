"""The settings that the first boot has not applied. They outlast the installer's file, which holds the token."""

from __future__ import annotations

import os
from collections.abc import Callable
from pathlib import Path

import msgspec

from cluster import codec
from cluster.errors import QuireError, Unavailable
from cluster.first_boot import section
from cluster.first_boot.section import ClusterSection
from cluster.membership.workflow.journal import read_record, replace_durably
from cluster.message import Message
from cluster.node.installation.host import InstalledHost

INSTALL_ZFS = "apt update && apt install linux-headers-amd64 zfs-dkms zfsutils-linux"
INTERFACES, MOUNTS = "interfaces.toml", "mounts.toml"


class RemainingSteps:
    """Data disks wait for the join. Everything in `not-restored/` waits for the administrator."""

    def __init__(self, state_dir: Path, host: InstalledHost) -> None:
        self._host, self._copies = host, state_dir / "not-restored"
        self._disks, self._zfs = state_dir / "first-boot-disks.json", state_dir / "first-boot-needs-zfs"

    def keep(self, settings: ClusterSection) -> None:
        """Call it before any step can fail. Raises Unavailable."""
        if settings.mounts or settings.zfs_hostid:
            replace_durably(self._disks, codec.to_json(_Disks(settings.mounts, settings.zfs_hostid)))
        if settings.interfaces:
            self._copy(INTERFACES, section.toml_of(ClusterSection(interfaces=settings.interfaces)))
        for each in settings.former_files:
            self._copy(each.path.lstrip("/"), each.text)

    def drop_interfaces(self) -> None:
        (self._copies / INTERFACES).unlink(missing_ok=True)

    def require_zfs(self) -> None:
        replace_durably(self._zfs, b"")

    async def attach_disks(self, warn: Callable[[str], None]) -> None:
        """Raises QuireError or OSError."""
        if (disks := read_record(self._disks, _Disks, "data disks")) is None:
            return
        failed = []
        for mount in disks.mounts:
            try:
                await self._host.mount(mount)
            except (QuireError, OSError) as error:
                warn(f"{mount.path} was not mounted: {error}")
                failed.append(mount)
        if failed:
            self._copy(MOUNTS, section.toml_of(ClusterSection(mounts=tuple(failed))))
        if disks.zfs_hostid:
            await self._host.set_zfs_hostid(disks.zfs_hostid)
            self.require_zfs()
        self._disks.unlink()

    def instructions(self) -> list[str]:
        found: list[str] = []
        if self._disks.exists():
            found.append(Message("The data disks are attached when this node joins or creates a cluster."))
        if self._zfs.exists() and not self._host.has_zfs():
            found.append(Message("To import the ZFS pools, run `{command}` and reboot.", command=INSTALL_ZFS))
        # Unlike Path.rglob, this tolerates a directory that is being deleted.
        if copies := sorted(f"{folder}/{name}" for folder, _, names in os.walk(self._copies) for name in names):
            found.append(
                Message(
                    "Some settings were not restored. Apply them manually, then delete these copies: {paths}.",
                    paths=", ".join(copies),
                )
            )
        return found

    def _copy(self, name: str, text: str) -> None:
        path = self._copies / name
        try:
            path.parent.mkdir(parents=True, exist_ok=True)
        except OSError as error:
            raise Unavailable(f"{path} cannot be written: {error.strerror}.") from error
        replace_durably(path, text.encode())


class _Disks(msgspec.Struct, frozen=True):
    mounts: tuple[section.Mount, ...]
    zfs_hostid: str
