"""Zones, VNets, subnets and port forwards through the API."""

from __future__ import annotations

from cluster.network.sdn.applied import applied
from cluster.network.sdn.model import PortForward
from tests.node.sdn.conftest import SUBNET
from tests.node.sdn.files import SDN, VNETS, ZONES, stored

FORWARDS = "/cluster/sdn/port-forwards"


def forwards(root):
    return applied(root.office.daemon.local_store.tree.read).vnets["nat"].subnets[0].port_forwards


def without_digest(row):
    return {key: value for key, value in row.items() if key != "digest"}


async def test_objects_have_the_json_types_and_file_format_of_proxmox_ve(root):
    await root.nat()
    await root.call("POST", ZONES, zone="over", type="vxlan", peers="10.0.0.2; 10.0.0.1", mtu=1400, nodes="alpha")
    await root.call("POST", VNETS, vnet="blue", zone="over", tag=70000, vlanaware=1, isolate_ports=0, alias="Büro #2")
    assert without_digest(await root.get(f"{ZONES}/over")) == {
        "zone": "over",
        "type": "vxlan",
        "peers": "10.0.0.2,10.0.0.1",
        "mtu": 1400,
        "nodes": "alpha",
    }
    blue = await root.get(f"{VNETS}/blue")
    assert (blue["tag"], blue["vlanaware"], blue["isolate-ports"], blue["alias"]) == (70000, 1, 0, "Büro #2")
    (subnet,) = await root.get(f"{VNETS}/nat/subnets")
    assert subnet["dhcp-range"] == [{"start-address": "10.77.0.100", "end-address": "10.77.0.102"}]
    assert (subnet["cidr"], subnet["mask"], subnet["snat"], subnet["zone"]) == ("10.77.0.0/24", "24", 1, "lab")
    assert await root.get(f"{SDN}/subnets") == [subnet] == [await root.get(SUBNET)]
    assert stored(root, "sdn/subnets.cfg") == (
        "subnet: lab-10.77.0.0-24\n\tvnet nat\n\tdhcp-range start-address=10.77.0.100,end-address=10.77.0.102\n"
        "\tgateway 10.77.0.1\n\tsnat 1\n"
    )
    assert [row["zone"] for row in await root.get(ZONES, type="vxlan")] == ["over"]
    assert await root.get("/cluster/resources", type="sdn") == [
        {"id": "sdn/alpha/lab", "type": "sdn", "sdn": "lab", "node": "alpha", "status": "available"}
    ]


async def test_changes_are_pending_until_applied_and_can_be_rolled_back(root):
    await root.nat()
    await root.call("PUT", f"{ZONES}/lab", mtu=9000, delete="ipam,dns")
    await root.call("POST", ZONES, zone="tags", type="vlan", bridge="vmbr0")
    await root.call("DELETE", SUBNET)
    lab, tags = await root.get(ZONES, pending=1)
    assert (lab["state"], lab["ipam"], lab["pending"]) == ("changed", "pve", {"mtu": 9000, "ipam": "deleted"})
    assert (tags["state"], tags["type"], tags["pending"]) == ("new", "vlan", {"bridge": "vmbr0"})
    assert (await root.get(SUBNET, pending=1))["state"] == "deleted"
    assert await root.get(ZONES, running=1) == [{"zone": "lab", "type": "simple", "dhcp": "dnsmasq", "ipam": "pve"}]
    assert await root.get(f"{SDN}/status") == {"version": 1, "pending": 3, "locked": 0}
    assert "does not exist" in (await root.refused("GET", SUBNET, 500))[0]
    await root.call("POST", f"{SDN}/rollback")
    assert [without_digest(row) for row in await root.get(ZONES, pending=1)] == await root.get(ZONES, running=1)
    assert (await root.get(SUBNET))["gateway"] == "10.77.0.1"

    digest = (await root.get(f"{ZONES}/lab"))["digest"]
    await root.call("PUT", f"{ZONES}/lab", mtu=1400, digest=digest)
    await root.refused("PUT", f"{ZONES}/lab", 500, mtu=1300, digest=digest)


