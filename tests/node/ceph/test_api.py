"""Proxmox VE's Ceph API through the site, on one node with the simulated Ceph."""

from cluster.ceph import config
from cluster.ceph.pools import PoolSettings, PoolSpec
from tests.security.populated import OWNER, ROOT, populated

CEPH = "/nodes/alpha/ceph"


async def refusal(site, method, path, user=ROOT, **values):
    response = await site.call(user, method, f"{CEPH}/{path}", values)
    assert response.status_code != 200, path
    return response.content.decode()


async def pools(site):
    return {each["pool_name"] for each in await site.as_root("GET", f"{CEPH}/pool", {})}


async def task_log(site, method, path, **values):
    upid = await site.as_root(method, f"{CEPH}/{path}", values, warnings=True)
    return "\n".join(each["t"] for each in await site.as_root("GET", f"/nodes/alpha/tasks/{upid}/log", {}))


async def test_pools_storages_flags_and_secrets(tmp_path, settings):
    """One test, because the site is expensive to set up."""
    async with populated(tmp_path, settings) as site:
        assert await site.as_root("GET", "/cluster/ceph/flags", {}) == []
        assert "not initialized" in await refusal(site, "POST", "pool", name="vms")
        await site.deploy_ceph()
        for check in (bad_input, warnings, storage_keys, deletion, file_systems, flags, secrets):
            await check(site)


async def bad_input(site):
    before = await pools(site)
    for values, reason in (
        ({"name": "item"}, "already exists"),
        ({"name": "a,b"}, "letters, digits"),
        ({"name": "local", "add_storages": 1}, "already defined"),
        ({"size": 2, "min_size": 3}, "must not exceed size"),
        ({"crush_rule": "fast"}, "not a CRUSH rule"),
        ({"application": "rgw", "add_storages": 1}, "must be rbd"),
        *(({"erasure-coding": each}, "like k=4") for each in ("k=1,m=1", "k=2", "k=2,m=1,x=1", "k=2,k=3,m=1")),
    ):
        assert reason in await refusal(site, "POST", "pool", **{"name": "new"} | values)
    assert await pools(site) == before
    assert "not supported" in await refusal(site, "POST", "init", disable_cephx=1)
    assert "does not exist" in await refusal(site, "GET", "cmd-safety", service="osd", id="x", action="stop")


async def warnings(site):
    log = await task_log(site, "PUT", "pool/item", size=3, min_size=1)
    assert "WARN: Pool item has min_size 1" in log and "only 1 of its 3 replicas" in log
    await task_log(site, "PUT", "pool/item", size=2)
    assert (await site.as_root("GET", f"{CEPH}/pool/item/status", {}))["min_size"] == 1
    assert "WARN: Pool item has size 1" in await task_log(site, "PUT", "pool/item", size=1)


async def storage_keys(site):
    async def grants(storage):
        assert "monhost" not in await site.as_root("GET", f"/storage/{storage}", {})
        (entry,) = await site.daemon.ceph.client.command("auth get", entity=f"client.quire.{storage}")
        assert entry["key"] in site.text(f"priv/ceph/{storage}.keyring")
        return entry["caps"]["osd"]

    for _ in range(2):
        await site.daemon.ceph.pools.create(PoolSpec("vms", PoolSettings(size=1), add_storage=True), ROOT, print)
    assert await grants("vms") == "profile rbd pool=vms"
    await task_log(site, "POST", "pool", name="ec", **{"erasure-coding": "k=2,m=1"})
    assert await grants("ec") == "profile rbd pool=ec-metadata, profile rbd pool=ec-data"
    await site.as_root("POST", "/storage", {"type": "rbd", "storage": "second", "pool": "item"})
    assert await grants("second") == "profile rbd pool=item"


async def deletion(site):
    await site.as_root("POST", "/nodes/alpha/qemu", {"vmid": 300, "name": "payroll", "scsi0": "vms:1"})
    assert "payroll (300)" in await refusal(site, "DELETE", "pool/vms", force=1, remove_storages=1)
    await site.append("user.cfg", f"role:changer:Sys.Modify:\nacl:1:/:{OWNER}:changer:\n")
    assert "volumes of one or more guests" in await refusal(site, "DELETE", "pool/vms", OWNER)
    await site.as_root("DELETE", "/nodes/alpha/qemu/300", {})
    assert "empty the trash" in await refusal(site, "DELETE", "pool/vms", remove_storages=1, force=1)
    assert "storage second" in await refusal(site, "DELETE", "pool/item")
    await task_log(site, "DELETE", "pool/item", remove_storages=1)
    await site.as_root("DELETE", "/nodes/alpha/deleted-guests/300", {})
    await task_log(site, "DELETE", "pool/vms", remove_storages=1)
    assert not {"item", "vms"} & await pools(site)
    assert "second" not in site.text("storage.cfg") and not site.text("priv/ceph/second.keyring")


async def file_systems(site):
    assert "standby metadata server" in await refusal(site, "POST", "fs/other")
    assert "file system cephfs" in await refusal(site, "DELETE", "pool/cephfs_data", force=1)
    await site.as_root("POST", "/storage", {"type": "cephfs", "storage": "files", "fs-name": "cephfs"})
    everything = {"remove-storages": 1, "remove-pools": 1}
    assert "Disable the storage files" in await refusal(site, "DELETE", "fs/cephfs", **everything)
    await site.as_root("PUT", "/storage/files", {"disable": 1})
    await task_log(site, "DELETE", "fs/cephfs", **everything)
    assert "cephfs_data" not in await pools(site) and "cephfs" not in site.text("storage.cfg")


async def flags(site):
    await site.as_root("PUT", "/cluster/ceph/flags", {"noout": 1, "nodeep-scrub": 1})
    await site.as_root("PUT", "/cluster/ceph/flags/noout", {"value": 0})
    listed = await site.as_root("GET", "/cluster/ceph/flags", {})
    assert [each["name"] for each in listed if each["value"]] == ["nodeep-scrub"]


async def secrets(site):
    key = config.admin_key(site.daemon.local_store.tree)
    await site.append("ceph.conf", f"[client.a]\nkey = \\\n hunter2\n# was {key}\n; rgw ldap secret = hunter2\n")
    for name, value in (("mgr/influx/password", "hunter2"), ("mgr/a/url", "https://a:hunter2@example.org")):
        await site.daemon.ceph.client.command("config set", who="mgr", name=name, value=value)
    for path, values in (("raw", {}), ("db", {}), ("value", {"config-keys": "client.a:key"})):
        shown = str(await site.as_root("GET", f"{CEPH}/cfg/{path}", values))
        assert "********" in shown and "hunter2" not in shown and key not in shown
