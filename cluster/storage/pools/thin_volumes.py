"""What only LVM-thin volumes need: snapshots are volumes of their own, so they are renamed one by one."""

from __future__ import annotations

from cluster.storage.definition import Storage
from cluster.storage.pools.lvm_thin import ThinPool
from cluster.storage.pools.volumes import PoolVolumes


class ThinVolumes(PoolVolumes):
    def __init__(self, storage: Storage) -> None:
        self._thin = ThinPool(storage)
        super().__init__(storage, self._thin)

    def _rename_with_snapshots(self, name: str, new: str) -> None:
        self._thin.rename_with_snapshots(name, new)
