"""Safeguards for users of Ceph that `storage.cfg` does not show, and for storages that changed meanwhile."""

from unittest.mock import AsyncMock, patch

import pytest

from cluster.ceph import config
from cluster.ceph.pools import PoolSpec
from cluster.control.ceph_operation_requests import ControlCephOperation
from cluster.control.ceph_requests import CephReport, PurgeCeph
from cluster.control.storage_requests import StorageAdd, StorageChange, StorageRemove
from cluster.errors import Conflict, InvalidInput, NotFound, TaskFailed, Unavailable
from cluster.node.ceph.operations.steps.table import ACTIONS
from cluster.node.store.operations import writes
from cluster.replica.operations import Remove
from cluster.store_files.ceph_files import kept_by_survivor
from tests.node.ceph.guests import create_vm
from tests.node.ceph.rig import ROOT, cluster
from tests.waiting import until

VM, CONTAINER = "nodes/alpha/qemu-server/100.conf", "nodes/beta/lxc/101.conf"


async def test_storages_and_forced_deletions(made_trio, tmp_path):
    """One test, because the cluster is expensive to set up."""
    async with cluster(made_trio, tmp_path, hypervisor="simulated") as rig:
        for check in (no_ceph, retry, missing_pools, survivor, mounts, similar_name, former_pools, cut_off_purge):
            await check(rig, rig["alpha"].ceph)


async def write(ceph, path, text):
    await ceph.context.store.propose(writes({path: text.encode()}), ROOT)


async def change(rig, storage, settings):
    await rig.ask(StorageChange(storage=storage, settings=settings, user=ROOT))


async def no_ceph(rig, _ceph):
    with pytest.raises(NotFound, match="Ceph is not deployed"):
        await rig.ask(CephReport(user=ROOT, report="status"))


async def retry(rig, _ceph):
    with patch.dict(ACTIONS, verify=AsyncMock(side_effect=TaskFailed("no mount"))), pytest.raises(AssertionError):
        await rig.deploy(cephfs=True)
    await change(rig, "cephfs", {"disable": "1"})
    assert await rig.finish(await rig.ask(ControlCephOperation(command="retry", user=ROOT))) == "WARNINGS: 1"


async def missing_pools(rig, ceph):
    for kind, key, settings in (
        ("rbd", "pool", {}),
        ("rbd", "data-pool", {"pool": "ceph", "data-pool": "typo"}),
        ("cephfs", "fs-name", {"fs-name": "typo"}),
    ):
        with pytest.raises(InvalidInput) as refused:
            await rig.ask(StorageAdd(storage="new", type=kind, settings=settings, user=ROOT))
        assert key in refused.value.fields
    with pytest.raises(InvalidInput):
        await change(rig, "ceph", {"data-pool": "typo"})
    assert "new" not in ceph.storages.keys.storages()


async def survivor(_rig, ceph):
    assert not kept_by_survivor(ceph.storages.tree, "alpha")(config.STORAGE_KEYS)


async def mounts(rig, ceph):
    nested = "\ndir: nested\n\tpath /mnt/pve/cephfs/disks\n\tdisable 1\n"
    await write(ceph, "storage.cfg", config.text(ceph.storages.tree, "storage.cfg") + nested)
    await write(ceph, CONTAINER, "mp0: /mnt/pve/cephfs2,mp=/data\n")
    await ceph.file_systems.check_destroy("cephfs", ROOT, remove_storages=True)
    with patch.object(ceph.client, "has_objects", return_value=True), pytest.raises(Conflict, match="contains data"):
        await ceph.file_systems.check_destroy("cephfs", ROOT, remove_storages=True)  # the path may be a symlink
    sessions = [{"id": 7, "entity_id": "alpha", "hostname": "alpha"}, {"id": 8, "hostname": "laptop"}, {"id": 9}]
    refusal = pytest.raises(Conflict, match=r"mounted on client\.9 and laptop\.")  # not by the manager on alpha
    with patch.object(ceph.client, "sessions", return_value=sessions), refusal:
        await ceph.file_systems.check_destroy("cephfs", ROOT, remove_storages=True)
    await until(ceph.watch.latest)
    for line in ("rootfs: nested:101/vm-101-disk-0.raw", "hookscript: cephfs:snippets/a", "mp0: /mnt/pve/cephfs,mp=/a"):
        await write(ceph, CONTAINER, f"{line}\n")
        with pytest.raises(Conflict, match="101"):
            await ceph.file_systems.check_destroy("cephfs", ROOT, remove_storages=True)
        assert rig["alpha"].ceph_loader.stranded([101], ["beta", "gamma"])


async def similar_name(rig, ceph):
    await rig.ask(StorageAdd(storage="cephf", type="rbd", settings={"pool": "ceph"}, user=ROOT))
    await rig.ask(StorageRemove(storage="cephf", user=ROOT))
    await rig.ask(StorageRemove(storage="cephfs", user=ROOT))
    assert ceph.storages.keys.storages() & {"cephf", "cephfs"} == {"cephfs"}


async def former_pools(rig, ceph):
    async def images(pool, data_pool=None):  # the simulation has no data pools
        return ["vm-100-disk-0"] if pool == "ceph" else []

    await create_vm(rig, 100)
    await ceph.pools.create(PoolSpec("data"), ROOT, print)
    await rig.ask(StorageRemove(storage="ceph", user=ROOT))
    await write(ceph, VM, "name: web\nscsi0: removed:vm-100-disk-0\n")
    with pytest.raises(Conflict, match=r"web \(100\)"):
        await ceph.pools.check_destroy("ceph", ROOT, force=True)
    with patch.object(ceph.client, "images", images), pytest.raises(Conflict, match=r"web \(100\)"):
        await ceph.pools.check_destroy("data", ROOT, force=True)


async def cut_off_purge(rig, ceph):
    await ceph.context.store.propose([Remove(VM), Remove(CONTAINER)], ROOT)
    for each in ceph.storages.all():
        await rig.ask(StorageRemove(storage=each.name, user=ROOT))
    await until(lambda: not ceph.lock.holder())
    silent = AsyncMock(side_effect=Unavailable("timed out"))
    with patch.multiple(ceph.client, command=silent, maps=silent):
        assert "responds on beta and gamma" in await rig.finish(await rig.ask(PurgeCeph(ROOT, force=True)))
    assert config.is_established(ceph.storages.tree)
