"""Guests that send tagged frames, and the check of their tags."""

from lab.debian_hosts.host import frames
from tests.hosts.node import wait_for

MAC0, MAC1 = "BC:24:11:00:00:01", "BC:24:11:00:00:02"
BEACON, SELF_TAGGED_BEACON, ARP = 0x88B5, 0x88B6, 0x0806  # the first two are sent by lab/beacon.s


def vlans(capture, mac, kind=BEACON):
    """For each frame from this address, of this type or with None of any, its VLAN IDs."""
    found = []
    for frame in frames(capture):
        if frame[6:12].hex(":") == mac.lower():
            ids, rest = [], frame[12:]
            while rest[:2] == b"\x81\x00":
                ids, rest = [*ids, int.from_bytes(rest[2:4]) & 0xFFF], rest[4:]
            if kind in (None, int.from_bytes(rest[:2])):
                found.append(tuple(ids))
    return found


def expect(capture, mac, *ids, kind=BEACON):
    """The next frames have these VLAN IDs."""
    seen = len(vlans(capture, mac, kind))
    wait_for(f"{mac} sends frames", lambda: len(vlans(capture, mac, kind)) > seen + 2, 300)
    assert vlans(capture, mac, kind)[-1] == ids


def create_bridge_by_hand(node, filtering):
    """As a network manager does: an existing vmbr0 is deleted first."""
    node.shell(f"""
        ip link delete vmbr0 || true
        ip -batch - <<END
            link add vmbr0 address $(cat /sys/class/net/eth0/address) up type bridge vlan_filtering {filtering}
            address flush dev eth0
            link set eth0 master vmbr0
            address add {node.address}/24 dev vmbr0
            route add default via 192.0.2.1
END
        bridge vlan add dev eth0 vid 2-99
    """)
