"""A line to a server that a user named. Its name is looked up once; the line goes to the first address that answers.

Addresses of this host and of the link, and those where clouds keep their secrets, are for targets that are said to be
`local`; multicast and none are for nobody. An IPv4 address that NAT64 has put into an IPv6 one is judged as itself.
Every wait has a bound, however many addresses a name has.
"""

from __future__ import annotations

import ipaddress
import socket
import ssl
import time
from collections.abc import Callable
from typing import Any

TIMEOUT_S = 10.0
ADDRESSES_MAX = 4  # tried of a name
# RFC 6052 and RFC 8215: the last 32 bits are the IPv4 address.
_NAT64 = (ipaddress.IPv6Network("64:ff9b::/96"), ipaddress.IPv6Network("64:ff9b:1::/48"))
# Where clouds answer with an instance's own credentials, outside of the link's addresses.
_CLOUDS = frozenset(
    ipaddress.ip_address(one)
    for one in ("100.100.100.200", "168.63.129.16", "192.0.0.192", "fd00:ec2::254", "fd20:ce::254")
)

Resolve = Callable[..., list[Any]]


class Barred(OSError):
    """The name leads to `address`, which is not for this."""

    def __init__(self, address: str, reason: str) -> None:
        super().__init__(reason)
        self.address = address


def may_be_reached(text: str, local: bool) -> bool:
    address = _meant(ipaddress.ip_address(text.partition("%")[0]))
    if address.is_loopback or address.is_link_local or address in _CLOUDS:
        return local
    return not (address.is_multicast or address.is_unspecified or address.is_reserved)


def open_line(host: str, port: int, local: bool, secure: ssl.SSLContext | None, resolve: Resolve) -> socket.socket:
    """With `secure` it is encrypted, and the certificate must be that of `host`. Raises OSError."""
    if not 0 <= port <= 65535:
        raise OSError("the port must be from 0 to 65535")
    found = [(family, place) for family, *_, place in resolve(host, port, type=socket.SOCK_STREAM)]
    allowed = [each for each in found if may_be_reached(str(each[1][0]), local)][:ADDRESSES_MAX]
    if not allowed:
        raise _refusal([str(place[0]) for _, place in found], host)
    line = _first_that_answers(allowed)
    try:
        return secure.wrap_socket(line, server_hostname=host) if secure is not None else line
    except OSError:
        line.close()
        raise


def open_to_proxy(host: str, port: int, resolve: Resolve) -> socket.socket:
    """A proxy may run on this host, but a cloud's metadata service must not pass for one. Raises OSError."""
    found = resolve(host, port, type=socket.SOCK_STREAM)
    is_loopback = all(ipaddress.ip_address(place[0]).is_loopback for *_, place in found)
    return open_line(host, port, is_loopback, None, lambda *_, **__: found)


def check_proxied(host: str, local: bool, resolve: Resolve) -> None:
    """The proxy may choose any address of the name, and may be the only one that can resolve it. Raises Barred."""
    try:
        addresses = [str(place[0]) for *_, place in resolve(host, None, type=socket.SOCK_STREAM)]
    except socket.gaierror:
        return
    if barred := [each for each in addresses if not may_be_reached(each, local)]:
        raise _refusal(barred, host)


def _refusal(addresses: list[str], host: str) -> OSError:
    here = next((one for one in addresses if may_be_reached(one, local=True)), None)
    if here is None:
        named = addresses[0] if addresses else host
        return Barred(named, f"nothing can be sent to {named}")
    return Barred(here, f"{here} is an address of this host or link, and local addresses are not allowed")


def _first_that_answers(places: list[tuple[int, Any]]) -> socket.socket:
    """Raises OSError, of the last one."""
    ends_s = time.monotonic() + TIMEOUT_S
    *others, last = places
    for left, (family, place) in zip(range(len(places), 1, -1), others, strict=True):
        try:
            return _connected(family, place, (ends_s - time.monotonic()) / left)
        except OSError:
            continue
    return _connected(*last, ends_s - time.monotonic())


def _connected(family: int, place: Any, timeout_s: float) -> socket.socket:
    line = socket.socket(family, socket.SOCK_STREAM)
    try:
        line.settimeout(max(0.1, timeout_s))
        line.connect(place)
        line.settimeout(TIMEOUT_S)
    except OSError:
        line.close()
        raise
    return line


def _meant(address: ipaddress.IPv4Address | ipaddress.IPv6Address) -> ipaddress.IPv4Address | ipaddress.IPv6Address:
    if isinstance(address, ipaddress.IPv6Address):
        if any(address in network for network in _NAT64):
            return ipaddress.IPv4Address(int(address) & 0xFFFFFFFF)
        return address.ipv4_mapped or address
    return address
