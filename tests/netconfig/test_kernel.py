"""Reading the kernel's state, and the commands that change it. test_boots.py runs such commands."""

from cluster.netconfig import kernel
from cluster.netconfig.declarative import live
from cluster.netconfig.direct import commands, target
from cluster.netconfig.network_manager import guest_ports
from cluster.network.host.model import Addressing, Interface
from tests.netconfig.states import STACK, UPLINK, link
from tests.network.host.hosts import BRIDGE, MAC2, edited


def test_the_layout_leaves_out_guests_and_tells_leases_from_settings():
    nic, found = kernel.layout(UPLINK)["eno2"], kernel.layout(STACK)
    assert nic.ipv4 == Addressing(method="static", addresses=("192.0.2.7/24",), gateway="192.0.2.1")
    assert nic.ipv6 == Addressing(method="static", addresses=("fd00::7/64",), gateway="fd00::1")
    assert "Docker" in found.pop("docker0").read_only
    four, six = Addressing(method="dhcp", leased=("192.0.2.7/24",)), Addressing(method="auto", leased=("fd00::7/64",))
    assert [*found.values()] == [
        Interface(name="bond0", type="bond", ports=("eno1", "eno2"), bond_mode="802.3ad", bond_hash_policy="layer3+4"),
        Interface(name="eno1", type="eth"), Interface(name="eno2", type="eth"),
        Interface(name="lan", type="vlan", vlan_id=15, vlan_parent="vmbr0", mtu=1400, autostart=False),
        Interface(name="vmbr0", type="bridge", ports=("bond0",), vlan_aware=True, vlan_ids=((10, 20),),
                  ipv4=four, ipv6=six),
    ]  # fmt: skip
    merged = kernel.merge(found, {"vmbr0": Interface(name="vmbr0", type="eth", mtu=9000)})["vmbr0"]
    assert (merged.type, merged.mtu, merged.ipv4.leased, merged.ipv6.leased) == (
        "bridge",
        9000,
        four.leased,
        six.leased,
    )
    assert [(each.name, each.vlans) for each in guest_ports.attached(STACK)] == [
        ("tap100i0", ("1 pvid untagged", "10-20"))
    ]


def test_a_takeover_adds_each_address_before_deleting_it_and_moves_all_routes():
    wanted = target.for_change(edited(kernel.layout(UPLINK), BRIDGE), UPLINK)
    assert [each.text for each in commands.creating(UPLINK, wanted)] == ["link add name vmbr0 type bridge"]
    created = kernel.State({**UPLINK.links, "vmbr0": link("vmbr0", kind="bridge", flags=[])}, UPLINK.routes)
    found = [each.text for each in commands.changing(created, wanted)]
    assert [each for each in found if not each.startswith("route delete")] == [
        f"link set dev vmbr0 address {MAC2}",
        "link set dev eno2 master vmbr0",
        "link set dev vmbr0 mtu 1500",
        "link set dev vmbr0 up",
        "address replace 192.0.2.7/24 dev vmbr0 broadcast +",
        "address replace fd00::7/64 dev vmbr0 nodad",
        "address delete fd00::7/64 dev eno2",
        "address delete 192.0.2.7/24 dev eno2",
        "route replace 10.0.0.0/8 via 192.0.2.2 metric 5 dev vmbr0 table 7 src 192.0.2.7 proto boot",
        "route replace 0.0.0.0/0 via 192.0.2.1 dev vmbr0 table main onlink",
        "route replace ::/0 via fd00::1 dev vmbr0 table main onlink",
    ]
    assert "route delete ::/0 via fd00::1 dev eno2 table main" in found
    undo = target.snapshot(UPLINK, wanted)
    assert [each.text for each in commands.changing(created, undo)] == ["link delete dev vmbr0"]


def test_only_what_differs_is_changed_and_a_bridge_with_guests_stays():
    for call, expected in {
        "update vmbr0 comments=Guests": [],
        "update lan delete=mtu": ["link set dev lan mtu 1500", "link set dev lan up", "vlan add dev vmbr0 vid 15 self"],
        "update lan vlan-id=16": ["link delete dev lan", "link add link vmbr0 name lan type vlan id 16"],
        "update vmbr0 bridge_vids=1,12-21": ["vlan add dev bond0 vid 21", "vlan delete dev bond0 vid 10-11"],
        "update vmbr0 bridge_vlan_aware=0": ["link set dev vmbr0 type bridge vlan_filtering 0"],
        "update bond0 slaves=eno1": ["link set dev eno2 nomaster"],
        "update bond0 delete=bond_xmit_hash_policy": ["link set dev bond0 type bond xmit_hash_policy layer2"],
        "update bond0 bond_mode=active-backup bond-primary=eno2": [
            "link set dev eno1 nomaster", "link set dev bond0 down",
            "link set dev bond0 type bond mode active-backup miimon 100", "link set dev eno1 down",
            "link set dev eno1 master bond0", "link set dev bond0 type bond primary eno2", "link set dev bond0 up",
        ],
        "create b type=bond slaves=eno1 bond_mode=lacp":
            ["link add name b type bond mode 802.3ad miimon 100 lacp_rate fast"],
        "delete vmbr0": ["link set dev bond0 nomaster"],
    }.items():  # fmt: skip
        wanted = target.for_change(edited(kernel.layout(STACK), call), STACK)
        steps = (
            *commands.creating(STACK, wanted),
            *commands.changing(STACK, wanted),
            *commands.port_vlans(STACK, STACK, wanted),
        )
        found = [each.text for each in steps]
        assert [each for each in found if each in expected or not expected or "link delete" in each] == expected, call


def test_the_changes_that_networkd_and_networkmanager_leave_to_quire():
    for calls, expected in {
        ("update lan delete=mtu",): ["link set dev lan mtu 1500"],
        ("update lan vlan-id=16",): ["link delete dev lan"],
        ("update bond0 slaves=eno1",): ["link set dev eno2 nomaster"],
        ("update vmbr0 bridge_vlan_aware=0",): ["link set dev vmbr0 type bridge vlan_filtering 0"],
        ("update vmbr0 bridge_vids=12-21",): ["vlan del dev bond0 vid 10-11", "vlan add dev bond0 vid 21"],
        ("delete lan", "delete vmbr0"): ["link set dev bond0 nomaster", "link delete dev lan", "link delete dev vmbr0"],
    }.items():
        change = edited(kernel.layout(STACK), *calls)
        assert [
            each for step in (live.removals, live.link_settings, live.vlan_settings) for each in step(change, STACK)
        ] == expected
