"""What the API's parameters do to a layout."""

from __future__ import annotations

import pytest

from cluster.errors import InvalidInput
from cluster.network.host import diff, pending, usage
from cluster.network.host.model import Addressing, Change
from cluster.network.host.usage import Usage
from tests.network.host.hosts import BRIDGE, DHCP, MAC1, MAC2, MAC3, SLAAC, STATIC, applied, edited, host, with_fields


@pytest.mark.parametrize(
    "settings",
    [
        {"cidr": " 10.0.0.5/24 "},
        {"cidr": "10.0.0.5 / 24"},
        {"cidr": "10.0.0.5/255.255.255.0"},
        {"cidr": "10.0.0.5 255.255.255.0", "method": "Static"},
        {"address": "10.0.0.5", "netmask": "255.255.255.0"},
        {"address": "10.0.0.5", "netmask": "/24"},
        {"address": "10.0.0.5/24"},
    ],
)
def test_an_address_is_accepted_in_every_usual_notation(settings):
    after = edited(host(), ("update", "eno1", settings)).after
    assert after["eno1"].ipv4 == Addressing(method="static", addresses=("10.0.0.5/24",))


@pytest.mark.parametrize("members", ["eno1 eno3", "eno3,eno1", "eno1; eno3;", " ENO1 ,eno3\r\n", "eno1 eno3 eno1"])
def test_lists_take_any_separator_and_letter_case(members):
    bond = edited(host(), ("create", "bond0", {"type": "Bond", "slaves": members, "bond_mode": "LACP"})).after["bond0"]
    assert (bond.ports, bond.bond_mode, bond.mac) == (("eno1", "eno3"), "802.3ad", MAC1)


def test_vlan_ids_are_normalized_and_default_to_all():
    settings = {"type": "bridge", "bridge_vlan_aware": "1", "bridge_vids": "30 - 39;2,35-45"}
    assert edited(host(), ("create", "br", settings)).after["br"].vlan_ids == ((2, 2), (30, 45))
    assert edited(host(), ("create", "br", settings), "update br delete=bridge_vids").after["br"].vlan_ids == (
        (2, 4094),
    )
    assert edited(host(), ("create", "br", settings), "update br delete=bridge_vlan_aware").after["br"].vlan_ids == ()


@pytest.mark.parametrize(
    "call",
    ["eno1.20 type=vlan", "vlan20 type=vlan vlan-raw-device=eno1", "lab type=vlan vlan-raw-device=eno1 vlan-id=20"],
)
def test_a_vlan_takes_its_id_and_parent_from_its_name_or_parameters(call):
    vlan = edited(host(), f"create {call}").after[call.split()[0]]
    assert (vlan.vlan_parent, vlan.vlan_id) == ("eno1", 20)


@pytest.mark.parametrize(
    ("call", "field"),
    [
        ("create eno1 type=bridge", "iface"),
        ("create 0br type=bridge", "iface"),
        ("create a234567890123456 type=bridge", "iface"),
        ("create br0 type=OVSBridge", "type"),
        ("create br0 type=bridge slaves=eno1", "slaves"),
        ("create br0 type=bridge bridge_vids=2", "bridge_vids"),
        ("create br0 type=bridge bridge_vlan_aware=1 bridge_vids=9-5", "bridge_vids"),
        ("create bond0 type=bond", "slaves"),
        ("create bond0 type=bond slaves=eno1 bond_mode=lacp-balance-tcp", "bond_mode"),
        ("create bond0 type=bond slaves=eno1 bond-primary=eno1", "bond-primary"),
        ("create bond0 type=bond slaves=eno1 bond_mode=active-backup bond-primary=eno3", "bond-primary"),
        ("create bond0 type=bond slaves=eno1 bond_xmit_hash_policy=layer2", "bond_xmit_hash_policy"),
        ("create eno1.5000 type=vlan", "vlan-id"),
        ("create eno1.20 type=vlan vlan-id=21", "vlan-id"),
        ("create eno1.20 type=vlan vlan-raw-device=eno3", "vlan-raw-device"),
        ("create vlan20 type=vlan", "vlan-raw-device"),
        ("update eno9 type=eth", "iface"),
        ("update eno1 type=bridge", "type"),
        ("update eno1 cidr=10.0.0.5", "cidr"),
        ("update eno1 cidr=fd00::1/64", "cidr"),
        ("update eno1 cidr6=fe80::1%eno1/64", "cidr6"),
        ("update eno1 cidr=10.0.0.5/24 address=10.0.0.5", "cidr"),
        ("update eno1 address=10.0.0.5", "netmask"),
        ("update eno1 address=10.0.0.5 netmask=255.0.255.0", "netmask"),
        ("update eno1 gateway=10.0.0.1", "gateway"),
        ("update eno1 method=dhcp cidr=10.0.0.5/24", "cidr"),
        ("update eno1 method=static", "cidr"),
        ("update eno1 delete=colour", "delete"),
        ("update eno1 delete=mtu mtu=1400", "delete"),
        ("update eno1 comments=a\x1bb", "comments"),
    ],
)
def test_a_wrong_parameter_is_named(call, field):
    with pytest.raises(InvalidInput) as refusal:
        edited(host(), call)
    assert list(refusal.value.fields) == [field]


def test_an_update_keeps_dhcp_unless_it_sets_or_deletes_the_address():
    assert edited(host(DHCP), "update eno2 mtu=9000 autostart=1").after["eno2"].ipv4 == DHCP
    assert edited(host(DHCP), "update eno2 delete=cidr,gateway").after["eno2"].ipv4 == Addressing()
    static = edited(host(DHCP), "update eno2 cidr=192.0.2.7/24").after["eno2"].ipv4
    assert static == Addressing(method="static", addresses=("192.0.2.7/24",))