async def test_the_lock_admits_only_its_token(root):
    await root.call("POST", ZONES, zone="one", type="simple")
    assert "pending changes" in (await root.refused("POST", f"{SDN}/lock", 500))[0]
    token = await root.call("POST", f"{SDN}/lock", allow_pending=1)
    for method, path in (("DELETE", f"{ZONES}/one"), ("PUT", SDN), ("POST", f"{SDN}/lock"), ("DELETE", f"{SDN}/lock")):
        assert "locked by another client" in (await root.refused(method, path, 500))[0]
    await root.refused("POST", f"{SDN}/rollback", 500, lock_token="other")
    await root.done("PUT", SDN, lock_token=token, release_lock=0)
    await root.call("POST", ZONES, zone="two", type="simple", lock_token=token)
    await root.call("POST", f"{SDN}/rollback", lock_token=token)
    assert await root.get(f"{SDN}/status") == {"version": 1, "pending": 0, "locked": 0}
    await root.refused("POST", f"{SDN}/rollback", 500, lock_token=token)
    await root.call("POST", f"{SDN}/lock")
    await root.call("DELETE", f"{SDN}/lock", force=1)
    await root.call("DELETE", f"{ZONES}/one")


async def test_bad_input_is_refused_with_its_field(root):
    await root.nat()
    await root.call("POST", ZONES, zone="tags", type="vlan", bridge="vmbr0")
    await root.call("POST", VNETS, vnet="office", zone="tags", tag=20)
    await root.call("POST", FORWARDS, vnet="nat", port=8080, target_address="10.77.0.9")
    subnets = f"{VNETS}/office/subnets"
    for method, path, given, field, words in (
        ("POST", ZONES, {"zone": "evpn1", "type": "evpn"}, "type", "not supported"),
        ("POST", ZONES, {"zone": "toolongname", "type": "simple"}, "zone", "2 to 8"),
        ("PUT", f"{ZONES}/lab", {"dns": "pdns"}, "dns", "DNS servers"),
        ("PUT", f"{ZONES}/lab", {"ipam": "netbox"}, "ipam", "only the value pve"),
        ("PUT", f"{ZONES}/lab", {"type": "vlan"}, "type", "cannot be changed"),
        ("PUT", f"{ZONES}/lab", {"nodes": "alpha,nowhere"}, "nodes", "nowhere"),
        ("PUT", f"{ZONES}/lab", {"delete": "mut"}, "delete", "mut"),
        ("PUT", f"{ZONES}/tags", {"delete": "bridge"}, "bridge", "required"),
        ("POST", VNETS, {"vnet": "again", "zone": "tags", "tag": 20}, "tag", "VNet office"),
        ("PUT", f"{VNETS}/office", {"alias": "a\n\ttag 30"}, "alias", "one line"),
        ("PUT", f"{VNETS}/nat", {"zone": "tags"}, "zone", "has subnets"),
        ("POST", f"{VNETS}/nat/subnets", {"subnet": "10.77.0.128/25"}, "subnet", "overlaps 10.77.0.0/24"),
        ("POST", subnets, {"subnet": "10.78.0.1/24"}, "subnet", "the network is 10.78.0.0/24"),
        ("POST", subnets, {"subnet": "10.78.0.0/24", "snat": 1}, "snat", "simple zone"),
        ("PUT", SUBNET, {"gateway": "10.78.0.1"}, "gateway", "10.77.0.0/24"),
        ("PUT", SUBNET, {"dhcp_range": "10.77.0.9-10.77.1.9"}, "dhcp-range", "10.77.0.0/24"),
        ("POST", FORWARDS, {"vnet": "nat", "port": 8080, "target_address": "10.77.0.8"}, "port", "already defined"),
        ("POST", FORWARDS, {"vnet": "nat", "port": 22, "target_address": "10.77.0.8"}, "port", "SSH"),
        ("POST", FORWARDS, {"vnet": "nat", "port": 8006, "target_address": "10.77.0.8"}, "port", "web UI"),
        ("POST", FORWARDS, {"vnet": "nat", "port": 80, "vmid": 100}, "vmid", "a NIC on nat"),
    ):
        message, fields = await root.refused(method, path, **given)
        assert words in fields[field], message
    assert "contains nat" in (await root.refused("DELETE", f"{ZONES}/lab", 500))[0]
    assert "Port forward tcp-8080" in (await root.refused("DELETE", SUBNET, 500))[0]


