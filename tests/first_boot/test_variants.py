"""Answer files and records for hosts that differ from the sample: IPv6, other layouts, and other disks."""

import tomllib

import pytest
from msgspec.structs import replace

from cluster.control.installation_requests import CreateAnswerFile
from cluster.errors import InvalidInput
from cluster.first_boot import answer_file, identity, record, section
from cluster.first_boot.record import Disks, HostRecord
from cluster.network.host.model import Addressing, Interface, Link
from cluster.secret import Secret
from tests.first_boot.samples import JOIN, MEMBER, nic, static


def generated(host, *, reinstall=False, **params):
    request = CreateAnswerFile("delta", Secret(), reinstall=reinstall, **{"disks": "" if reinstall else "sda"} | params)
    draft = answer_file.draft(request, host, host if reinstall else None, {})
    return tomllib.loads(draft.render("hash", Secret(JOIN), replaces=reinstall, expires_s=86_461)), draft.warnings


def host_with(*interfaces, address="192.0.2.11", **settings):
    return replace(MEMBER, address=address, links={0: address}, interfaces=interfaces, **settings)


def test_an_ipv6_node_gets_the_ipv6_prefix_and_gateway():
    host = host_with(*MEMBER.interfaces, address="2001:db8::11")
    for params, cidr in ({"cidr": "2001:db8::14"}, "2001:db8::14/64"), ({"reinstall": True}, "2001:db8::11/64"):
        answers, _ = generated(host, **params)
        assert (answers["network"]["cidr"], answers["network"]["gateway"]) == (cidr, "fe80::1")
        (bridge,) = (each for each in answers["cluster"]["interface"] if each["name"] == "lan")
        assert bridge["ipv6"] == {"method": "static", "addresses": [cidr], "gateway": "fe80::1"}


def test_given_settings_replace_the_members():
    host = host_with(*MEMBER.interfaces)
    answers, warnings = generated(host, cidr="198.51.100.0/31", domain="lab.test.", dns="198.51.100.1", nic="ens9")
    network = {"source": "from-answer", "cidr": "198.51.100.0/31", "dns": ["198.51.100.1"]}
    assert answers["network"] == network | {"filter": {"ID_NET_NAME": "ens9"}}
    assert answers["global"]["fqdn"] == "delta.lab.test" and any("no default gateway" in each for each in warnings)
    assert generated(host, cidr="192.0.2.14")[0]["network"]["search"] == "example.com example.org"
    for params in (
        {"cidr": "192.0.2.255"},
        {"gateway": "192.0.2.14"},
        {"dns": "192.0.2.1 192.0.2.2 192.0.2.3 192.0.2.4"},
    ):
        with pytest.raises(InvalidInput) as refusal:
            generated(host, **{"cidr": "192.0.2.14"} | params)
        assert refusal.value.fields.keys() == params.keys()


def test_a_reinstallation_may_erase_only_the_recorded_installation_until_the_file_expires():
    host = replace(MEMBER, disks=Disks(system=("A",), system_uuid="u", mirrored=True, other_mounts=("/vault",)))
    answers, warnings = generated(host, reinstall=True, filesystem="xfs")
    assert answers["disk-setup"] == {
        "filesystem": "xfs",
        "overwrite-uuid": "u",
        "overwrite-until": "1970-01-02T00:01:01Z",
        "filter-match": "any",
        "filter": {"ID_SERIAL": ["A"], "ID_SERIAL_SHORT": ["A"], "ID_SCSI_SERIAL": ["A"]},
    }
    assert all(word in text for word, text in zip(("erases", "mirrored", "/vault"), warnings, strict=True))
    assert [identity.from_tags(each) for each in ("  a,quire-uuid=u\n", "a")] == ["u", ""]


def test_only_custom_nic_names_are_pinned_and_an_stp_bridge_keeps_one_port():
    bridge = Interface(name="vmbr0", type="bridge", ports=("wan", "eno2"), ipv4=static("192.0.2.11/24"))
    host = host_with(nic("wan", 1), nic("eno2", 2), bridge, stp_bridges=("vmbr0",))
    for given, last in ("", 1), ("02-00-00-00-00-09", 9):
        answers, warnings = generated(host, reinstall=True, nic=given)
        pinning = {"enabled": True, "mapping": {f"02:00:00:00:00:0{last}": "wan"}}
        assert answers["network"]["interface-name-pinning"] == pinning
        assert answers["cluster"]["interface"][-1]["ports"] == ["wan"] and any("STP" in each for each in warnings)
    assert "interface-name-pinning" not in generated(MEMBER, reinstall=True)[0]["network"]


def test_a_lease_gets_the_gateway_of_its_family_and_only_an_own_mac_address_is_recorded():
    leased = nic("eno1", 1, ipv6=Addressing(method="dhcp", leased=("2001:db8::5/64", "2001:db8::6/64")))
    bridges = [Interface(name=f"vmbr{last}", type="bridge", mac=f"02:00:00:00:00:0{last}") for last in (1, 9)]
    links = {"eno1": Link(gateway="192.0.2.1", gateway6="fe80::1")}
    found = record.configured(HostRecord(interfaces=(leased, *bridges)).layout, links, ["2001:db8::5"])
    fixed = nic("eno1", 1, ipv6=static("2001:db8::5/64", gateway="fe80::1"))
    assert found == (fixed, replace(bridges[0], mac=""), bridges[1])


def test_interface_values_are_checked_on_both_sides_of_their_limits():
    vlan, bond = {"type": "vlan", "vlan-parent": "eno1"}, {"type": "bond", "bond-mode": "802.3ad"}
    for table, key, valid, invalid in [
        (vlan, "vlan-id", 1, 0), (vlan, "vlan-id", 4094, 4095), ({}, "name", "a" * 15, "a" * 16),
        (bond, "bond-hash-policy", "layer3+4", "layer4"), (bond, "bond-mode", "balance-rr", "rr"),
        ({}, "mac", "02:00:00:00:00:AB", "02:00:00:00:00"), ({}, "mtu", 9000, 70000),
        ({}, "ipv6", {"gateway": "fe80::1"}, {"gateway": "192.0.2.1"}),
    ]:  # fmt: skip
        table = {"name": "x", "type": "eth"} | table
        section.parse({"interface": [table | {key: valid}]})
        with pytest.raises(InvalidInput, match=key):
            section.parse({"interface": [table | {key: invalid}]})
