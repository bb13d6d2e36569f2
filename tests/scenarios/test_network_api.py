"""/nodes/{node}/network and /cluster/sdn over HTTPS and through Ansible's modules, on a node with a simulated host."""

from __future__ import annotations

import msgspec
import pytest

from datacenter.api.network.host_network import Interface, Status
from demo.visitor import Refused, eventually
from tests.scenarios.ansible import Ansible
from tests.scenarios.conftest import demo_of

pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("ignore:Unverified HTTPS request")]

PATH = "/nodes/alpha/network"


@pytest.fixture(scope="module")
def ansible():
    with demo_of("loopback", 1) as visit:
        yield Ansible(visit)


def changed(ansible, **task):
    result = ansible.run("proxmox_node_network", node="alpha", **task)
    assert not result.get("failed"), result["msg"]
    return result["changed"]


def test_a_playbook_moves_the_address_to_a_bridge_on_a_bond(ansible):
    node = ansible.visit["alpha"]
    nic = node.get(f"{PATH}-status")["interfaces"][0]
    bond = {"slaves": "eno1 eno2", "bond_mode": "active-backup", "bond_primary": "eno2", "mtu": 9000}
    bridge = {"bridge_ports": "bond0", "cidr": nic["cidr"], "gateway": nic["gateway"], "bridge_vlan_aware": True}
    tasks = [
        {"iface": "eno1", "iface_type": "eth", "cidr": "", "gateway": ""},
        {"iface": "bond0", "iface_type": "bond", "autostart": True, **bond},
        {"iface": "vmbr0", "iface_type": "bridge", "autostart": True, "comments": "Guests", **bridge},
        {"iface": "vmbr0.20", "iface_type": "vlan", "cidr": "10.20.0.5/24", "autostart": False},
    ]
    assert all(changed(ansible, **task) for task in tasks)
    assert (
        "+iface vmbr0 inet static"
        in ansible.run("proxmox_node_network_info", node="alpha", check_changes=True)["pending_changes"]
    )
    assert changed(ansible, state="apply")
    status = eventually(
        "the end of the apply", lambda: "upid" not in (found := node.get(f"{PATH}-status")) and found, 30
    )
    assert "failure" not in status and status["changes"] == ""
    assert not any(changed(ansible, **task) for task in tasks)
    (listed,) = ansible.run("proxmox_node_network_info", node="alpha", iface_type="bridge")["proxmox_node_networks"]
    assert (listed["active"], listed["cidr"]) == (True, nic["cidr"])
    assert {each.iface: each.mac for each in msgspec.convert(status, Status).interfaces}["vmbr0"] == nic["mac"]
    assert changed(ansible, iface="vmbr0.20", state="absent") and changed(ansible, state="revert")
    assert "vmbr0.20" in [each.iface for each in msgspec.convert(node.get(PATH), list[Interface])]


def test_refusals_name_the_parameter(ansible):
    node = ansible.visit["alpha"]
    with pytest.raises(Refused) as unknown:
        node.get(f"{PATH}/eno9")
    assert (unknown.value.status, unknown.value.fields) == (400, {"iface": "interface does not exist"})
    with pytest.raises(Refused) as gateway:
        node.put(f"{PATH}/ens1f0", type="eth", cidr="10.1.0.5/24", gateway="10.1.0.1")
    assert (gateway.value.status, list(gateway.value.fields)) == (400, ["gateway"])


def test_a_playbook_creates_updates_and_deletes_virtual_networks(ansible):
    def run(module, **task):
        result = ansible.run(f"proxmox_{module}", **task)
        assert not result.get("failed"), result["msg"]
        return result

    node = ansible.visit["alpha"]
    subnet = {"zone": "private", "vnet": "nat", "subnet": "10.1.0.0/24", "gateway": "10.1.0.1", "snat": True}
    subnet["dhcp_range"] = [{"start": "10.1.0.50", "end": "10.1.0.99"}]
    office = {"vnet": "office", "zone": "overlay", "tag": 100, "alias": "Büro 2"}
    run("zone", zone="private", type="simple", dhcp="dnsmasq", ipam="pve")
    run("zone", zone="overlay", type="vxlan", peers="127.0.0.21,127.0.0.22")
    run("zone", zone="overlay", type="vxlan", peers="127.0.0.21,127.0.0.22", mtu=1400)
    run("vnet", vnet="nat", zone="private")
    assert [run("vnet", **office)["changed"] for _ in range(2)] == [True, False]
    assert [run("subnet", **subnet)["changed"] for _ in range(2)] == [True, False]
    assert run("vnet", **office | {"tag": 101})["changed"]
    assert run("subnet", **subnet | {"dhcp_range": [{"start": "10.1.0.150", "end": "10.1.0.199"}]})["changed"]

    overlapping = ansible.run("proxmox_subnet", zone="private", vnet="nat", subnet="10.1.0.128/25")
    assert overlapping["failed"] and "overlaps" in overlapping["msg"]

    (zone,) = run("zone_info", type="vxlan")["zones"]
    assert (zone["mtu"], zone["peers"]) == (1400, "127.0.0.21,127.0.0.22")
    vnets = {each["vnet"]: each for each in run("vnet_info")["vnets"]}
    assert (vnets["office"]["tag"], vnets["office"]["alias"]) == (101, "Büro 2")
    (found,) = vnets["nat"]["subnets"]
    assert found["snat"] == 1
    assert sorted(each["start-address"] for each in found["dhcp-range"]) == ["10.1.0.150", "10.1.0.50"]
    assert [(each["ip"], each["gateway"]) for each in run("ipam_info")["ipams"]["pve"]] == [("10.1.0.1", 1)]
    assert [each["tag"] for each in node.get("/cluster/sdn/vnets", running=1) if "tag" in each] == [101]

    run("subnet", **subnet, state="absent")
    run("vnet", vnet="nat", state="absent")
    run("zone", zone="private", state="absent")
    assert [each["zone"] for each in node.get("/cluster/sdn/zones", running=1)] == ["overlay"]
