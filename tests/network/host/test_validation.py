"""Changes that are refused, and similar ones that are not."""

from __future__ import annotations

import dataclasses

import pytest

from cluster.network.host.model import Addressing, Link
from cluster.network.host.usage import GuestNic, Usage, needs_confirmation, problems
from cluster.network.sdn.model import Subnet, Vnet, Zone
from tests.network.host.hosts import BRIDGE, DHCP, applied, edited, host, with_fields

NAT = Vnet("nat0", Zone("nat", "simple"), subnets=(Subnet("10.9.0.0/24", "10.9.0.1"),))
VLANS = Zone("vlans", "vlan", bridge="vmbr0")
USED = Usage(
    links={"eno2": Link(gateway="192.0.2.1"), "eno3": Link(kind="wlan"), "vmbr0v20": Link()},
    corosync={0: "192.0.2.7"},
    caller_address="192.0.2.8",
    vnets=[NAT],
)


def found(layout, *calls, **usage):
    return [(each.field, each.reason) for each in problems(edited(layout, *calls), dataclasses.replace(USED, **usage))]


def test_the_address_of_ceph_daemons_can_move_but_not_change():
    ceph = {"corosync": {}, "caller_address": "", "ceph": ("192.0.2.0/24",)}
    change = "update eno2 cidr=192.0.2.9/24"
    assert "Ceph daemons use it" in found(host(), change, **ceph, ceph_in_use=ceph["ceph"])[0][1]
    assert found(host(), BRIDGE, **ceph, ceph_in_use=ceph["ceph"]) == []
    assert found(host(), change, **ceph, ceph_in_use=("192.0.2.200",)) == found(host(), change, **ceph) == []


@pytest.mark.parametrize(
    ("calls", "field", "reason"),
    [
        (["update eno1 cidr=10.0.0.5/24 gateway=10.0.0.1"], "gateway", "default gateway already exists on eno2"),
        (["update eno2 gateway=10.0.0.1"], "gateway", "outside the subnet"),
        (["update eno2 gateway=192.0.2.8"], "gateway", "an address of this node"),
        (["update eno1 cidr=192.0.0.5/16"], "cidr", "192.0.0.5/16 overlaps the subnet 192.0.2.0/24 of eno2"),
        (["update eno1 cidr=192.0.2.7/24"], "cidr", "already an address of eno2"),
        (["update eno1 cidr=10.0.0.0/24"], "cidr", "not a host address"),
        (["update eno1 cidr=10.9.0.5/16"], "cidr", "VNet nat0"),
        (["create a type=bridge bridge_ports=eno1 cidr=192.0.2.7/32"], "cidr", "already an address of eno2"),
        (["create a type=bridge cidr=192.0.2.2/28 forwarding=1"], "cidr", "overlaps"),
        (["create a type=bridge cidr=192.0.2.7/32 routed-cidrs=192.0.2.0/24"], "routed-cidrs", "routed to eno2"),
        (["create a type=bridge cidr=192.0.2.7/32 routed-cidrs=10.9.0.5"], "routed-cidrs", "VNet nat0"),
        (["create nat0 type=bridge"], "iface", "name of a VNet"),
        (["create vmbr0v20 type=bridge"], "iface", "in use"),
        (["create a type=bridge bridge_ports=eno1", "create b type=bond slaves=eno1"], "slaves", "already a port of a"),
        (["create a type=bridge bridge_ports=eno9"], "bridge_ports", "does not exist"),
        (["create eno9.5 type=vlan"], "vlan-raw-device", "does not exist"),
        (["create a type=bridge bridge_ports=eno2"], "bridge_ports", "cannot have an address"),
        (["create a type=bridge bridge_ports=eno3"], "bridge_ports", "Wi-Fi"),
        (["create a type=bridge bridge_ports=a"], "bridge_ports", "itself"),
        (["create a type=bridge", "create b type=bridge bridge_ports=a"], "bridge_ports", "cannot be a bridge port"),
        (["create a type=bridge bridge_ports=eno1 mtu=9000"], "mtu", "higher than that of eno1 (1500)"),
        (["create eno1.5 type=vlan mtu=1501"], "mtu", "higher"),
        (["create eno1.5 type=vlan", "create vlan5 type=vlan vlan-raw-device=eno1"], "vlan-id", "already has"),
        (["create eno1.5 type=vlan", "create b type=bond slaves=eno1"], "vlan-raw-device", "on the bond instead"),
        (["update eno2 cidr=192.0.2.9/24"], "cidr", "Corosync uses it for link 0"),
        (["update eno2 delete=extra-cidrs"], "cidr", "Your connection uses it"),
        (["update eno2 method=dhcp"], "cidr", "Corosync"),
        ([BRIDGE, "update vmbr0 delete=bridge_ports"], "bridge_ports", "needs a port"),
        ([BRIDGE, "update vmbr0 autostart=0"], "autostart", "needs autostart"),
        (["create b type=bond slaves=eno1,eno2 take-over=1"], "bond_mode", "balance-rr is unsafe"),
    ],
)
def test_refused(calls, field, reason):
    first_field, first_reason = found(host(), *calls)[0]
    assert first_field == field and reason in first_reason


