"""SDN.Use for NICs, and SDN.Allocate and SDN.Audit for the SDN config."""

from __future__ import annotations

from tests.node.guests.simulated_node import TEMPLATE
from tests.node.sdn.conftest import SUBNET

QEMU, CONFIG, BRIDGES = "/nodes/alpha/qemu", "/nodes/alpha/qemu/100/config", "/sdn/zones/localnetwork"
VM_ADMIN = {"/vms": "PVEVMAdmin", "/storage": "PVEDatastoreAdmin"}


async def grant(root, path, role, user="bob@pve"):
    await root.call("PUT", "/access/acl", path=path, roles=role, users=user)


async def denied(client, method, path, **given):
    return (await client.refused(method, path, 403, **given))[0]


async def test_a_script_for_release_0_2_can_use_host_bridges_until_they_are_restricted(root):
    bob = await root.user("bob@pve", VM_ADMIN | {"/": "NoAccess"})
    await bob.vm(100, "virtio,bridge=vmbr0,tag=20")
    await grant(root, f"{BRIDGES}/vmbr1", "NoAccess")
    assert f"{BRIDGES}/vmbr1, SDN.Use" in await denied(bob, "PUT", CONFIG, net1="virtio,bridge=vmbr1")
    assert await root.get("/access/bridges") == {"restrict": 0, "affected": ["bob@pve"]}
    await denied(bob, "PUT", "/access/bridges", restrict=0)

    await root.call("PUT", "/access/bridges", restrict=1)
    await bob.call("PUT", CONFIG, net1="virtio,bridge=vmbr0")
    await denied(bob, "PUT", CONFIG, net1="virtio,bridge=vmbr1")
    carol = await root.user("carol@pve", VM_ADMIN)
    await root.call("PUT", "/access/bridges", restrict=1)
    await denied(carol, "PUT", CONFIG, net2="virtio,bridge=vmbr0")
    await carol.call("PUT", CONFIG, name="web", net0=root.office.values(100)["net0"], net3="virtio")
    await root.call("PUT", "/access/bridges", restrict=0)
    await carol.call("PUT", CONFIG, net2="virtio,bridge=vmbr0")


async def test_each_vlan_of_a_nic_needs_the_permission(root):
    bob = await root.user("bob@pve", VM_ADMIN)
    await root.call("PUT", "/access/bridges", restrict=1, keep_access=0)
    for tag in (20, 21):
        await grant(root, f"{BRIDGES}/vmbr0/{tag}", "PVESDNUser")
    await bob.vm(100, "virtio,bridge=vmbr0,tag=20,trunks=20-21")
    for options, path in (("", ""), (",tag=22", "/22"), (",trunks=20", ""), (",tag=20,trunks=20-22", "/22")):
        assert f"({BRIDGES}/vmbr0{path}, SDN.Use)" in await denied(
            bob, "PUT", CONFIG, net0=f"virtio,bridge=vmbr0{options}"
        )
    await grant(root, f"{BRIDGES}/vmbr0", "PVESDNUser")
    await grant(root, f"{BRIDGES}/vmbr0/99", "NoAccess")
    await bob.call("PUT", CONFIG, net0="virtio,bridge=vmbr0,trunks=2-98")
    assert "vmbr0/99" in await denied(bob, "PUT", CONFIG, net0="virtio,bridge=vmbr0,trunks=2-4094")


async def test_a_vnet_needs_the_permission_wherever_a_nic_is_set(root):
    await root.nat("10.77.0.100-10.77.0.120")
    await root.vm(100, scsi0="local:0.004,format=qcow2")
    await root.container(200)
    backup = await root.office.back_up(100)
    await root.call("POST", "/cluster/sdn/vnets", vnet="soon", zone="lab")
    bob, nic = await root.user("bob@pve", VM_ADMIN), "name=eth1,bridge=nat"
    calls = (
        ("POST", QEMU, {"vmid": 101, "net0": "virtio,bridge=nat"}),
        ("POST", f"{QEMU}/100/clone", {"newid": 102}),
        ("POST", QEMU, {"vmid": 103, "archive": backup}),
        ("POST", "/nodes/alpha/lxc", {"vmid": 201, "ostemplate": TEMPLATE, "rootfs": "local:1", "net0": nic}),
        ("POST", "/nodes/alpha/lxc/200/clone", {"newid": 202}),
        ("PUT", CONFIG, {"net1": "virtio,bridge=nat"}),
        ("PUT", "/nodes/alpha/lxc/200/config", {"net1": nic}),
    )
    for method, path, given in calls:
        assert "(/sdn/zones/lab/nat, SDN.Use)" in await denied(bob, method, path, **given)
    assert "/sdn/zones/lab/soon" in await denied(bob, "PUT", CONFIG, net1="virtio,bridge=soon")
    await bob.done("POST", QEMU, vmid=100, archive=backup, force=1)  # the guest stays in its network
    await grant(root, "/sdn/zones/lab", "PVESDNUser")
    for method, path, given in calls:
        await (bob.done if method == "POST" else bob.call)(method, path, **given)


async def test_the_administrator_of_a_zone_sees_and_changes_only_that_zone(root):
    await root.nat()
    await root.call("POST", "/cluster/sdn/zones", zone="own", type="simple")
    bob = await root.user("bob@pve", {"/sdn/zones/own": "PVESDNAdmin"})
    await bob.call("POST", "/cluster/sdn/vnets", vnet="mine", zone="own")
    await bob.call("POST", "/cluster/sdn/vnets/mine/subnets", subnet="10.78.0.0/24", gateway="10.78.0.1")
    await bob.call("POST", "/cluster/sdn/port-forwards", vnet="mine", port=80, target_address="10.78.0.5")
    await bob.call("POST", "/cluster/sdn/vnets", vnet="empty", zone="own")
    for path, key, names in (
        ("zones", "zone", ["own"]),
        ("vnets", "vnet", ["empty", "mine"]),
        ("subnets", "vnet", ["mine"]),
        ("ipams/pve/status", "vnet", ["mine"]),
    ):
        assert [row[key] for row in await bob.get(f"/cluster/sdn/{path}")] == names
    for method, path, given in (
        ("PUT", "/cluster/sdn", {}),
        ("POST", "/cluster/sdn/zones", {"zone": "more", "type": "simple"}),
        ("POST", "/cluster/sdn/vnets", {"vnet": "more", "zone": "lab"}),
        ("PUT", "/cluster/sdn/vnets/empty", {"zone": "lab"}),
        ("PUT", "/cluster/sdn/vnets/nat", {"zone": "own"}),
        ("PUT", "/cluster/sdn/port-forwards/tcp-80", {"vnet": "nat", "target_address": "10.77.0.5"}),
        ("GET", SUBNET, {}),
        ("DELETE", SUBNET.replace("/nat/", "/mine/"), {}),
        ("POST", "/cluster/sdn/vnets/nat/ips", {"zone": "lab", "ip": "10.77.0.5"}),
    ):
        await denied(bob, method, path, **given)
    await bob.refused("POST", "/cluster/sdn/vnets/nat/ips", zone="own", ip="10.77.0.5")
    await bob.refused("GET", SUBNET.replace("/nat/", "/mine/"), 500)
