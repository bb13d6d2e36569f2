"""A storage's key is revoked when nothing needs it any more, and never earlier."""

from unittest.mock import patch

import pytest

from cluster.ceph import config
from cluster.ceph.maps import Daemon
from cluster.control.ceph_requests import PurgeCeph
from cluster.control.storage_requests import StorageAdd, StorageRemove
from cluster.errors import Conflict, InvalidInput
from cluster.node.store.operations import writes
from cluster.replica.operations import Remove
from cluster.storage import edits
from tests.node.ceph.rig import ROOT, cluster
from tests.waiting import until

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
        await until(lambda: not ceph.lock.holder())
        with pytest.raises(Conflict, match=r"web \(100\)"):
            await rig.ask(PurgeCeph(ROOT, force=True))
        await store.propose([Remove(GUEST)], ROOT)
        with pytest.raises(Conflict, match="storages still use Ceph: ceph"):
            await rig.ask(PurgeCeph(ROOT, force=True))
        await remove("ceph")
        assert await rig.finish(await rig.ask(PurgeCeph(ROOT, force=True))) == "OK"
        assert not await ceph.host.fsid() and not store.tree.read("priv/ceph-storage-keys.json")


async def test_the_checks_and_the_scope_of_a_storage_key(made_trio, tmp_path):
    """One test, because the cluster is expensive to set up."""
    async with cluster(made_trio, tmp_path) as rig:
        await rig.deploy()
        for check in (own_login, namespace, mere_mention, raw_mount):
            await check(rig)


async def own_login(rig):
    key, monitors = config.admin_key(tree := rig["alpha"].local_store.tree), config.mon_host(tree)
    for login in ({"keyring": key}, {"keyring": key, "monhost": monitors}):
        with pytest.raises(InvalidInput) as refused:
            await rig.ask(StorageAdd(storage="new", type="rbd", settings={"pool": "typo", **login}, user=ROOT))
        assert "pool" in refused.value.fields
    external = {"pool": "theirs", "monhost": "127.0.0.9", "disable": "1"}
    await rig.ask(StorageAdd(storage="new", type="rbd", settings=external, user=ROOT))


async def namespace(rig):
    client, settings = rig["alpha"].ceph.client, {"pool": "ceph", "namespace": "a"}
    with patch.object(client, "init_rbd_pool") as initialize:  # only the real Ceph denies the first image without it
        await rig.ask(StorageAdd(storage="tenant", type="rbd", settings=settings, user=ROOT))
    initialize.assert_awaited_once_with("ceph")
    (entry,) = await client.command("auth get", entity="client.quire.tenant")
    assert entry["caps"]["osd"] == entry["caps"]["mgr"] == "profile rbd pool=ceph namespace=a"


async def mere_mention(rig):
    ceph = rig["alpha"].ceph
    await ceph.context.store.propose(writes({GUEST: b"#moved from ceph:vm-100-disk-0\nname: web\n"}), ROOT)
    await rig.ask(StorageRemove(storage="ceph", user=ROOT))
    assert "ceph" not in ceph.storages.keys.storages()


async def raw_mount(rig):
    ceph, line = rig["alpha"].ceph, b"lxc.mount.entry: /mnt/pve/tenant/a srv none bind 0 0\n"
    await ceph.context.store.propose(writes({"nodes/beta/lxc/101.conf": line}), ROOT)
    await rig.ask(StorageRemove(storage="tenant", user=ROOT))
    assert "tenant" in ceph.storages.keys.storages()
    with pytest.raises(Conflict, match="101"):
        ceph.storages.check_unused(ROOT)
