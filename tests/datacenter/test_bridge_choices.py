"""The bridges that the create dialogs offer. The first one is preselected."""

from datacenter.guest_forms.lookups import bridge_choices


def test_nat_bridges_are_labelled_and_come_after_real_ones():
    rows = [{"iface": "docker0"}, {"iface": "lxcbr0", "nat": 1}, {"iface": "uplink"}, {"iface": "vmbr0"}]
    assert bridge_choices([rows, rows[:3]]) == (
        ("uplink", "uplink"),
        ("lxcbr0", "lxcbr0 (NAT, private to the node)"),
        ("docker0", "docker0"),
    )
