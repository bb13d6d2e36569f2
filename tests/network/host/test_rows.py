"""The JSON types that clients of Proxmox VE's API depend on."""

from __future__ import annotations

from cluster.network.host import rows
from cluster.network.host.model import Link
from tests.network.host.hosts import BRIDGE, DHCP, edited, host


def test_a_vlan_on_a_bridge_on_a_bond():
    change = edited(
        host(),
        "create bond0 type=bond slaves=eno3,eno1 bond_mode=active-backup bond-primary=eno3 mtu=9000",
        "create vmbr1 type=bridge bridge_ports=bond0 bridge_vlan_aware=1 autostart=1 comments=Guests",
        "create vmbr1.20 type=vlan cidr=10.20.0.5/24 cidr6=FD00:0::5/64",
    )
    found = {row["iface"]: row for row in rows.listing(change, {})}
    common = {"active": 0, "families": ["inet"], "method": "manual", "method6": "manual"}
    assert found["bond0"] == common | {
        "iface": "bond0",
        "type": "bond",
        "priority": 5,
        "mtu": "9000",
        "slaves": "eno1 eno3",
        "bond_mode": "active-backup",
        "bond-primary": "eno3",
        "bond_miimon": "100",
    }
    assert found["vmbr1"] == common | {
        "iface": "vmbr1",
        "type": "bridge",
        "priority": 6,
        "autostart": 1,
        "comments": "Guests\n",
        "bridge_ports": "bond0",
        "bridge_stp": "off",
        "bridge_fd": "0",
        "bridge_vlan_aware": 1,
        "bridge_vids": "2-4094",
    }
    vlan = found["vmbr1.20"]
    assert (vlan["vlan-id"], vlan["vlan-raw-device"], vlan["families"]) == ("20", "vmbr1", ["inet", "inet6"])
    assert (vlan["address"], vlan["netmask"], vlan["cidr6"], vlan["netmask6"]) == (
        "10.20.0.5",
        "24",
        "fd00::5/64",
        "64",
    )


def test_every_address_has_a_row_and_the_primary_one_comes_first():
    links = {"eno2": Link(addresses=("192.0.2.200/32", "192.0.2.8/24", "192.0.2.7/24"))}
    found = [row for row in rows.listing(edited(host()), links) if row["iface"] == "eno2"]
    assert [row["address"] for row in found] == ["192.0.2.7", "192.0.2.8", "192.0.2.200"]
    assert "dns-nameservers 192.0.2.53" in found[0]["options"]


def test_a_pending_bridge_shows_the_lease_of_its_port():
    links = {"eno2": Link(addresses=("192.0.2.7/24",), gateway="192.0.2.1")}
    found = {row["iface"]: row for row in rows.listing(edited(host(DHCP), BRIDGE), links)}
    assert [found["vmbr0"][key] for key in ("method", "cidr", "gateway")] == ["dhcp", "192.0.2.7/24", "192.0.2.1"]
    assert not {"cidr", "gateway"} & found["eno2"].keys()
