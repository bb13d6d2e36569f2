"""Hibernating all VMs of a node."""

from tests.api.on_node.conftest import NODE


async def start(site, vmid, **settings):
    await site.api("POST", f"{NODE}/qemu", vmid=vmid, vmstatestorage="local", start="1", **settings)


async def test_running_vms_are_hibernated_in_reverse_startup_order(site):
    await start(site, "100", startup="order=2")
    await start(site, "101", startup="order=1")
    await site.api("POST", f"{NODE}/qemu", vmid="102")
    await site.node.write("nodes/alpha/lxc/103.conf", "memory: 64\n")
    site.upid = await site.api("POST", f"{NODE}/suspendall")
    assert "VM 100: done\nVM 101: done" in site.log() and "CT 103 is skipped" in site.log()
    assert [site.values(each).get("lock") for each in (100, 101, 102)] == ["suspended", "suspended", None]
    assert not await site.daemon.hypervisor.running()


async def test_a_vm_that_keeps_running_fails_the_task_but_not_the_others(site):
    for vmid in ("100", "101", "102"):
        await start(site, vmid)
    await site.grant("joe@pve", {"/vms/100": "PVEVMAdmin", "/vms/101": "PVEVMUser", "/storage": "PVEDatastoreUser"})
    assert "Not hibernated: VM 101." in await site.failure("POST", f"{NODE}/suspendall", user="joe@pve")
    assert "VM.Config.Disk" in site.log()
    await site.api("POST", f"{NODE}/suspendall", vms="101")
    assert list(await site.daemon.hypervisor.running()) == [102]
