"""Refusals and cleanup of VLAN bridges. tests/hosts/test_network.py checks the frames on the wire."""

import pytest

from cluster.errors import TaskFailed
from cluster.guests.config import parse
from cluster.guests.vlans import Vlan
from cluster.netconfig import iproute
from cluster.node.guest_networks import vlan_plan
from cluster.node.guest_networks.nat import nat_bridges
from cluster.node.guest_networks.vlans import VlanBridges
from cluster.node.guests.config.files import GuestFiles
from tests.node.guests.office import MemoryStore


def links(filtering=0, **more):
    bridge = {"linkinfo": {"info_kind": "bridge", "info_data": {"vlan_filtering": filtering}}}
    return {"vmbr0": bridge, "eno1": {"master": "vmbr0"}, "tap100i0": {"master": "vmbr0"}, **more}


def host_vlan(below, **more):
    return {"link": below, "linkinfo": {"info_kind": "vlan", "info_data": {"id": 20}}, **more}


@pytest.mark.parametrize(
    ("vlan", "more", "reason"),
    [
        (Vlan("vmbr1", 20), {}, "no bridge vmbr1"),
        (Vlan("eno1", 20), {}, "not a Linux bridge"),
        (Vlan("vmbr0", 0, ((10, 19),)), {}, "trunks needs a VLAN-aware bridge"),
        (Vlan("vmbr0", 20), {"san": host_vlan("eno1")}, "Add a bridge on san"),
        (Vlan("vmbr0", 20), {"san": host_vlan("eno1", master="vmbr20")}, "Use the bridge vmbr20"),
        (Vlan("vmbr0", 20), {"vmbr0v20": {"group": "default"}}, "vmbr0v20 was not created by Quire"),
    ],
)
def test_a_vlan_that_cannot_work_is_refused(vlan, more, reason):
    with pytest.raises(TaskFailed, match=reason):
        vlan_plan.check("net0", vlan, links(**more))


@pytest.mark.parametrize(
    ("filtering", "carried", "warns"),
    [(1, {"vlan": 1}, True), (1, {"vlan": 2, "vlanEnd": 99}, False), (0, {"vlan": 1}, False)],
)
def test_an_uplink_that_filters_the_vlan_out_causes_a_warning(filtering, carried, warns):
    ports = [{"ifname": "eno1", "vlans": [carried]}, {"ifname": "tap100i0", "vlans": [{"vlan": 20}]}]
    found = " ".join(vlan_plan.warnings("net0", Vlan("vmbr0", 20), links(filtering), ports))
    assert ("bridge vlan add dev eno1 vid 20" in found) == warns


@pytest.mark.corosync
async def test_only_vlan_bridges_that_no_guest_needs_are_deleted():
    files, before = GuestFiles("alpha", MemoryStore()), set(await iproute.links())
    await files.create(100, parse(b"net0: virtio,bridge=vmbr0,tag=2\n"), "root@pam")
    ours, names = f"group {vlan_plan.GROUP}", [f"vmbr0v{tag}" for tag in (2, 3, 4, 5)]
    await iproute.batch(
        "ip",
        [
            *(f"link add name {name} {ours} type bridge" for name in names[:3]),
            "link add name vmbr0v5 type bridge",
            "link add name veth200i0 master vmbr0v3 type veth peer name inside",
            f"link add name uplink {ours} master vmbr0v4 type veth peer name parent {ours}",
        ],
    )
    try:
        await VlanBridges(is_real=True, vnets=None, unmanaged=None).clean_up(files)
        assert set(await iproute.links()) - before == {"vmbr0v2", "vmbr0v3", "veth200i0", "inside", "vmbr0v5"}
    finally:
        for name in {*names, "veth200i0", "uplink"} & set(await iproute.links()):
            await iproute.ip("link", "delete", "dev", name)


def test_a_bridge_is_nat_only_with_such_a_name_and_without_an_uplink(tmp_path):
    for port in ("lxcbr0/brif/veth200i0", "virbr0/brif", "virbr1/brif/eno2", "vmbr0/brif/tap100i0"):
        (tmp_path / port).mkdir(parents=True)
    assert nat_bridges(tmp_path) == ("lxcbr0", "virbr0")
