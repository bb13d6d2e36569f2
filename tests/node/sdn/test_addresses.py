"""Guests get and lose their addresses with their NICs, through every operation that changes a NIC."""

from __future__ import annotations

import asyncio
import json

from cluster.control.guest_requests import RestoreGuest
from cluster.network.sdn.ipam import allocations
from cluster.node.sdn import address_sync
from cluster.replica.operations import Remove
from tests.node.sdn.conftest import SUBNET
from tests.waiting import until

QEMU, LXC, IPS = "/nodes/alpha/qemu", "/nodes/alpha/lxc", "/cluster/sdn/vnets/nat/ips"
MAC = "BC:24:11:00:00:01"


async def test_create_change_clone_and_delete(root):
    await root.nat("10.77.0.100-10.77.0.110")
    await root.vm(100, f"virtio={MAC},bridge=nat", name="web")
    await root.container(101)
    await root.container(102, "name=eth0,bridge=nat,ip=10.77.0.7/24")
    assert await root.addresses() == {100: 100, 101: 101, 7: 102}
    read = root.office.daemon.local_store.tree.read
    ips = json.loads(read("sdn/pve-ipam-state.json"))["zones"]["lab"]["subnets"]["10.77.0.0/24"]["ips"]
    assert ips["10.77.0.1"] == {"gateway": 1} and ips["10.77.0.100"] == {"mac": MAC, "vmid": "100", "hostname": "web"}
    assert json.loads(read("sdn/mac-cache.json"))["macs"][MAC] == {"ip4": "10.77.0.100"}

    await root.done("POST", f"{QEMU}/100/clone", newid=103)
    await root.done("POST", f"{LXC}/101/clone", newid=104)
    await root.done("POST", f"{LXC}/102/clone", newid=105)
    assert await root.addresses() == {100: 100, 101: 101, 7: 102, 102: 103, 103: 104}
    macs = {each.guest_id: each.mac for each in allocations(read)}
    assert all(macs[each] in root.office.values(each)["net0"] for each in (101, 103, 104))
    taken = await root.refused("PUT", f"{LXC}/101/config", net0="name=eth0,bridge=nat,ip=10.77.0.7/24")
    assert taken[1] == {"net0": "10.77.0.7 is in use by guest 102"}
    await root.call("PUT", f"{LXC}/105/config", hostname="copy")

    await root.call("PUT", f"{QEMU}/100/config", net0="e1000=BC:24:11:00:00:02,bridge=nat")
    await root.call("PUT", f"{QEMU}/103/config", net0="virtio,bridge=vmbr0")
    await root.call("PUT", f"{LXC}/105/config", delete="net0")
    await root.call("POST", f"{LXC}/104/template")
    await root.done("DELETE", f"{LXC}/102")
    assert await root.addresses() == {100: 100, 101: 101}
    await root.office.ask(RestoreGuest(vmid=102, user="root@pam"))
    assert await root.addresses() == {100: 100, 101: 101, 7: 102}


async def test_a_pending_nic_has_an_address_beside_the_current_one(root):
    await root.nat()
    await root.vm(100, hotplug="0", start=1)
    await root.call("PUT", f"{QEMU}/100/config", net1="virtio,bridge=nat", delete="net0")
    assert await root.addresses() == {100: 100, 101: 100}
    await root.done("POST", f"{QEMU}/100/status/stop")
    await root.done("POST", f"{QEMU}/100/status/start")
    assert await root.addresses() == {101: 100}


