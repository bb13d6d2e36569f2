"""Add node copies the bond and the VLAN of the member's address, through the installer to the first boot."""

import dataclasses

import pytest
from msgspec.structs import replace

from cluster.control.installation_requests import CreateAnswerFile
from cluster.errors import InvalidInput
from cluster.first_boot import answer_file, network
from cluster.network.host.model import Interface
from cluster.secret import Secret
from installer.model import Nic
from tests.first_boot.samples import JOIN, MEMBER, nic, static
from tests.installer.examples import NOW_S, plan

OLD, NEW = static("192.0.2.11/24", gateway="192.0.2.1"), static("192.0.2.14/24", gateway="192.0.2.1")
BOND = Interface(
    name="bond0", type="bond", ports=("eno1", "eno2"), bond_mode="802.3ad", bond_hash_policy="layer3+4", mtu=9000
)
BRIDGE = Interface(name="vmbr0", type="bridge", ports=("bond0",), vlan_aware=True, vlan_ids=((2, 4094),))


def vlan(parent, tag, **settings):
    return Interface(name=f"{parent}.{tag}", type="vlan", vlan_parent=parent, vlan_id=tag, **settings)


LAYOUTS = {
    "VLAN on a bridge on a bond": (vlan("vmbr0", 10, ipv4=OLD), BRIDGE, BOND),
    "bridge on a bond": (replace(BRIDGE, ipv4=OLD), BOND),
    "bridge on a VLAN": (Interface(name="mgmt", type="bridge", ports=("bond0.10",), ipv4=OLD), vlan("bond0", 10), BOND),
    "bond": (replace(BOND, ipv4=OLD),),
    "VLAN on a NIC": (vlan("eno1", 10, ipv4=OLD),),
}
TRUNK = LAYOUTS["VLAN on a bridge on a bond"]


def drafted(*interfaces, links=None, **settings):
    addresses = {0: "192.0.2.11"} | ({1: "10.1.0.11"} if links else {})
    member = replace(MEMBER, links=addresses, interfaces=(nic("eno1", 1), nic("eno2", 2), *interfaces))
    request = CreateAnswerFile("delta", Secret(), disks="sda", links=links or {}, **{"cidr": "192.0.2.14"} | settings)
    return answer_file.draft(request, member, None, {})


def after_first_boot(draft, names=("eno1", "eno2")):
    """The new server's NICs have the MAC addresses 02:00:00:00:00:05 and up."""
    draft = dataclasses.replace(draft, cluster=replace(draft.cluster, links={}))  # JOIN is of another cluster
    text = draft.render(f"$6$s${'x' * 86}", Secret(JOIN), replaces=False, expires_s=NOW_S)
    nics = [nic(name, number) for number, name in enumerate(names, 5)]
    udev = [{"ID_NET_NAME": each.name, "ID_NET_NAME_MAC": f"enx{each.mac.replace(':', '')}"} for each in nics]
    planned = plan(text, nics=[Nic(each.name, each.mac, True, found) for each, found in zip(nics, udev, strict=True)])
    host = planned.host
    bridge = network.management_bridge(host.port, host.addressing.cidr, host.addressing.gateway)
    after = network.change_to({each.name: each for each in (*nics, bridge)}, planned.answer.cluster.interfaces).after
    assert {each.mac for each in after.values()} <= {"", *(each.mac for each in nics)}
    return {name: replace(each, mac="", addresses_from="") for name, each in after.items() if each.type != "eth"}


@pytest.mark.parametrize("layout", LAYOUTS)
def test_the_new_node_has_the_layout_of_the_member_with_its_own_addresses(layout):
    top, *below = LAYOUTS[layout]
    members_own = {"ipv6": static("2001:db8::11/64"), "mac": "" if top.type == "vlan" else "02:00:00:00:00:09"}
    draft = drafted(replace(top, **members_own), *below)
    assert after_first_boot(draft) == {each.name: each for each in (replace(top, ipv4=NEW), *below)}
    assert draft.warnings == []


