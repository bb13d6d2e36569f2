"""The receiver on a simulated ZFS pool. Real ZFS is in `tests/hosts/test_replica_migration.py`."""

from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock, create_autospec

import pytest

from cluster.errors import TaskFailed
from cluster.node.replication.local import LocalReplicas
from cluster.node.replication.messages import PrepareDatasets, ReceiveDataset
from cluster.node.replication.receiver import Receiver
from cluster.node.replication.takeover import Takeover
from cluster.replication import moves, records
from cluster.storage.pools import zfs_properties, zfs_volumes
from cluster.storage.pools.zfs import ZfsPool
from tests.node.migration.hall import ROOT
from tests.node.replication.steps import hall as hall
from tests.storage.examples import STORAGE

NAME = "vm-100-disk-0"
VOLUME = f"tank:{NAME}"


@pytest.fixture
def disks():
    return AsyncMock(storage=lambda name: STORAGE, ownership=Mock(obstacle=lambda *_: ""))


@pytest.fixture
async def local(hall, disks):
    await hall.alpha.make(runs=False)
    await hall.add()
    await hall.store.propose(records.writing(records.copy_path("beta", 100), records.Copy("a", 0, "alpha", {})), ROOT)
    beta, copier = hall.beta, hall.copiers["beta"]
    return LocalReplicas(beta.files, beta, copier, disks, copier.run_of)


@pytest.fixture
def takeover(hall, local):
    return Takeover(local, hall.beta.migration.leftovers)


@pytest.fixture
def receiver(hall, local, takeover):
    return Receiver(local, takeover, hall.beta.migration.transfers, hall.beta.migration.leftovers)


async def test_a_lent_volume_becomes_the_replica_again_although_it_has_a_clone(takeover, disks, monkeypatch):
    pool = create_autospec(ZfsPool, instance=True)
    pool.entry.side_effect = {NAME: Mock()}.get
    pool.snapshots.return_value = ["recovery-test", "__replica_a__"]
    pool.clones.return_value = ["clone"]
    monkeypatch.setattr(zfs_volumes, "ZfsPool", lambda storage: pool)
    monkeypatch.setattr(zfs_volumes, "run", Mock())
    monkeypatch.setattr(zfs_properties, "read", Mock(return_value={}))
    disks.act.side_effect = lambda volume, act, **given: getattr(zfs_volumes.ZfsVolumes(STORAGE), act)(NAME, **given)
    await takeover.release(100, [VOLUME])
    pool.rename.assert_called_once_with(NAME, f"replica_{NAME}")


@pytest.mark.parametrize(
    ("reason", "bases"),
    [("incremental send stream requires -L (--large-block), to match previous receive.", []), ("out of space", [NAME])],
)
async def test_only_a_large_block_mismatch_makes_the_next_transfer_a_full_one(hall, receiver, disks, reason, bases):
    def on_storage(storage, act, **given):
        return ([NAME], []) if act == "settle_replicas" else list(given["guids"])

    disks.on_storage.side_effect, disks.act.return_value = on_storage, []
    hall.copiers["beta"].transfers.receive = AsyncMock(side_effect=[TaskFailed(reason), None])
    prepare = PrepareDatasets(100, "alpha", "a", "tank", guids={NAME: "7"})
    with pytest.raises(TaskFailed):
        await receiver.answer(ReceiveDataset(100, "alpha", "a", VOLUME, True, "ticket"))
    assert await receiver.answer(prepare) == bases
    await receiver.answer(ReceiveDataset(100, "alpha", "a", VOLUME, bool(bases), "ticket"))
    assert await receiver.answer(prepare) == [NAME]


async def test_a_former_volume_outlives_the_start_of_a_full_transfer(hall, receiver, disks, monkeypatch):
    await hall.store.propose(moves.copy_dropped(hall.store.tree, "beta", 100), ROOT)
    pool = create_autospec(ZfsPool, instance=True)
    pool.entries.return_value = [SimpleNamespace(name=f"{each}_{NAME}") for each in ("replica", "incoming")]
    pool.snapshots_with.side_effect = lambda name, _: ["__replica_a__"] if name.startswith("replica") else []
    monkeypatch.setattr(zfs_volumes, "ZfsPool", lambda storage: pool)
    disks.on_storage.side_effect = lambda _, act, **given: getattr(zfs_volumes.ZfsVolumes(STORAGE), act)(**given)
    assert await receiver.answer(PrepareDatasets(100, "alpha", "", "tank")) == []
    pool.delete.assert_called_once_with(f"incoming_{NAME}")
