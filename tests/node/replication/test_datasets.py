"""The receiver on a simulated ZFS pool. Real ZFS is in `tests/hosts/test_replica_migration.py`."""

from unittest.mock import AsyncMock, Mock, create_autospec

import pytest

from cluster.node.replication.receiver import Receiver
from cluster.replication import records
from cluster.storage.pools import zfs_properties, zfs_volumes
from cluster.storage.pools.zfs import ZfsPool
from tests.node.migration.hall import ROOT
from tests.node.replication import test_runs
from tests.storage.test_zfs_volumes import STORAGE

pytestmark = pytest.mark.slow

hall = test_runs.hall
NAME = "vm-100-disk-0"
VOLUME = f"tank:{NAME}"


@pytest.fixture
def disks():
    return AsyncMock(storage=lambda name: STORAGE, ownership=Mock(obstacle=lambda *_: ""))


@pytest.fixture
async def receiver(hall, disks):
    await hall.alpha.make(runs=False)
    await hall.add()
    await hall.store.propose(records.writing(records.copy_path("beta", 100), records.Copy("a", 0, "alpha", {})), ROOT)
    beta, copier = hall.beta, hall.copiers["beta"]
    return Receiver(beta.files, beta, copier, disks, copier.transfers, beta.migration.leftovers, copier.run_of)


async def test_a_lent_volume_becomes_the_replica_again_although_it_has_a_clone(receiver, disks, monkeypatch):
    pool = create_autospec(ZfsPool, instance=True)
    pool.entry.side_effect = {NAME: Mock()}.get
    pool.snapshots.return_value = ["recovery-test", "__replica_a__"]
    pool.clones.return_value = ["clone"]
    monkeypatch.setattr(zfs_volumes, "ZfsPool", lambda storage: pool)
    monkeypatch.setattr(zfs_volumes, "run", Mock())
    monkeypatch.setattr(zfs_properties, "read", Mock(return_value={}))
    disks.act.side_effect = lambda volume, act, **given: getattr(zfs_volumes.ZfsVolumes(STORAGE), act)(NAME, **given)
    await receiver.release(100, [VOLUME])
    pool.rename.assert_called_once_with(NAME, f"replica_{NAME}")
