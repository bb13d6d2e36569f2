"""Mounts, measures, checks and trims a container's volumes. It runs in the worker; `paths` are by config key."""

from __future__ import annotations

import os
import shutil
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from typing import Any

from cluster.errors import TaskFailed
from cluster.guests.config import GuestConfig
from cluster.guests.container import mount_point_of, volume_of
from cluster.guests.properties import is_true, parse_properties
from cluster.hypervisor.containers.namespaces import own_mounts
from cluster.storage import file_systems
from cluster.storage.file_systems import run

PROTECTED_AT_ONCE = 32
_SCRATCH = Path("/run/quire-maintenance")
_SAFE = ("nodev", "nosuid")


def mount_all(config: GuestConfig, paths: dict[str, str], root: str) -> str:
    """In the host's namespace. The guest has written these file systems, so a link could lead anywhere."""
    top = Path(root).resolve()
    top.parent.mkdir(parents=True, exist_ok=True)
    file_systems.mount(paths["rootfs"], top, _SAFE)
    for point, key in sorted((mount_point_of(config.main[key]), key) for key in paths if key != "rootfs"):
        place = top / point.strip("/")
        if os.path.realpath(place) != str(place):
            raise TaskFailed(f"The mount point {point} of {key} contains a symbolic link.")
        place.parent.mkdir(parents=True, exist_ok=True)
        mode = "ro" if is_true(parse_properties(config.main[key]).get("ro")) else "rw"
        file_systems.mount(paths[key], place, (*_SAFE, mode))
    return root


def unmount_all(config: GuestConfig, paths: dict[str, str], root: str) -> None:
    if os.path.ismount(root):
        run("umount", "--recursive", root)


def measure(config: GuestConfig, paths: dict[str, str], root: str) -> dict[str, tuple[int, ...]]:
    """The total, used and available bytes."""
    return {key: tuple(shutil.disk_usage(place)) for key, place in _mounted(config, paths, writable=False)}


def trim(config: GuestConfig, paths: dict[str, str], root: str) -> str:
    """ZFS frees a dataset's blocks by itself."""
    images = {key: path for key, path in paths.items() if not os.path.isdir(path)}
    return "".join(
        run("fstrim", "-v", str(place)).replace(str(place), key)
        for key, place in _mounted(config, images, writable=True)
    )


def check(config: GuestConfig, paths: dict[str, str], root: str, *, force: bool = False) -> str:
    ((key, path),) = paths.items()
    if os.path.isdir(path):
        raise TaskFailed(f"{key} is a directory or a ZFS dataset, which fsck cannot check.")
    with file_systems.locked(path):
        file_systems.check_unused(path, despite_fsck=force)
        return run("e2fsck", "-p", *(["-f"] if force else []), "--", path, good=(0, 1))


def protect(paths: dict[str, str]) -> list[str]:
    """Returns warnings. After a crash each volume is watched for some seconds, so all are handled at once."""
    with ThreadPoolExecutor(PROTECTED_AT_ONCE) as threads:
        problems = zip(paths, threads.map(file_systems.protect, paths.values()), strict=True)
        return [f"{key} has no multi-mount protection. {problem}" for key, problem in problems if problem]


def _mounted(config: GuestConfig, paths: dict[str, str], *, writable: bool) -> Iterator[tuple[str, Path]]:
    """One at a time, also while the container runs. A second mount must have the mode of the first."""
    own_mounts()
    for key, path in paths.items():
        device = "" if os.path.isdir(path) else file_systems.mounted_device(path)
        read_only = is_true(parse_properties(config.main[key]).get("ro")) if device else not writable
        is_of_host = volume_of(config.main[key]).startswith("/")
        file_systems.mount(device or path, _SCRATCH, (*_SAFE, "ro" if read_only else "rw"), any_type=is_of_host)
        yield key, _SCRATCH
        run("umount", str(_SCRATCH))


ACTS: dict[str, Callable[..., Any]] = {
    "mount": mount_all,
    "unmount": unmount_all,
    "protect": protect,
    "df": measure,
    "fstrim": trim,
    "fsck": check,
    "fsck-force": partial(check, force=True),
}
