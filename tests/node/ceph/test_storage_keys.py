"""A storage's key is revoked when nothing needs it any more, and never earlier."""

import pytest

from cluster.ceph.maps import Daemon
from cluster.control.ceph_requests import PurgeCeph
from cluster.control.storage_requests import StorageAdd, StorageRemove
from cluster.errors import Conflict
from cluster.node.store.operations import writes
from cluster.replica.operations import Remove
from cluster.storage import edits
from tests.node.ceph.rig import ROOT, cluster

pytestmark = pytest.mark.slow
GUEST = "nodes/beta/qemu-server/100.conf"


async def test_keys_follow_their_storages_and_guests_until_a_forced_purge(made_trio, tmp_path, monkeypatch):
    async with cluster(made_trio, tmp_path) as rig:
        await rig.deploy()
        ceph = rig["alpha"].ceph
        store = ceph.context.store

        async def keys():
            entries = (await ceph.client.command("auth ls"))["auth_dump"]
            return {each["entity"].split(".")[2]: each["key"] for each in entries if ".quire." in each["entity"]}

        async def add(name, **settings):
            await rig.ask(StorageAdd(storage=name, type="rbd", settings={"pool": "ceph", **settings}, user=ROOT))

        async def remove(*names):
            for name in names:
                await rig.ask(StorageRemove(storage=name, user=ROOT))

        await ceph.client.command("auth get-or-create", entity="client.quire.foreign", caps=[])
        for name in ("plain", "foreign", "lender", "edited"):
            await add(name)
        await add("borrower", username="quire.lender", keyring=(await keys())["lender"])
        await remove("plain", "foreign", "lender")
        await store.propose(writes({GUEST: b"name: web\nscsi0: borrower:vm-100-disk-0\n"}), ROOT)
        await remove("borrower")
        assert set(await keys()) == {"ceph", "foreign", "lender", "edited"}

        await store.propose(writes({"storage.cfg": edits.removed(store.tree.read("storage.cfg"), "edited")}), ROOT)
        await ceph.storages.keys.sweep()
        assert "edited" in await keys()
        monkeypatch.setattr("cluster.node.ceph.components.storage_keys.GRACE_S", -1)
        await ceph.storages.keys.sweep()
        assert set(await keys()) == {"ceph", "foreign", "lender"}

        for name in ("beta", "gamma"):
            await rig[name].ceph.host.stop(Daemon("mon", name))
        await rig.until(lambda: not ceph.lock.holder())
        with pytest.raises(Conflict, match=r"web \(100\)"):
            await rig.ask(PurgeCeph(ROOT, force=True))
        await store.propose([Remove(GUEST)], ROOT)
        with pytest.raises(Conflict, match="storages still use Ceph: ceph"):
            await rig.ask(PurgeCeph(ROOT, force=True))
        await remove("ceph")
        assert await rig.finish(await rig.ask(PurgeCeph(ROOT, force=True))) == "OK"
        assert not await ceph.host.fsid() and not store.tree.read("priv/ceph-storage-keys.json")
