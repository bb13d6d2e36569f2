"""Logged packets, with the headers of RFC 791 and RFC 8200."""

import struct
from ipaddress import ip_address

from cluster.node.firewall.packet_log import _packet

PORTS = struct.pack(">HH", 40_000, 22)


def test_addresses_and_ports_are_read_from_both_families():
    four, six = ("192.0.2.1", "192.0.2.2"), ("2001:db8::1", "2001:db8::2")
    packed4, packed6 = (b"".join(ip_address(each).packed for each in pair) for pair in (four, six))
    for data, (source, dest), more in (
        (struct.pack("B8xB2x", 0x46, 6) + packed4 + bytes(4), four, {"proto": "tcp", "sport": 40_000, "dport": 22}),
        (struct.pack("B8xB2x", 0x45, 1) + packed4 + bytes(20), four, {"proto": "icmp"}),
        (struct.pack("B5xBx", 0x60, 17) + packed6, six, {"proto": "udp", "sport": 40_000, "dport": 22}),
    ):
        found = _packet(b"100 6 in DROP\0", data + PORTS)
        del found["time"]
        assert found == {"vmid": 100, "level": 6, "way": "in", "verdict": "DROP", "source": source, "dest": dest} | more
