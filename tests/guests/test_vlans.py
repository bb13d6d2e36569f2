"""Which bridge a NIC with a tag or trunks is attached to."""

from xml.etree import ElementTree as ET

import pytest

from cluster.errors import InvalidInput
from cluster.guests import adoption, creation
from cluster.guests.keys import Kind
from cluster.guests.properties import parse_properties
from cluster.guests.vlans import bridge_of, vlan_of
from tests.guests.examples import domain


def vlan(nic):
    return vlan_of("net0", parse_properties(nic))


@pytest.mark.parametrize("options", ["tag=20", "TAG=020", "trunks=20", "tag=20,trunks=30-39"])
def test_a_tagged_nic_is_never_attached_to_the_untagged_bridge(options):
    nic = domain(f"net0: virtio=BC:24:11:00:00:01,bridge=vmbr0,{options}\n").find("devices/interface")
    assert nic.find("source").get("bridge") == vlan(f"bridge=vmbr0,{options}").bridge != "vmbr0"
    assert nic.find("vlan") is None


def test_tag_0_is_untagged():
    assert bridge_of("net0", {"bridge": "vmbr0", "tag": "0"}) == "vmbr0"


def test_the_names_do_not_change_between_releases():
    """Saved VMs and other nodes refer to them."""
    assert vlan("bridge=vmbr0,tag=20").bridge == "vmbr0v20"
    assert vlan("bridge=vmbr0,trunks=30-39; 10").bridge == "qvbbdf8b94274af"


def test_long_bridge_names_give_distinct_names_that_linux_accepts():
    nics = [
        f"bridge={bridge},tag={tag}{trunks}"
        for bridge in ("vmbr0", "bridge4567", "bridge45678", "bridge456789012", "bridge456789013")
        for tag in (2, 20, 4094)
        for trunks in ("", ",trunks=5", ",trunks=5-6")
    ]
    names = {name for each in map(vlan, nics) for name in (each.bridge, each.uplink, each.parent_port)}
    assert len(names) == 3 * len(nics) and max(map(len, names)) == 15


@pytest.mark.parametrize("options", ["tag=4095", "tag=twenty", "trunks=0", "trunks=10-5000", "trunks=all"])
def test_an_invalid_vlan_is_refused_when_set_and_at_the_start(options):
    nic = f"virtio=BC:24:11:00:00:01,bridge=vmbr0,{options}"
    with pytest.raises(InvalidInput):
        creation.checked(Kind.MACHINE, {"net0": nic})
    with pytest.raises(InvalidInput, match=f"net0: {options.partition('=')[0]} must be"):
        domain(f"net0: {nic}\n")


@pytest.mark.parametrize(
    ("element", "options"),
    [
        ("<vlan><tag id='20'/></vlan>", ",tag=20"),
        ("<vlan trunk='yes'><tag id='20'/></vlan>", ",trunks=20"),
        ("<vlan trunk='yes'><tag id='5'/><tag id='20' nativeMode='untagged'/></vlan>", ",tag=20,trunks=5"),
    ],
)
def test_an_adopted_vm_keeps_its_vlans_in_its_config(element, options):
    found = domain("net0: virtio=BC:24:11:00:00:01,bridge=vmbr0\n")
    found.find("devices/interface").append(ET.fromstring(element))
    xml = ET.tostring(found, encoding="unicode")
    assert adoption.config_of(xml, xml, autostart=False).main["net0"].endswith(f",bridge=vmbr0{options}")
