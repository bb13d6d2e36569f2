"""A former member does not know the cluster's newer guests, so it must not change the cluster's Ceph data."""

from pathlib import Path
from unittest.mock import AsyncMock

import pytest

from cluster.ceph import config
from cluster.control import ceph_requests as requests
from cluster.control.backup_requests import Prune
from cluster.control.ceph_status_requests import CephSummary
from cluster.control.guest_requests import CreateGuest, EndGuest, StartGuest
from cluster.control.host_requests import PlanHostPower
from cluster.control.job_requests import Rescue
from cluster.control.membership_requests import Admission, ContentTaken, LeaveCluster, RemoveNode, UndoRemoval
from cluster.control.storage_requests import StorageAdd, StorageChange, StorageRemove, VolumeAllocate, VolumeRemove
from cluster.control.store_requests import StoreExchange, StoreExport, StoreImport, StoreRestore
from cluster.errors import Conflict, Unavailable
from cluster.membership.join.import_content import own_files, read_taken
from cluster.membership.join.import_plan import plan_import
from cluster.membership.join.in_use import taken
from cluster.membership.preflight import local
from cluster.node.ceph.lockout import LEFT
from cluster.storage.ceph import lockout
from tests.node.ceph.guests import create_vm, run
from tests.node.ceph.rig import ROOT, cluster
from tests.waiting import until

pytestmark = pytest.mark.slow

DISK = "vm-100-disk-0"
DELETE = VolumeRemove(storage="ceph", volume=DISK, user=ROOT, wait_s=30)
ALLOCATE = VolumeAllocate(storage="ceph", vmid=101, filename="vm-101-disk-0", size=1 << 20, user=ROOT)
DATA = (DELETE, ALLOCATE, Prune(storage="cephfs", keep="keep-last=1", user=ROOT))
MANAGEMENT = (
    requests.SetCephFlag(ROOT, "pause", True),
    requests.DestroyCephPool(ROOT, "ceph", force=True),
    requests.DestroyCephOsd(ROOT, 0),
    requests.CreateCephService(user=ROOT, kind="mds", name="new"),
    requests.InitCeph(ROOT),
    requests.PurgeCeph(ROOT),
    requests.PurgeCeph(ROOT, force=True),
    StorageAdd(storage="new", type="rbd", settings={"pool": "ceph"}, user=ROOT),
)


@pytest.fixture
async def rig(made_trio, tmp_path):
    async with cluster(made_trio, tmp_path, hypervisor="simulated") as started:
        await started.deploy(cephfs=True)
        yield started


async def assert_refused(rig, node, changes, reason):
    for request in changes:
        with pytest.raises((Conflict, Unavailable), match=reason):
            await rig.ask(request, node)


async def test_a_removed_node_is_locked_out_also_after_leaving_and_joining_another_cluster(rig):
    await rig.join()
    delta = rig["delta"]
    await until(lambda: delta.storages.room("ceph"))
    await rig.ask(RemoveNode("delta"))
    await until(lambda: delta.removed.sentence)
    await create_vm(rig, 100)
    await assert_refused(rig, "delta", DATA, "delta was removed")

    await run(rig, LeaveCluster(), "delta")
    await assert_refused(rig, "delta", DATA, "has left")
    assert await rig["alpha"].ceph.client.images("ceph") == [DISK]
    own = await own_files(delta.host)
    other = taken({config.DEPLOYMENT: b"{}", config.CONF: b"fsid = other\n"})
    assert [b"disable 1" in each for each in plan_import(own, "delta", other).sections["storage.cfg"]] == [True] * 2
    await rig["alpha"].host.store_write_all({config.CONF: own[config.CONF] + b"[mds.new]\nhost = beta\n"})
    assert not plan_import(own, "delta", read_taken(await rig.ask(ContentTaken()))).sections
    await rig.ask(StorageChange(ROOT, "ceph", {"content": "images"}))
    (alias,) = plan_import(own, "delta", read_taken(await rig.ask(ContentTaken()))).sections["storage.cfg"]
    assert b"monhost" not in alias and b"disable" not in alias

    locked = ".".join(map(str, delta.local_store.revision))
    for name in ("ceph", "cephfs"):
        await assert_refused(rig, "delta", [requests.UnlockCeph(ROOT)], "Remove the storages")
        await rig.ask(StorageRemove(storage=name, user=ROOT), "delta")
    await rig.ask(requests.UnlockCeph(ROOT), "delta")
    assert not delta.ceph_lockout.reason()
    await rig.ask(StoreRestore("", locked), "delta")  # the storages return with their keys
    await assert_refused(rig, "delta", DATA, "has left")


async def test_undoing_the_removal_or_joining_again_ends_the_lockout(rig):
    await rig.join()
    alpha, delta = rig["alpha"], rig["delta"]
    await rig.ask(RemoveNode("delta"))
    await until(lambda: delta.removed.sentence and delta.local_store.connection.idle)
    await rig.ask(UndoRemoval("delta"))
    conf, key = alpha.local_store.tree.read("corosync.conf"), alpha.options.authkey.read_bytes()
    admission = Admission(corosync_conf=conf.decode(), corosync_authkey=key.decode("latin-1"))
    await delta.removed.readmission.readmit(admission)  # the rig has no web server
    await until(lambda: delta.local_store.replica.writable and delta.storages.room("ceph"))
    await rig.ask(ALLOCATE, "delta")

    await run(rig, LeaveCluster(), "delta")
    await assert_refused(rig, "delta", [ALLOCATE], "has left")
    await rig.join()
    await until(lambda: delta.storages.room("ceph"))
    assert await run(rig, CreateGuest({"memory": "64", "scsi0": "ceph:1"}, 102), "delta") == "OK"