async def test_rollback_and_restore_need_a_free_address(root):
    await root.nat("10.77.0.100-10.77.0.100")
    await root.vm(100, scsi0="local:0.004,format=qcow2")
    backup = await root.office.back_up(100)
    await root.done("POST", f"{QEMU}/100/snapshot", snapname="attached")
    await root.call("PUT", f"{QEMU}/100/config", delete="net0")
    await root.vm(101)
    for method, path, given in (
        ("POST", QEMU, {"vmid": 102, "net0": "virtio,bridge=nat"}),
        ("PUT", f"{QEMU}/100/config", {"net0": "virtio,bridge=nat"}),
        ("POST", f"{QEMU}/101/clone", {"newid": 102}),
        ("POST", f"{QEMU}/100/snapshot/attached/rollback", {}),
        ("POST", QEMU, {"vmid": 102, "archive": backup}),
    ):
        assert "the DHCP range of VNet nat has no free address" in (await root.refused(method, path, **given))[0]
    await root.done("DELETE", f"{QEMU}/101")
    await root.done("POST", f"{QEMU}/100/snapshot/attached/rollback")
    assert await root.addresses() == {100: 100}
    await root.call("PUT", SUBNET, dhcp_range="10.77.0.100-10.77.0.101")
    await root.apply()
    await root.done("POST", QEMU, vmid=102, archive=backup, unique=1)
    await root.done("POST", QEMU, vmid=100, archive=backup, force=1)
    assert await root.addresses() == {100: 100, 101: 102}


async def test_guests_that_precede_the_range_or_were_edited_get_addresses(root, monkeypatch):
    await root.nat("")
    await root.vm(100)
    assert await root.addresses() == {}
    await root.call("PUT", SUBNET, dhcp_range="10.77.0.100-10.77.0.102")
    await root.apply()
    assert await root.addresses() == {100: 100}

    office, path = root.office, "nodes/alpha/qemu-server/101.conf"
    read = office.daemon.local_store.tree.read
    await office.node.write(path, f"net0: virtio={MAC.lower()}, bridge=nat\r\n")
    await until(lambda: len(allocations(read)) == 2)
    await office.node.change(Remove(path))
    assert await office.daemon.sdn.addresses.sync() and await root.addresses() == {100: 100, 101: 101}
    monkeypatch.setattr(address_sync, "MISSING_S", 0)
    assert await office.daemon.sdn.addresses.sync() and await root.addresses() == {100: 100}


async def test_a_reservation_outlasts_its_guest(root):
    await root.nat()
    await root.call("POST", IPS, zone="lab", ip="10.77.0.20", mac=MAC.lower().replace(":", "-"))
    await root.call("POST", IPS, zone="lab", ip="10.77.0.100")
    await root.vm(100, f"virtio={MAC},bridge=nat")
    await root.vm(101)
    assert await root.addresses() == {20: 100, 100: None, 101: 101}
    for ip, words in (("10.77.0.101", "guest 101"), ("10.77.0.1", "gateway"), ("10.9.9.9", "VNet nat")):
        assert words in (await root.refused("POST", IPS, zone="lab", ip=ip))[1]["ip"]
    assert "guest 101" in (await root.refused("DELETE", IPS, 500, zone="lab", ip="10.77.0.101"))[0]
    await root.done("DELETE", f"{QEMU}/100")
    await root.call("DELETE", IPS, zone="lab", ip="10.77.0.100")
    assert await root.addresses() == {20: None, 101: 101}


async def test_concurrent_creations_get_different_addresses(root):
    await root.nat("10.77.0.100-10.77.0.119")
    await asyncio.gather(*(root.vm(100 + number) for number in range(20)))
    found = await root.addresses()
    assert sorted(found) == sorted(found.values()) == list(range(100, 120))


async def test_a_damaged_ipam_file_is_never_overwritten(root):
    await root.nat()
    await root.vm(100)
    await root.office.node.write("sdn/pve-ipam-state.json", '{"zones": ')
    refusal = await root.refused("POST", QEMU, 500, vmid=101, net0="virtio,bridge=nat")
    assert "sdn/pve-ipam-state.json is not valid JSON" in refusal[0]
    await root.done("POST", f"{QEMU}/100/status/start")
    await root.vm(102, "virtio,bridge=vmbr0")
    assert root.office.daemon.local_store.tree.read("sdn/pve-ipam-state.json") == b'{"zones": '