def test_a_new_primary_address_keeps_the_other_settings():
    ipv4 = edited(host(), "update eno2 cidr=192.0.2.9/24").after["eno2"].ipv4
    assert (ipv4.addresses, ipv4.gateway, ipv4.routes) == (("192.0.2.9/24", "192.0.2.8/24"), "192.0.2.1", STATIC.routes)


def test_routes_that_a_new_subnet_strands_are_removed_with_a_warning():
    change = edited(host(), "update eno2 cidr=10.0.0.5/24 gateway=10.0.0.1 delete=extra-cidrs")
    assert change.after["eno2"].ipv4.routes == ()
    assert list(usage.warnings(change, Usage())) == ["The route to 198.51.100.0/24 will be removed."]


@pytest.mark.parametrize("ipv4", [STATIC, DHCP])
def test_a_bridge_takes_over_its_port_and_gives_everything_back(ipv4):
    before = host(ipv4, ipv6=SLAAC, mtu=9000)
    change = edited(before, BRIDGE)
    bridge, port = change.after["vmbr0"], change.after["eno2"]
    assert (bridge.ipv4, bridge.ipv6, bridge.dns_domains) == (ipv4, SLAAC, ("example.org",))
    assert (bridge.mac, bridge.mtu, bridge.autostart, bridge.addresses_from) == (MAC2, 9000, True, "eno2")
    assert (port.ipv4, port.ipv6, port.dns_domains) == (Addressing(), Addressing(), ())
    back = edited(pending.settled(change.after), "delete vmbr0 take-over=1")
    assert (pending.settled(back.after), back.after["eno2"].addresses_from) == (before, "vmbr0")


def test_moving_the_address_in_two_calls_has_the_same_result_as_a_takeover():
    before = host(ipv6=SLAAC)
    create = "create vmbr0 type=bridge bridge_ports=eno2 autostart=1 cidr=192.0.2.7/24 gateway=192.0.2.1"
    assert edited(before, "update eno2 delete=cidr,gateway", create) == edited(before, BRIDGE)


def test_a_bridge_on_a_new_bond_gets_the_mac_address_of_the_nic_that_had_the_address():
    after = edited(
        host(),
        "update eno2 delete=cidr",
        "create bond0 type=bond slaves=eno1,eno2 bond_mode=active-backup",
        "create vmbr0 type=bridge bridge_ports=bond0 cidr=192.0.2.7/24 gateway=192.0.2.1",
    ).after
    assert (after["vmbr0"].mac, after["vmbr0"].ipv4) == (MAC2, STATIC)


def test_a_bond_replaces_the_port_of_a_bridge_and_gives_its_place_back():
    before = applied(host(DHCP), BRIDGE)
    after = applied(before, "create bond0 type=bond slaves=eno1,eno2 bond_mode=active-backup take-over=1")
    assert (after["vmbr0"].ports, after["vmbr0"].ipv4, after["vmbr0"].mac) == (("bond0",), DHCP, MAC2)
    assert applied(after, "delete bond0 take-over=1") == before


def test_a_bridge_releases_the_mac_address_of_a_port_that_moves_to_another_bridge():
    before = applied(host(), "create a type=bridge bridge_ports=eno1")
    assert applied(before, "update a bridge_ports=eno3")["a"].mac == MAC1
    after = applied(before, "update a bridge_ports=eno3", "create b type=bridge bridge_ports=eno1")
    assert (after["a"].mac, after["b"].mac) == (MAC3, MAC1)


def test_undoing_an_edit_leaves_nothing_pending():
    assert diff.changes_text(edited(host(DHCP, ipv6=SLAAC), BRIDGE, "delete vmbr0 take-over=1")) == ""
    assert diff.changes_text(edited(host(), "update eno2 mtu=9000", "update eno2 delete=mtu")) == ""


def test_the_diff_shows_only_the_changed_interfaces():
    assert diff.changes_text(edited(host(), "update eno1 cidr=10.0.0.5/24 comments=Storage")).splitlines() == [
        "--- current",
        "+++ pending",
        "@@ -1,1 +1,3 @@",
        "-iface eno1 inet manual",
        "+iface eno1 inet static",
        "+\taddress 10.0.0.5/24",
        "+#Storage",
    ]


def test_pending_changes_follow_unrelated_changes_on_the_host():
    renewed = Addressing(method="dhcp", leased=("192.0.2.99/24",))
    now = with_fields(host(renewed), "eno1", comments="Spare")
    change, conflicts = pending.rebased(edited(host(DHCP), BRIDGE, "update eno1 mtu=9000"), now)
    assert (conflicts, change) == ([], edited(now, BRIDGE, "update eno1 mtu=9000"))
    assert (change.after["vmbr0"].ipv4, change.after["eno1"].comments) == (renewed, "Spare")


def test_a_contradicting_change_on_the_host_is_a_conflict():
    readdressed = host(Addressing(method="static", addresses=("10.0.0.5/24",)))
    assert pending.rebased(edited(host(), BRIDGE), readdressed)[1] == ["eno2"]


def test_changes_that_the_host_already_has_are_no_longer_pending():
    now = applied(host(DHCP), BRIDGE)
    assert pending.rebased(edited(host(DHCP), BRIDGE), now) == (Change(now, now), [])
