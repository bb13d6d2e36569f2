"""The network test's ICMP messages, by RFC 792 and RFC 4443."""

import struct

from cluster.network.probes.frames import echo_request, read_echo_reply
from cluster.network.probes.model import FULL, SMALL


def test_a_ping_fills_the_mtu_and_only_its_reply_counts():
    assert sum(struct.unpack("!740H", echo_request(4, "test", 1500))) % 0xFFFF == 0
    for version, size, request, reply in ((4, 1480, 8, b"\x46" + bytes(24)), (6, 1460, 128, b"\x81")):
        full, small = echo_request(version, "test", 1500), echo_request(version, "test")
        assert (len(full), full[0]) == (size, request)
        packets = (reply + full[1:], reply + small[1:], reply[:-1] + full, reply + echo_request(version, "other")[1:])
        assert [read_echo_reply(version, "test", each) for each in packets] == [FULL, SMALL, 0, 0]
