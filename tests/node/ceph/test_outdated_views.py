"""No pool is deleted because a storage definition is missing, or because a node's configuration is outdated."""

import pytest

from cluster.control import ceph_requests as requests
from cluster.control.membership_requests import RemoveNode
from cluster.control.storage_requests import StorageRemove
from cluster.errors import Conflict, NoQuorum
from cluster.node.store.operations import writes
from tests.node.ceph.rig import ROOT, cluster
from tests.waiting import until

pytestmark = pytest.mark.slow

GUEST = {"nodes/beta/qemu-server/100.conf": b"name: web\nscsi0: ceph:vm-100-disk-0\nide2: cephfs:iso/a.iso\n"}
DELETIONS = (requests.DestroyCephPool(ROOT, "ceph", force=True), requests.DestroyCephFs(ROOT, "cephfs"))
CREATIONS = (requests.CreateCephPool(ROOT, "new"), requests.CreateCephFs(ROOT, "new"))
REPAIRS = (
    requests.SetCephFlag(ROOT, "noout", True),
    requests.SetCephFlags(ROOT, {"noout": True}),
    requests.ChangeCephOsd(ROOT, 0, "in"),
    requests.ChangeCephPool(ROOT, "ceph", min_size=2),
)


@pytest.fixture
async def rig(made_trio, tmp_path):
    async with cluster(made_trio, tmp_path) as started:
        await started.deploy(cephfs=True)
        yield started


async def test_force_keeps_the_volumes_of_a_guest_whose_storage_was_removed(rig):
    await rig["alpha"].ceph.context.store.propose(writes(GUEST), ROOT)
    for request in DELETIONS:
        await rig.ask(StorageRemove(storage=request.name, user=ROOT))
        with pytest.raises(Conflict, match=r"web \(100\)"):
            await rig.ask(request)
    for kind in (requests.CreateCephPool, requests.DestroyCephPool):
        assert await rig.finish(await rig.ask(kind(ROOT, "cep"))) == "OK"


async def test_a_removed_node_changes_nothing_and_one_without_quorum_deletes_nothing(rig):
    await rig.join()
    await rig.ask(RemoveNode("delta"))
    await until(lambda: rig["delta"].removed.sentence)
    for request in (*REPAIRS, *DELETIONS, *CREATIONS):
        with pytest.raises(Conflict, match="delta"):
            await rig.ask(request, "delta")

    for name in ("delta", "beta", "gamma"):
        await rig.stop(name)
    await until(lambda: not rig["alpha"].local_store.replica.writable)
    for request in (*DELETIONS, *CREATIONS):
        with pytest.raises(NoQuorum):
            await rig.ask(request)
