"""Finds guest storages on NFSv3, whose server keeps a failed node's locks until that node has restarted. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from pathlib import PurePosixPath

from cluster.storage.definition import Storage
from cluster.storage.mount_table import Mount


def on_nfs3(storages: Iterable[Storage], mounted: Sequence[Mount]) -> list[Storage]:
    """The enabled, shared storages for guest disks whose NFSv3 locks would block a failover."""
    for_guests = (each for each in storages if {"images", "rootdir"} & set(each.content))
    usable = (each for each in for_guests if each.is_used and each.shared and not each.disabled)
    return [each for each in usable if (mount := _mount_of(each.path, mounted)) and _has_nfs3_locks(mount)]


def _mount_of(path: str, mounted: Sequence[Mount]) -> Mount | None:
    """The deepest mount that contains the path; of several at one place, the last."""
    containing = (each for each in reversed(mounted) if PurePosixPath(path).is_relative_to(each.place))
    return max(containing, key=lambda each: len(each.place), default=None)


def _has_nfs3_locks(mount: Mount) -> bool:
    """The kernel lists the negotiated version. With `nolock` or `local_lock=all` the server sees no locks: nfs(5)."""
    return mount.type == "nfs" and "vers=3" in mount.options and not {"nolock", "local_lock=all"} & mount.options
