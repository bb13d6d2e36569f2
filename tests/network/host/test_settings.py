"""The limits of an interface's settings, the warnings about them, and their place in the API and the diff."""

import contextlib

from cluster.errors import InvalidInput
from cluster.network.host import diff, rows
from cluster.network.host.model import Link
from cluster.network.host.usage import GuestNic, Usage, problems, warnings
from tests.network.host.hosts import BRIDGE, DHCP, SLAAC, applied, edited, host


def test_both_sides_of_each_limit():
    for call, allowed, refused in (
        ("update eno1 mtu={}", "1280 65520", "1279 65521"),
        ("create eno1.{} type=vlan", "1 4094", "0 4095"),
        ("create br type=bridge bridge_vlan_aware=1 bridge_vids={}", "1-4094", "0 4095"),
        ("create {} type=bond slaves=eno1", "a23456789012345", "a234567890123456 tap0 all"),
        ("update eno1 cidr={}", "10.0.0.254/24 10.0.0.3/31", "10.0.0.3/30 127.0.0.2/8 10.0.0.1/0"),
        ("update eno1 cidr6=fd00::5/{}", "ffff:ffff::", "ffff:0:ffff::"),
        ("update eno1 cidr6=fd00::5/64 gateway6={}", "fd00::1", "fd01::1 fd00::5 10.0.0.1"),
        ("create b type=bond slaves=eno1 bond_xmit_hash_policy=layer3+4 bond_mode={}", "lacp balance-xor", "broadcast"),
    ):
        accepted = []
        for value in f"{allowed} {refused}".split():
            with contextlib.suppress(InvalidInput):
                accepted += [] if problems(edited(host(), call.format(value)), Usage()) else [value]
        assert accepted == allowed.split(), call


def test_risky_changes_cause_one_warning_each():
    for layout, call, words in (
        (host(), "update eno2 delete=gateway", "no default gateway"),
        (host(), "update eno2 forwarding=1", "forward packets"),
        (host(DHCP), "update eno2 cidr=192.0.2.7/24 gateway=192.0.2.1", "DNS"),
        (host(), "create br type=bridge", "stay down"),
        (applied(host(), BRIDGE), "update vmbr0 delete=bridge_ports", "no uplink"),
    ):
        assert [words in each for each in warnings(edited(layout, call), Usage(nics=[GuestNic(100, "vmbr0")]))] == [
            True
        ]


def test_look_alike_settings_keep_their_own_names():
    bond = "create b type=bond slaves=eno1 bond_mode=lacp bond_xmit_hash_policy=layer2+3 proxy-arp=1"
    change = edited(host(DHCP, ipv6=SLAAC), f"{bond} cidr6=fd00::5/64 gateway6=fd00::1 extra-cidrs=fd01::5/64")
    links = {"eno2": Link(gateway="192.0.2.1", gateway6="fe80::1", speed_mbit=100, mtu=1500, carrier=True)}
    found = {row["iface"]: row for row in rows.detailed(change, Usage(links, {1: "192.0.2.7"}))}
    assert (
        found["eno2"].items()
        >= {
            "gateway": "192.0.2.1",
            "gateway6": "fe80::1",
            "method": "dhcp",
            "method6": "auto",
            "speed": 100,
            "link-mtu": 1500,
            "carrier": 1,
            "active": 0,
            "corosync-links": [1],
        }.items()
    )
    keys = (
        "state",
        "families",
        "gateway",
        "gateway6",
        "extra-cidrs",
        "proxy-arp",
        "forwarding",
        "bond_xmit_hash_policy",
    )
    assert [*map(found["b"].get, keys)] == ["new", ["inet6"], None, "fd00::1", "fd01::5/64", 1, None, "layer2+3"]
    assert {line.lstrip("+\t") for line in diff.changes_text(change).splitlines()} >= {
        "bond-slaves eno1",
        "bond-mode 802.3ad",
        "bond-xmit-hash-policy layer2+3",
        "proxy-arp on",
        "gateway fd00::1",
    }
