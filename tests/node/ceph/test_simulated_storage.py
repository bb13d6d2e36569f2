"""The demo's Ceph storages support what the manual suggests after a deployment."""

from cluster.control.backup_requests import BackUp
from tests.node.ceph.guests import create_vm, run
from tests.node.ceph.rig import cluster
from tests.waiting import until


async def test_a_guest_on_ceph_is_protected_and_backed_up(made_trio, tmp_path):
    async with cluster(made_trio, tmp_path, hypervisor="simulated") as rig:
        await rig.deploy(cephfs=True)
        await create_vm(rig, 100)
        disks = rig["alpha"].guests.disks
        assert await disks.act("ceph:vm-100-disk-0", "note_clients")
        assert await disks.act("ceph:vm-100-disk-0", "fence") == []

        await until(lambda: all(rig[name].storages.room("cephfs") for name in ("alpha", "beta")))
        assert await run(rig, BackUp({"vmid": "100", "storage": "cephfs"})) == "OK"
        assert [each["guest"] for each in await rig["beta"].volumes.look("cephfs", "list", content="backup")] == [100]
