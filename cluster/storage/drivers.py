"""Chooses the driver of a storage. A worker starts often, so it imports only the one that it needs."""

from __future__ import annotations

from cluster.storage.definition import REPOSITORY, Storage
from cluster.storage.volumes import Volumes


def volumes_of(storage: Storage) -> Volumes:
    if storage.kind == "rbd":
        from cluster.storage.pools.rbd_volumes import RbdVolumes

        return RbdVolumes(storage)
    if storage.kind == "zfspool":
        from cluster.storage.pools.zfs_volumes import ZfsVolumes

        return ZfsVolumes(storage)
    if storage.kind == "lvmthin":
        from cluster.storage.pools.thin_volumes import ThinVolumes

        return ThinVolumes(storage)
    from cluster.storage.directory import DirectoryVolumes
    from cluster.storage.restic import ResticVolumes

    return ResticVolumes(storage) if REPOSITORY in storage.properties else DirectoryVolumes(storage)
