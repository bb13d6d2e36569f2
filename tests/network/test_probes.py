"""The network test's plan, probes, diagnosis and warnings."""

import itertools

import pytest

from cluster.errors import InvalidInput
from cluster.formats.transport import read_transports
from cluster.network.host.model import Addressing, Interface
from cluster.network.probes.diagnosis import diagnose
from cluster.network.probes.frames import Probe, read_frame
from cluster.network.probes.model import FULL, SMALL, Attachment, Facts
from cluster.network.probes.plan import VLANS_MAX, parse_vlans, plan
from cluster.network.probes.usage import Usage
from cluster.network.sdn.model import Sdn, Vnet, Zone

KEY = "vmbr0:20"


def result(nodes="abcde", lost=(), small=(), mtus=(), key=KEY, vnets=()):
    """`lost` and `small` are pairs of sender and receiver."""
    mtus = dict.fromkeys(nodes, 1500) | dict(mtus)
    facts = {node: Facts({key: Attachment(mtus[node])} if mtus[node] else {}) for node in nodes}
    arrivals = {
        to: {key: {by: SMALL if by + to in small else FULL for by in nodes if by != to and by + to not in lost}}
        for to in nodes
    }
    (found,) = diagnose(facts, arrivals, dict(vnets))
    return found["status"], {node: state for node, state in found["nodes"].items() if state != "ok"}, found["message"]


def between(ones, others):
    return [one + other for one, other in itertools.product(ones, others)]


@pytest.mark.parametrize(
    ("lost", "failing", "message"),
    [
        (between("c", "abde"), "c", "c cannot reach a, b, d and e."),
        (between("abde", "c"), "c", "c cannot reach a, b, d and e."),
        (between("ab", "cde"), "ab", "a and b cannot reach c, d and e."),
        (["ab"], "ab", "a and b cannot reach each other."),
        (between("abcde", "abcde"), "abcde", "No node can reach another one."),
    ],
)
def test_the_nodes_that_are_cut_off_are_named(lost, failing, message):
    advice = "Check that the switch ports allow VLAN 20 tagged."
    assert result(lost=lost) == ("error", dict.fromkeys(failing, "unreachable"), f"{message} {advice}")


def test_two_halves_are_reported_with_an_example():
    assert result("abcd", between("ab", "cd"))[2].startswith(
        "4 pairs of nodes cannot reach each other, including a and"
    )


def test_a_different_mtu_is_told_apart_from_a_switch_that_drops_large_frames():
    assert result(mtus={"b": 9000}, small=between("b", "acde"))[1:] == (
        {"b": "mtu"},
        "The MTU is 1500, except on b (9000). Set the same MTU on all nodes.",
    )
    assert result(small=between("b", "acde"))[2].startswith("Small packets reach b, but packets of 1500 bytes do not.")


def test_a_missing_bridge_is_a_warning_unless_the_zone_excludes_the_node():
    assert result(mtus={"e": 0}, key="vmbr0:0") == ("warning", {"e": "missing"}, "This network is missing on e.")
    assert result(mtus={"e": 0}) == ("ok", {}, "")
    vnet = Vnet("office", Zone("lan", "vlan", frozenset("ab"), bridge="vmbr0"), 20)
    assert result(lost=between("e", "abcd"), vnets={KEY: vnet}) == ("ok", {}, "")


def test_the_plan_has_the_vlans_of_guests_and_vnets():
    guests = [{"net0": "virtio,bridge=vmbr0,tag=20"}, {"net1": "name=eth0,bridge=vmbr1,trunks=5-7;100-900"}]
    vnets = [
        Vnet("a", Zone("z", "vlan", bridge="vmbr0"), 30),
        Vnet("b", Zone("y", "vxlan"), 9),
        Vnet("c", Zone("x", "simple")),
    ]
    found = plan(guests, Sdn(vnets={each.name: each for each in vnets}), "40")
    assert found.tags == {"vmbr0": (20, 30), "vmbr1": (5, 6, 7, 100, 900)}
    assert (found.everywhere, found.overlays, found.skipped) == ((40,), ("b",), 0)
    many = [{"net0": f"virtio,bridge=vmbr0,tag={tag}"} for tag in range(1, VLANS_MAX + 4)]
    assert plan(many, Sdn()).skipped == 3


@pytest.mark.parametrize("text", ["10,20-22", " 10 ; 20 - 22, ", "22\u201320\n010"])
def test_vlans_are_read_as_people_type_them(text):
    assert parse_vlans(text) == (10, 20, 21, 22)


@pytest.mark.parametrize("text", ["0", "4095", "ten", "1-4094", "5-"])
def test_other_vlans_are_refused(text):
    with pytest.raises(InvalidInput, match="vlans: must be"):
        parse_vlans(text)


def test_a_frame_tells_its_sender_its_vlan_and_its_size():
    probe = Probe("0123456789abcdef", "a-long-bridge15", "n" * 63, 20)
    assert read_frame(probe.frame(20)) == (probe, 20, SMALL)
    assert read_frame(probe.frame(0, 1500)) == (probe, 0, FULL) and len(probe.frame(20, 9000)) == 9018
    assert read_frame(probe.frame(20)[:40]) is read_frame(bytes(200)) is None


def usage(links, datacenter=b"", storage=()):
    def addressed(address):
        return Addressing(method="static", addresses=(f"{address}/24",))

    interfaces = [
        Interface(name="bond0", type="bond", ports=("eno1", "eno2")),
        Interface(name="vmbr0", type="bridge", ports=("bond0",), ipv4=addressed("10.0.0.1")),
        Interface(name="vmbr0.5", type="vlan", vlan_parent="vmbr0", ipv4=addressed("10.0.5.1")),
        Interface(name="eno3", type="eth", mtu=9000, ipv4=addressed("10.0.3.1")),
    ]
    return Usage({each.name: each for each in interfaces}, "10.0.0.1", links, read_transports(datacenter), storage)


def test_corosync_in_a_vlan_still_shares_the_nics_below_it():
    migration, storage = usage({0: "10.0.5.1"}, storage=["10.0.0.1"]).warnings()
    assert migration.startswith("Corosync link 0 shares eno1 and eno2 with migration traffic")
    assert storage.startswith("Corosync link 0 shares eno1 and eno2 with storage traffic")


def test_a_dedicated_preferred_link_or_migration_network_causes_no_warning():
    assert usage({1: "10.0.3.1", 0: "10.0.0.1"}).warnings() == usage({}).warnings() == []
    apart = usage({0: "10.0.0.1"}, b"migration: network=10.0.3.0/24\nreplication: network=10.9.0.0/16\n")
    assert apart.warnings() == []
    assert apart.attachments()["migration"] == Attachment(9000, "10.0.3.1")
    assert apart.attachments()["replication"].problem == "It has no address in 10.9.0.0/16."
