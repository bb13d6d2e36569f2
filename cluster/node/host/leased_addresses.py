"""This host's dynamic addresses, from DHCP or router advertisements. For IPv4, only rtnetlink(7) reports them."""

from __future__ import annotations

import socket
import struct
import sys
from ipaddress import ip_address

from cluster.netconfig.netlink import ATTRIBUTE, MESSAGE, records

_GET_ADDRESSES, _NEW_ADDRESS, _REQUEST, _DUMP = 22, 20, 0x001, 0x300
_ADDRESS = struct.Struct("=BBBBI")  # family, prefix length, flags, scope, index
_IFA_ADDRESS, _IFA_LOCAL, _IFA_FLAGS = 1, 2, 8
_PERMANENT = 0x80
_PART_BYTES = 1 << 16
TIMEOUT_S = 2.0


def loaned_addresses() -> frozenset[str]:
    """Raises OSError."""
    found: set[str] = set()
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, socket.NETLINK_ROUTE) as kernel:
        kernel.settimeout(TIMEOUT_S)
        length = MESSAGE.size + _ADDRESS.size
        kernel.send(MESSAGE.pack(length, _GET_ADDRESSES, _REQUEST | _DUMP, 1, 0) + _ADDRESS.pack(0, 0, 0, 0, 0))
        while _read(kernel.recv(_PART_BYTES), found):
            pass
    return frozenset(found)


def _read(part: bytes, found: set[str]) -> bool:
    """Returns whether more parts follow."""
    for kind, message in records(part, MESSAGE):
        if kind != _NEW_ADDRESS or len(message) < _ADDRESS.size:  # the end, or an error
            return False
        flags = _ADDRESS.unpack_from(message)[2]
        attributes = dict(records(message[_ADDRESS.size :], ATTRIBUTE))
        if _IFA_FLAGS in attributes:
            flags = int.from_bytes(attributes[_IFA_FLAGS], sys.byteorder)
        address = attributes.get(_IFA_LOCAL) or attributes.get(_IFA_ADDRESS)
        if address and not flags & _PERMANENT:
            found.add(str(ip_address(address)))
    return True
