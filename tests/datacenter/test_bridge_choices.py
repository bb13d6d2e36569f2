"""The bridges that the create dialogs offer. The first one is preselected."""

from datacenter.guest_forms.lookups import bridge_choices


def test_nat_bridges_are_labelled_and_come_after_real_ones():
    rows = [{"iface": "docker0"}, {"iface": "lxcbr0", "nat": 1}, {"iface": "uplink"}, {"iface": "vmbr0"}]
    assert bridge_choices([rows, rows[:3]]) == (
        ("uplink", "uplink"),
        ("lxcbr0", "lxcbr0 (NAT, private to the node)"),
        ("docker0", "docker0"),
    )


def test_vnets_follow_the_host_bridges_and_unusable_ones_are_left_out():
    rows = [
        {"iface": "lab", "type": "vnet", "nat": 1, "comments": "Test lab", "usable": 1},
        {"iface": "dmz", "type": "vnet", "usable": 0},
        {"iface": "lxcbr0", "type": "bridge", "nat": 1, "usable": 1},
        {"iface": "vmbr0", "type": "bridge", "usable": 1},
    ]
    assert [label for _name, label in bridge_choices([rows])] == [
        "vmbr0",
        "lab (NAT VNet, Test lab)",
        "lxcbr0 (NAT, private to the node)",
    ]