async def test_networks_that_guests_use_cannot_be_deleted_or_shrunk(root):
    await root.nat()
    await root.call("POST", VNETS, vnet="plain", zone="lab", vlanaware=1)
    await root.call("POST", VNETS, vnet="spare", zone="lab")
    await root.apply()
    await root.vm(100, net1="virtio,bridge=plain,tag=5")
    assert "(100)" in (await root.refused("DELETE", f"{VNETS}/plain", 500))[0]
    assert "(100)" in (await root.refused("DELETE", SUBNET, 500))[0]
    assert "vlanaware" in (await root.refused("PUT", f"{VNETS}/plain", vlanaware=0))[1]
    assert "dhcp-range" in (await root.refused("PUT", SUBNET, dhcp_range="10.77.0.101-10.77.0.200"))[1]
    assert "gateway" in (await root.refused("PUT", SUBNET, gateway="10.77.0.100"))[1]
    await root.call("PUT", SUBNET, dhcp_range="10.77.0.100-10.77.0.100")

    await root.call("DELETE", f"{VNETS}/spare")
    await root.vm(101, "virtio,bridge=spare")
    assert await root.task("PUT", SDN) == "WARNINGS: 1" and "VNet spare" in root.office.log()
    assert "spare" in applied(root.office.daemon.local_store.tree.read).vnets


async def test_a_port_forward_follows_its_guest_and_is_deleted_with_it(root):
    await root.nat()
    await root.vm(100)
    await root.call("POST", FORWARDS, vnet="nat", port=2222, vmid=100, target_port=22)
    await root.call("POST", FORWARDS, vnet="nat", port=53, protocol="udp", target_address="10.77.0.101")
    await root.call("PUT", SUBNET, gateway="10.77.0.254", snat=0)
    await root.apply()
    fixed = PortForward("udp", 53, "10.77.0.101", 53)
    assert forwards(root) == (PortForward("tcp", 2222, "10.77.0.100", 22, 100), fixed)
    mac = (await root.get(f"{SDN}/ipams/pve/status"))[0]["mac"]
    await root.call("PUT", f"{VNETS}/nat/ips", zone="lab", mac=mac, ip="10.77.0.50")
    assert forwards(root)[0].address == (await root.get(f"{FORWARDS}/tcp-2222"))["ip"] == "10.77.0.50"

    await root.done("DELETE", "/nodes/alpha/qemu/100")
    await root.vm(100)
    await root.vm(101)
    assert forwards(root) == (fixed,) and await root.addresses() == {100: 100, 102: 101}
    assert [(row["id"], row.get("state")) for row in await root.get(FORWARDS, pending=1)] == [("udp-53", None)]


async def test_edited_files_keep_what_quire_does_not_support(root):
    await root.call("POST", ZONES, zone="first", type="simple")
    evpn = "# routed\nevpn: routed\n\tcontroller ctl\n\tvrf-vxlan 100\n"
    await root.office.node.write("sdn/zones.cfg", f"{evpn}\nsimple: lab\n\tdnszone example.org\n\tmtu big\n")
    await root.office.node.write("sdn/vnets.cfg", "vnet: far\n\tzone routed\n\ttag 5\n")
    await root.call("POST", VNETS, vnet="near", zone="lab")
    await root.task("PUT", SDN)
    assert "Zone lab: mtu must be a whole number" in root.office.log()
    await root.call("PUT", f"{ZONES}/lab", mtu=1500)
    assert await root.task("PUT", SDN) == "WARNINGS: 2"
    assert "evpn is not supported" in root.office.log() and "dnszone is not supported" in root.office.log()
    assert stored(root, "sdn/zones.cfg") == f"{evpn}\nsimple: lab\n\tdnszone example.org\n\tmtu 1500\n"
    assert list(applied(root.office.daemon.local_store.tree.read).vnets) == ["near"]
    assert "zone" in (await root.refused("POST", VNETS, vnet="more", zone="routed", tag=6))[1]