async def test_a_node_that_leaves_by_force_is_locked_out_until_the_cluster_is_declared_lost(rig, monkeypatch):
    await rig.stop("gamma")
    await create_vm(rig, 100)
    for name in ("alpha", "beta"):  # Ceph keeps running
        monkeypatch.setattr(rig[name].ceph.client, "close", AsyncMock())
        await rig.stop(name)
    await rig.start("gamma")
    gamma = rig["gamma"]
    await until(lambda: gamma.storages.room("ceph") and gamma.storages.room("cephfs"))
    monkeypatch.setattr("cluster.node.ceph.lockout.QUORUM_S", 0)
    await assert_refused(rig, "gamma", DATA, "quorum")  # it cannot tell whether it was removed or replaced

    monkeypatch.setattr(gamma.host, "answering_nodes", AsyncMock(return_value={}))  # the rig has no web server
    daemons = await gamma.ceph.host.daemons()
    await run(rig, LeaveCluster(force=True), "gamma")
    await assert_refused(rig, "gamma", DATA + MANAGEMENT, "has left")
    assert await gamma.ceph.client.images("ceph") == [DISK]
    assert await gamma.ceph.host.daemons() == daemons and config.admin_key(gamma.local_store.tree)
    assert await rig.ask(requests.CephReport(user=ROOT, report="pool"), "gamma")
    assert (await rig.ask(CephSummary(user=ROOT), "gamma"))["checks"][0]["cause"] == LEFT
    start = await rig.ask(requests.ControlCephDaemons(user=ROOT, action="start", service="mon"), "gamma")
    assert (await rig.finish(start), (await rig.ask(PlanHostPower("reboot"), "gamma"))["ceph"]) == ("OK", LEFT)

    await assert_refused(rig, "gamma", [requests.UnlockCeph(ROOT)], "gone-for-good")
    await rig.ask(requests.UnlockCeph(ROOT, gone_for_good=True), "gamma")
    await until(lambda: gamma.storages.room("ceph"))
    for request in (ALLOCATE, MANAGEMENT[-1]):
        await rig.ask(request, "gamma")
    for request in (CreateGuest({"memory": "64", "scsi0": "ceph:1"}, 102), StartGuest(102)):
        assert await run(rig, request, "gamma") == "OK"

    await gamma.host.restore_store(await gamma.host.backup_store(), keep=True)  # as when a later join is undone
    await assert_refused(rig, "gamma", DATA, "has left")
    assert await run(rig, EndGuest(102, "stop"), "gamma") == "OK"
    assert "has left" in await run(rig, StartGuest(102), "gamma")


async def test_a_copy_of_the_configuration_is_locked_out_while_the_cluster_may_still_run(rig):
    async def restore(request, **options):
        Path((await rig.ask(StoreExchange(), "delta"))["folder"], "copy.db").write_bytes(exported)
        return str((await rig.ask(request(name="copy.db", force=True, **options), "delta"))["notes"])

    await rig.join()
    exported = Path((await rig.ask(StoreExport()))["file"]).read_bytes()
    await run(rig, LeaveCluster(), "delta")
    await create_vm(rig, 100)
    for request in (StoreImport, Rescue):
        preview = await restore(request, dry_run=True)
        assert await restore(request) == preview
        await assert_refused(rig, "delta", DATA + MANAGEMENT[:2], "was restored from")
        assert "pveceph unlock --gone-for-good" in preview
    assert await rig["alpha"].ceph.client.images("ceph") == [DISK]
    await assert_refused(rig, "delta", [requests.PurgeCeph(ROOT, force=True)], "was restored from")
    await assert_refused(rig, "delta", [requests.UnlockCeph(ROOT)], "Join that cluster")
    assert "ceph-present" not in [each.code for each in await local._content(rig["delta"].host)]

    await rig.ask(requests.UnlockCeph(ROOT, gone_for_good=True), "delta")
    assert "unlock" not in await restore(Rescue)  # the node now owns this Ceph
    await until(lambda: rig["delta"].storages.room("ceph"))
    await rig.ask(ALLOCATE, "delta")


def test_the_lockout_spares_the_last_member_and_ceph_clusters_that_quire_did_not_deploy():
    defined = "cephfs: fs\n\ndir: nested\n\tpath /mnt/pve/fs/a\n\n"
    defined += "rbd: named\n\tmonhost 127.0.0.2:6789\n\nrbd: external\n\tmonhost 127.0.0.3\n"
    foreign = {config.CONF: b"[global]\nmon_host = 127.0.0.2\n", "storage.cfg": defined.encode()}
    assert not lockout.on_leaving(foreign.get, "alpha", ["beta"]) and not lockout.storages(foreign.get)
    deployed = foreign | {config.DEPLOYMENT: b"{}"}
    assert not lockout.on_leaving(deployed.get, "alpha", ["alpha"])
    left = foreign | lockout.on_leaving(deployed.get, "alpha", ["beta"])
    assert lockout.storages(left.get) == {"fs", "nested", "named"}
