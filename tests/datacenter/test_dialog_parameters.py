"""How the dialogs for networks, firewall rules, HA rules and schedules convert their input into API parameters."""

import pytest

from cluster.errors import InvalidInput
from datacenter.availability.rules import RULES as HA_RULES
from datacenter.backups.fields import retention_values, with_retention
from datacenter.firewall.rules import RULES
from datacenter.networks import interface_forms
from datacenter.networks.hosts import Host
from datacenter.networks.port_forwards import FORWARDS
from datacenter.networks.subnets import SUBNETS
from datacenter.networks.zones import ZONES
from datacenter.replication.tables import OF_CLUSTER as REPLICATION
from datacenter.snapshots.schedules import SCHEDULES
from datacenter.storage.types import location


def converted(table, name, typed):
    (action,) = (each for each in (*table.actions, *table.row_actions) if each.name == name)
    return action.call.convert(dict(typed))


def host(name, *interfaces):
    return Host(name, status={"interfaces": interfaces})


def test_input_becomes_api_parameters():
    ranges = ["start-address=a,end-address=b", "start-address=c,end-address=d"]
    for table, name, typed, expected in (
        (RULES, "move", {"pos": "2", "to": "3"}, {"pos": "2", "moveto": 4}),  # the API inserts before `moveto`
        (RULES, "move", {"pos": "10", "to": "9"}, {"pos": "10", "moveto": 9}),
        (RULES, "move", {"pos": "2", "to": "2"}, {"pos": "2", "moveto": 2}),
        (HA_RULES, "nodes", {"nodes": "a,b", "priority-a": "", "priority-b": "2"}, {"nodes": "a,b:2"}),
        (SUBNETS, "edit", {"ranges": "a-b, c – d", "snat": "0"}, {"dhcp-range": ranges, "delete": "snat"}),
        (SUBNETS, "edit", {"ranges": "", "snat": "1"}, {"snat": "1", "delete": "dhcp-range"}),
        (ZONES, "add", {"dhcp": "1", "mtu": ""}, {"dhcp": "dnsmasq"}),
        (ZONES, "edit", {"dhcp": "0"}, {"delete": "dhcp"}),
        (FORWARDS, "edit", {"vmid": "100"}, {"vmid": "100", "delete": "target-address"}),
        (REPLICATION, "edit", {"rate": "", "comment": ""}, {"comment": "", "delete": "rate"}),
        (REPLICATION, "edit", {"rate": "5"}, {"rate": "5"}),
        (SCHEDULES, "add", {"which": "all", "keep-last": "7", "comment": ""}, {"all": "1", "keep-last": "7"}),
    ):
        assert converted(table, name, typed) == expected, typed


def test_incomplete_input_is_refused_at_its_field():
    for table, name, typed, field in (
        (HA_RULES, "nodes", {"nodes": ""}, "nodes"),
        (HA_RULES, "nodes", {"nodes": "a", "priority-b": "2"}, "priority-b"),
        (SUBNETS, "add", {"ranges": "10.0.0.5"}, "ranges"),
        (SCHEDULES, "add", {"which": "tag", "tag": ""}, "tag"),
    ):
        with pytest.raises(InvalidInput) as raised:
            converted(table, name, typed)
        assert list(raised.value.fields) == [field]


def test_keep_all_overrides_the_retention_counts():
    typed = {"keep-last": "3", "keep-hourly": "", "keep-yearly": " 1 ", "keep-all": "0", "mode": "stop"}
    assert with_retention(typed) == {"mode": "stop", "prune-backups": "keep-last=3,keep-yearly=1"}
    assert with_retention(typed | {"keep-all": "1"}) == {"mode": "stop", "prune-backups": "keep-all=1"}
    assert retention_values("keep-all=0,keep-daily=7, keep-weekly=4") == {"keep-daily": "7", "keep-weekly": "4"}


def test_a_storages_location_has_the_notation_of_its_type():
    assert location({"type": "nfs", "server": "nas", "export": "/srv"}) == "nas:/srv"
    assert location({"type": "cifs", "server": "nas", "share": "vm", "subdir": "/a"}) == "//nas/vm/a"
    assert location({"type": "lvmthin", "vgname": "pve", "thinpool": "data"}) == "pve/data"
    assert location({"type": "dir", "restic-repository": "sftp:nas:/r", "path": "/staging"}) == "sftp:nas:/r"


def test_a_new_vlan_gets_each_nodes_own_addresses_and_a_name_of_at_most_15_characters():
    hosts = [host("alpha"), host("beta")]
    typed = {"vlan-id": "20", "cidr-alpha": "a4", "cidr-beta": "b4", "cidr6-beta": "b6", "forwarding": "0", "mtu": ""}
    for parent, name in (("enp129s0f0n0", "enp129s0f0n0.20"), ("enp129s0f0np0", "vlan20")):
        settings = {"type": "vlan", "vlan-raw-device": parent, "vlan-id": "20", "cidr": "b4", "cidr6": "b6"}
        change = interface_forms.new_vlan(hosts, {}).change(typed | {"vlan-raw-device": parent}, hosts[1])
        assert change == {"action": "create", "iface": name, "settings": settings}


def test_only_free_ports_are_offered_and_the_one_with_the_gateway_comes_first():
    nics = [{"iface": f"eth{n}", "type": "eth"} for n in range(4)]
    nics[3]["gateway"] = "10.0.0.1"
    bond = {"iface": "bond0", "type": "bond", "slaves": "eth0"}
    hosts = [host("alpha", *nics, bond, {"iface": "vmbr0", "type": "bridge", "bridge_ports": "eth1"})]
    for build, name, ports in (
        (interface_forms.new_bridge, "vmbr1", ["eth3", "bond0", "eth2", ""]),
        (interface_forms.new_bond, "bond1", ["eth3", "eth1", "eth2"]),
    ):
        first, second, *_others = build(hosts, {}).fields
        assert (first.value, list(dict(second.choices))) == (name, ports)
