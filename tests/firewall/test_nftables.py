"""The rules as nft(8) reads them. test_kernel.py loads them."""

import re

from cluster.firewall.nftables import ruleset
from tests.firewall.world import ON, World


def chains(files, **options):
    world = World(files)
    text = ruleset(world.filters, world.guests, **{"bridges_track": True} | options).replace('"', "")
    return {
        name: set(map(str.strip, body.split("\n")))
        for name, body in re.findall(r"chain (\w+) {\n((?:    .*\n)*)", text)
    }


def test_node_rules():
    rules = "IN REJECT -i eno1 -source 10.0.0.0/30 -dest 10.1.0.1 -p tcp -dport 80:81 -sport 7\n"
    rules += "OUT DROP -i eno2 -p icmpv6 -icmp-type port-unreachable -log warning\n"
    found = chains(
        {"cluster.fw": f"[OPTIONS]\nlog_ratelimit: 1,rate=3/minute,burst=9\n[RULES]\n{rules}"}, on_trial=True
    )
    assert found.keys() == {"refuse", "node_in", "node_out"}
    assert found["node_in"] >= {
        "type filter hook input priority 0; policy accept;",
        "ct state invalid drop",
        "drop",
        "ct state established,related tcp dport != 8006 accept",
        "iifname eno1 meta nfproto ipv4 ip saddr 10.0.0.0-10.0.0.3 ip daddr 10.1.0.1 "
        "meta l4proto 6 th dport 80-81 th sport 7 goto refuse",
    }
    icmp = "oifname eno2 meta nfproto ipv6 meta l4proto 58 icmpv6 type 1 icmpv6 code 4"
    assert found["node_out"] >= {
        "type filter hook output priority 0; policy accept;",
        "ct state established,related accept",
        f"{icmp} drop",
        f"{icmp} limit rate 3/minute burst 9 packets log prefix 0 4 OUT DROP group 8006",
    }


def test_guest_rules():
    rules = "[RULES]\nIN REJECT -i net0 -source fd00::1\nOUT DROP -i net0 -p udp\n"
    found = chains({"200.fw": f"{ON}ipfilter: 1\n{rules}", "201.fw": f"{ON}macfilter: 0\n"})
    for chain, side, way in (("from_guests", "iifname", "out"), ("to_guests", "oifname", "in")):
        assert f"{side} vmap {{ tap200i0 : goto guest_200_{way}, tap201i0 : goto guest_201_{way} }}" in found[chain]
    assert "oifname tap200i0 meta protocol ip6 ip6 saddr fd00::1 drop" in found["guest_200_in"]
    assert found["guest_200_out"] >= {
        "iifname tap200i0 meta l4proto 17 drop",
        "meta protocol 0x8100 drop",
        "meta protocol 0x88a8 drop",
        "iifname tap200i0 ether saddr != 02:00:00:00:c8:00 drop",
        "meta protocol arp accept",
        "iifname tap200i0 meta protocol arp arp saddr ether != 02:00:00:00:c8:00 drop",
    }
    assert {*re.findall(r"(\w+ saddr(?: ip)?) != @set_\d+ drop", " ".join(found["guest_200_out"]))} == {
        "arp saddr ip",
        "ip saddr",
        "ip6 saddr",
    }
    assert "saddr" not in " ".join(found["guest_201_out"])
    assert "state_prerouting" in chains({"200.fw": ON}, bridges_track=False).keys() - found.keys()
