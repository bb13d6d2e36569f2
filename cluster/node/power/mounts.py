"""Supervises the mounts that storages and guests use: retries failed ones, and keeps them until guests are down.

systemd tries an fstab entry once, so a share whose server boots late stays unmounted. At shutdown, it unmounts a
`nofail` entry without waiting for any service. An instance of `quire-mount@.service` adds that order for a mount point.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Collection, Iterable, Sequence

from cluster.errors import Unavailable
from cluster.node.power import systemd
from cluster.storage import fstab

CHECK_EVERY_S = 5.0

log = logging.getLogger(__name__)


def to_keep(paths: Collection[str], entries: Sequence[fstab.Entry], mounted: Iterable[str]) -> set[str]:
    """Every `nofail` entry is included, because a path may reach it through a symbolic link."""
    unordered = {each.mount_point for each in entries if "nofail" in each.options}
    return {each for each in mounted if each in unordered or (each != "/" and _holds_any(each, paths))}


def to_retry(paths: Collection[str], expected: Iterable[str], mounted: Collection[str]) -> set[str]:
    return {each for each in expected if each not in mounted and _holds_any(each, paths)}


def _holds_any(mount_point: str, paths: Collection[str]) -> bool:
    return any(fstab.holds(mount_point, path) for path in paths)


class Mounts:
    """`paths` returns the directories of this node's storages, and the host paths that its guests use."""

    def __init__(self, paths: Callable[[], Collection[str]], mount_points: Callable[[], Iterable[str]]) -> None:
        """`mount_points` are those that storages declare. They may have a mount unit instead of an fstab entry."""
        self._paths, self._mount_points = paths, mount_points
        self._kept: set[str] = set()
        self._problem = ""

    async def watch(self) -> None:
        """Never returns."""
        while True:
            try:
                await self.check()
            except Unavailable as error:
                if error.message != self._problem:
                    log.warning("Mounts are not supervised: %s", error.message)
                self._problem = error.message
            await asyncio.sleep(CHECK_EVERY_S)

    async def check(self) -> None:
        paths, entries, mounted = self._paths(), fstab.entries(), fstab.mount_points()
        for mount_point in to_retry(paths, {*self._mount_points(), *(each.mount_point for each in entries)}, mounted):
            unit = f"{fstab.escape_path(mount_point)}.mount"
            # A file system that an administrator has unmounted is inactive, not failed, and stays unmounted.
            if (await systemd.systemctl("is-failed", "--", unit, may_fail=True)).strip() == "failed":
                await systemd.systemctl("start", "--no-block", "--", unit)
        if new := to_keep(paths, entries, mounted) - self._kept:
            units = (f"quire-mount@{fstab.escape_path(each)}.service" for each in sorted(new))
            await systemd.systemctl("start", "--no-block", "--", *units)
            self._kept |= new
