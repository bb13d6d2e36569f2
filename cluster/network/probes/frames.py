"""The Ethernet frames and ICMP messages that are sent as probes."""

from __future__ import annotations

import hashlib
import struct
from dataclasses import dataclass

from cluster.network.probes.model import FULL, SMALL

_BROADCAST = b"\xff" * 6
_VLAN, _EXPERIMENTAL = b"\x81\x00", b"\x88\xb5"
_PROBE = struct.Struct("!16s16s64pH")  # test, bridge, sender, tag
_SMALL_BYTES = _PROBE.size
_ECHO = struct.Struct("!BBHHH")
_ECHO_REQUEST, _ECHO_REPLY, _IP_HEADER = {4: 8, 6: 128}, {4: 0, 6: 129}, {4: 20, 6: 40}


@dataclass(frozen=True, slots=True)
class Probe:
    """`test_id` has 16 characters."""

    test_id: str
    bridge: str
    sender: str
    tag: int

    def frame(self, wire_tag: int, mtu: int = 0) -> bytes:
        """A broadcast with `mtu` bytes of payload, or a small one. The source address is the same in every test."""
        source = b"\x02" + hashlib.sha256(f"{self.sender}/{self.bridge}".encode()).digest()[:5]
        payload = _PROBE.pack(self.test_id.encode(), self.bridge.encode(), self.sender.encode(), self.tag)
        vlan = _VLAN + wire_tag.to_bytes(2) if wire_tag else b""
        return _BROADCAST + source + vlan + _EXPERIMENTAL + payload.ljust(mtu, b"\0")


def read_frame(frame: bytes) -> tuple[Probe, int, int] | None:
    """The probe, the tag with which it arrived, and SMALL or FULL. None for other traffic."""
    wire_tag, at = (int.from_bytes(frame[14:16]) & 0xFFF, 16) if frame[12:14] == _VLAN else (0, 12)
    payload = frame[at + 2 :]
    if frame[at : at + 2] != _EXPERIMENTAL or len(payload) < _PROBE.size:
        return None
    *texts, tag = _PROBE.unpack_from(payload)
    test_id, bridge, sender = (text.rstrip(b"\0").decode(errors="replace") for text in texts)
    return Probe(test_id, bridge, sender, tag), wire_tag, FULL if len(payload) > _SMALL_BYTES else SMALL


def echo_request(version: int, test_id: str, mtu: int = 0) -> bytes:
    """Fills a packet of `mtu` bytes. The kernel computes the checksum for IPv6."""
    payload = test_id.encode().ljust(mtu - _IP_HEADER[version] - _ECHO.size, b"\0")
    message = _ECHO.pack(_ECHO_REQUEST[version], 0, 0, 0, FULL if mtu else SMALL) + payload
    return message if version == 6 else message[:2] + _checksum(message).to_bytes(2) + message[4:]


def read_echo_reply(version: int, test_id: str, packet: bytes) -> int:
    """SMALL or FULL, or 0 for other traffic. A raw IPv4 socket also returns the IP header."""
    message = packet[(packet[0] & 0xF) * 4 :] if version == 4 else packet
    if not message[_ECHO.size :].startswith(test_id.encode()) or message[0] != _ECHO_REPLY[version]:
        return 0
    return FULL if _ECHO.unpack_from(message)[4] == FULL else SMALL


def _checksum(data: bytes) -> int:
    # 0x10000 is 1 modulo 0xFFFF, so this is the one's complement sum of the 16-bit words.
    return -int.from_bytes(data + b"\0" * (len(data) % 2)) % 0xFFFF
