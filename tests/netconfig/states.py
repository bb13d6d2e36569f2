"""Kernel states in the JSON format of ip(8)."""

from cluster.netconfig.kernel import State


def link(name, *addresses, kind="", data=None, **more):
    """An address that ends in `*` is leased."""
    held = []
    for each in addresses:
        local, length = each.rstrip("*").split("/")
        family, scope = "inet6" if ":" in each else "inet", "link" if each.startswith("fe80") else "global"
        held.append(
            {"local": local, "prefixlen": int(length), "family": family, "scope": scope, "dynamic": "*" in each}
        )
    found = {"ifname": name, "ifindex": 1, "mtu": 1500, "flags": ["UP"], "link_type": "ether", "addr_info": held}
    return found | {"linkinfo": {"info_kind": kind, "info_data": data or {}}} | more


def route(dst, dev, gateway="", **more):
    return {"dst": dst, "dev": dev, "protocol": "boot"} | ({"gateway": gateway} if gateway else {}) | more


def state(*links, four=(), six=(), vlans=()):
    return State({each["ifname"]: each for each in links}, {"inet": [*four], "inet6": [*six]}, vlans)


UPLINK = state(
    link("eno1", address="52:54:00:00:00:01"),
    link("eno2", "192.0.2.7/24", "fd00::7/64", "fe80::7/64", address="52:54:00:00:00:02"),
    four=[route("default", "eno2", "192.0.2.1"), route("192.0.2.0/24", "eno2", protocol="kernel"),
          route("10.0.0.0/8", "eno2", "192.0.2.2", table="7", metric=5, prefsrc="192.0.2.7")],
    six=[route("default", "eno2", "fd00::1", metric=1024)],
)  # fmt: skip
TAGGED = [{"vlan": 1, "flags": ["PVID", "Egress Untagged"]}, {"vlan": 10, "vlanEnd": 20}]
STACK = state(
    link("lo"),
    link("eno1", master="bond0"),
    link("eno2", master="bond0"),
    link("docker0", kind="bridge"),
    link("bond0", kind="bond", data={"mode": "802.3ad", "xmit_hash_policy": "layer3+4"}, master="vmbr0"),
    link("vmbr0", "192.0.2.7/24*", "fd00::7/64*", kind="bridge", data={"vlan_filtering": 1}),
    link("lan", kind="vlan", data={"id": 15}, link="vmbr0", mtu=1400, flags=[]),
    link("tap100i0", kind="tun", master="vmbr0"),
    link("nat", kind="bridge", group="8006"),
    vlans=[{"ifname": name, "vlans": TAGGED} for name in ("bond0", "tap100i0")],
)