@pytest.mark.parametrize(
    ("given", "ports"),
    [
        ("ens1, ens2", ("ens1", "ens2")),
        ("02:00:00:00:00:05 02-00-00-00-00-07", ("ens1", "ens3")),
        ("ens1,ens2,ens3", ("ens1", "ens2", "ens3")),
        ("ens2", ("ens2",)),
    ],
)
def test_the_bond_gets_the_given_nics(given, ports):
    backup = replace(BOND, bond_mode="active-backup", bond_hash_policy="", bond_primary="eno2")
    after = after_first_boot(drafted(*TRUNK[:2], backup, nic=given), ("ens1", "ens2", "ens3"))
    assert after["bond0"] == replace(backup, ports=ports, bond_primary="".join(ports[1:2]))


@pytest.mark.parametrize("given", ["ens1", "02:00:00:00:00:05"])
def test_vlans_follow_the_given_nic(given):
    member = (vlan("eno1", 10, ipv4=OLD), vlan("eno1", 50, ipv4=static("10.1.0.11/24")))
    after = after_first_boot(drafted(*member, nic=given, links={1: "10.1.0.14"}), ("ens1", "ens2"))
    found = {(each.vlan_parent, each.vlan_id, each.ipv4) for each in after.values()}
    assert found == {("ens1", 10, NEW), ("ens1", 50, static("10.1.0.14/24"))}


def test_stacked_vlans_follow_the_given_nic():
    after = after_first_boot(drafted(vlan("eno1.10", 20, ipv4=OLD), vlan("eno1", 10), nic="eno2"))
    assert {name: each.vlan_parent for name, each in after.items()} == {"eno2.10.20": "eno2.10", "eno2.10": "eno2"}


@pytest.mark.parametrize("link", ["10.1.0.14", "10.1.0.14,interface=vmbr0.50"])
def test_a_link_shares_the_bond(link):
    draft = drafted(*TRUNK, vlan("vmbr0", 50, ipv4=static("10.1.0.11/24")), nic="ens1", links={1: link})
    after = after_first_boot(draft, ("ens1", "ens2"))
    assert after["vmbr0.50"] == vlan("vmbr0", 50, ipv4=static("10.1.0.14/24"))
    assert (after["vmbr0.10"].ipv4, after["bond0"].ports) == (NEW, ("ens1",))


@pytest.mark.parametrize(
    ("own", "cidr", "gateway"),
    [("192.0.2.11/32", "192.0.2.14/32", "100.64.0.1"), ("192.0.2.11/31", "192.0.2.15/31", "192.0.2.14")],
)
def test_the_bond_is_copied_where_each_server_has_a_subnet_of_its_own(own, cidr, gateway):
    bridge = replace(BRIDGE, ipv4=replace(OLD, addresses=(own,)))
    layout = after_first_boot(drafted(bridge, BOND, cidr=cidr, gateway=gateway))
    assert {name: each.ports for name, each in layout.items()} == {"vmbr0": ("bond0",), "bond0": ("eno1", "eno2")}


def test_a_second_port_of_the_bridge_is_not_copied():
    bridge = replace(BRIDGE, ports=("eno3", "bond0"), ipv4=OLD)
    assert after_first_boot(drafted(nic("eno3", 3), bridge, BOND))["vmbr0"].ports == ("bond0",)


def test_a_server_without_a_nic_of_the_bond_is_not_erased():
    with pytest.raises(InvalidInput, match="cluster.interface: This host has no NIC eno2"):
        after_first_boot(drafted(*TRUNK), ("eno1", "ens2"))


@pytest.mark.parametrize(
    ("bond", "settings"),
    [
        (BOND, {"plain_network": True}),
        (BOND, {"cidr": "198.51.100.14/24"}),
        (replace(BOND, read_only="Another program manages it."), {}),
    ],
    ids=["on request", "another subnet", "unknown settings"],
)
def test_otherwise_the_address_is_on_one_untagged_nic_with_a_warning(bond, settings):
    draft = drafted(*TRUNK[:2], bond, **settings)
    assert {name: each.ports for name, each in after_first_boot(draft).items()} == {"vmbr0": ("eno1",)}
    assert "one untagged NIC" in str(draft.warnings)
