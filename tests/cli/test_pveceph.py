"""`pveceph` from the installation to the purge, on one node with the simulated Ceph."""

from datacenter.api.local_call import local_call
from tests.cli.shell import Shell
from tests.node.alone import alone


async def test_the_steps_of_proxmox_ves_manual_work(tmp_path):
    async with alone(tmp_path / "alpha", hypervisor="simulated", api=local_call) as node:
        sh = Shell(node)
        assert "apt offers (reef)" in await sh("pveceph install --version squid", fails=True)
        for line in ("install --repository no-subscription", "init --network 127.20.0.0/24", "createmon", "mgr create"):
            await sh(f"pveceph {line}")
        await sh("pveceph osd create /dev/sdc --encrypted")
        assert "/dev/sdd" in await sh("pveceph disks")
        assert "LV Size" in await sh("pveceph osd details 0")
        assert "size 1" in await sh("pveceph pool create vms --size 1") + sh.warnings
        assert "vms 1 1 128" in " ".join((await sh("pveceph lspools --noborder")).split())
        status = await sh("pveceph status")
        assert "mgr: alpha(active)" in status and "osd: 1 osds: 1 up, 1 in" in status
        assert "osd.0" in await sh("pveceph stop --service osd.0", fails=True)
        assert "vms" in await sh("pveceph purge", fails=True)
        await node.daemon.host.store_write_all({"ceph-lockout": b""})
        assert "has left" in await sh("pveceph pool destroy vms", fails=True)
        assert "--gone-for-good" in await sh("pveceph unlock", fails=True)
        await sh("pveceph unlock --gone-for-good")
        for line in ("pool destroy vms", "stop --service osd.0", "osd destroy 0 --cleanup", "purge"):
            await sh(f"pveceph {line}")
        assert node.daemon.local_store.tree.read("ceph.conf") is None