@pytest.mark.parametrize(
    "calls",
    [
        [BRIDGE],
        ["create b type=bond slaves=eno1,eno2 bond_mode=802.3ad take-over=1"],
        ["create b type=bond slaves=eno1 mtu=9000", "create a type=bridge bridge_ports=b mtu=9000"],
        ["create a type=bridge bridge_ports=eno1 mtu=9000 take-over=1"],
        ["update eno2 delete=gateway", "update eno1 cidr=203.0.113.5/32 gateway=198.18.0.1"],
        ["update eno1 cidr6=2001:db8::5/64 gateway6=fe80::1"],
        ["update eno1 cidr=10.0.0.0/31"],
        ["create vmbr0 type=bridge cidr=192.0.2.7/32"],
        ["update eno2 cidr6=2001:db8:151::2/128 gateway6=fe80::1", "create a type=bridge cidr6=2001:db8:151::2/64"],
        ["update eno2 cidr6=2001:db8:1::2/64 gateway6=2001:db8:ff::ff routed-cidrs=2001:db8:ff::ff"],
        ["update eno2 proxy-arp=1", "create vmbr0 type=bridge cidr=192.0.2.17/28 forwarding=1"],
        [BRIDGE, "create vmbr0.20 type=vlan cidr=10.20.0.5/24"],
    ],
)
def test_allowed(calls):
    assert found(host(), *calls) == []


def test_the_gateway_and_the_address_from_dhcp_count():
    assert found(host(DHCP), BRIDGE) == []
    assert found(host(DHCP), BRIDGE, "update eno1 cidr=10.0.0.5/24 gateway=10.0.0.1")[0][0] == "gateway"
    assert found(host(DHCP), "update eno2 cidr=192.0.2.7/24 gateway=192.0.2.1") == []
    assert "Corosync" in found(host(DHCP), "update eno2 cidr=192.0.2.9/24")[0][1]


def test_a_routed_bridge_only_borrows_the_address_of_the_uplink():
    layout = applied(host(), "create vmbr1 type=bridge cidr=192.0.2.7/32 autostart=1", "update eno2 proxy-arp=1")
    after = edited(layout, BRIDGE).after
    assert (after["vmbr0"].addresses_from, after["vmbr0"].proxy_arp, after["vmbr1"]) == ("eno2", True, layout["vmbr1"])
    assert found(layout, BRIDGE) == found(layout, "delete vmbr1") == []
    assert "needs a port" in found(layout, "update eno2 cidr=192.0.2.9/24")[0][1]


def test_existing_faults_do_not_block_other_changes():
    twin = Addressing(method="static", addresses=("192.0.2.20/24",), gateway="192.0.2.1")
    assert found(with_fields(host(), "eno1", ipv4=twin), BRIDGE) == []


def test_only_the_steps_of_a_move_are_transient():
    for call, is_transient in {
        "update eno2 delete=cidr": True,
        "update eno1 cidr=192.0.2.7/24": True,
        "update eno1 cidr=192.0.2.9/24": False,
    }.items():
        assert {each.transient for each in problems(edited(host(), call), USED)} == {is_transient}, call


@pytest.mark.parametrize(
    ("usage", "reason"),
    [
        ({"nics": [GuestNic(101, "vmbr0"), GuestNic(100, "vmbr0", 20)]}, "guests: 100 and 101"),
        ({"zones": [VLANS]}, "SDN zone vlans"),
        ({"links": {"vmbr0": Link(guest_ports=("vnet3",))}}, "in use by vnet3"),
    ],
)
def test_a_bridge_in_use_is_not_deleted(usage, reason):
    assert reason in found(applied(host(), BRIDGE), "delete vmbr0 take-over=1", **usage)[0][1]


@pytest.mark.parametrize(
    "usage",
    [
        {"nics": [GuestNic(100, "vmbr0", 20)]},
        {"nics": [GuestNic(100, "vmbr0", trunks=((10, 29),))]},
        {"vnets": [Vnet("office", VLANS, 20)]},
    ],
)
def test_guests_keep_their_vlans(usage):
    layout = applied(host(), f"{BRIDGE} bridge_vlan_aware=1")
    assert "would take VLAN 20 away" in found(layout, "create eno2.20 type=vlan", **usage)[0][1]
    assert "must carry VLAN 20" in found(layout, "update vmbr0 bridge_vids=2-19", **usage)[0][1]
    assert found(layout, "create eno2.30 type=vlan", "create vmbr0.20 type=vlan", **usage) == []


def test_a_confirmation_is_advised_only_if_an_address_is_affected():
    assert needs_confirmation(edited(applied(host(), BRIDGE), "update eno2 mtu=1400"))
    assert not needs_confirmation(edited(host(), "update eno2 comments=Uplink", "update eno1 cidr=10.0.0.5/24"))
