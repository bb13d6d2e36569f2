"""The door for every name in corosync.conf and of a peer: node and cluster names, link addresses, fingerprints.

Every function takes a value from outside and the name of the field it came from, and returns the value in its one
stored form or raises `InvalidInput` with one sentence for that field. Nothing here resolves names or looks at this
host: whether a host name leads somewhere is for the one who connects. Next: `cluster/corosync/conf/`.
"""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Iterable, Mapping
from typing import NoReturn

from cluster.errors import InvalidInput
from cluster.formats.addresses import unbracketed
from cluster.message import Message
from cluster.model import LINKS_MAX, Link

CLUSTER_NAME_MAX = 15  # characters
NODE_NAME_MAX = 63  # characters, one DNS label
NODE_ID_MAX = 65535  # knet refuses larger ones
VOTES_MAX = 65535
LINK_PRIORITY_MAX = 255
TOKEN_COEFFICIENT_MAX_MS = 60_000
LINK_STRING_MAX = 320  # characters; a host name is at most 253

_NAME = re.compile(r"[a-zA-Z0-9](?:[a-zA-Z0-9-]*[a-zA-Z0-9])?")
_HOST_LABEL = re.compile(r"[a-zA-Z0-9](?:[a-zA-Z0-9-]{0,61}[a-zA-Z0-9])?")
_FINGERPRINT = re.compile(r"[0-9a-fA-F]{2}(?::[0-9a-fA-F]{2}){31}")
_DIGITS = re.compile(r"[0-9]{1,9}")
_NUMBER_LAST = re.compile(r"[0-9]+|0[xX][0-9a-fA-F]*")


def node_name(value: object, field: str = "node") -> str:
    return _name(value, field, NODE_NAME_MAX, Message("A node name"))


def cluster_name(value: object, field: str = "clustername") -> str:
    return _name(value, field, CLUSTER_NAME_MAX, Message("A cluster name"))


def node_id(value: object, field: str = "nodeid") -> int:
    return _whole_number(value, field, 1, NODE_ID_MAX, Message("The node id"))


def votes(value: object, field: str = "votes", *, minimum: int = 0) -> int:
    return _whole_number(value, field, minimum, VOTES_MAX, Message("The number of votes"))


def token_coefficient(value: object, field: str = "token-coefficient") -> int:
    return _whole_number(value, field, 0, TOKEN_COEFFICIENT_MAX_MS, Message("The token coefficient"))


def link_priority(value: object, field: str) -> int:
    return _whole_number(value, field, 0, LINK_PRIORITY_MAX, Message("The link priority"))


def fingerprint(value: object, field: str = "fingerprint") -> str:
    """A SHA-256 certificate fingerprint: 32 hexadecimal pairs joined by colons, returned in upper case."""
    text = _text(value, field, "The fingerprint")
    if not _FINGERPRINT.fullmatch(text):
        _refuse(
            field, Message("The fingerprint must be 32 hexadecimal pairs joined by colons, as in the join information.")
        )
    return text.upper()


def link_address(value: object, field: str = "link0", *, allow_loopback: bool = False) -> str:
    """An IP address (returned in its canonical form, without the brackets of a URL) or a host name (returned as given).

    Refused: zone ids, unspecified, multicast, broadcast and IPv6 link-local addresses, and loopback unless allowed
    (the loopback engine's clusters live at 127.0.0.x). A host name that resolves to loopback is found by preflight.
    """
    text = unbracketed(_text(value, field, "The address"))
    if not text:
        _refuse(field, Message("An address is required."))
    if "%" in text:
        _refuse(field, Message("A zone ID (%) differs from node to node. Enter an address without one."))
    try:
        address = ipaddress.ip_address(text)
    except ValueError:
        return _host_name(text, field, allow_loopback)
    _check_address(address, field, allow_loopback)
    return str(address)


def link_string(number: int, value: object, field: str | None = None, *, allow_loopback: bool = False) -> Link:
    """`[address=]<address>[,priority=<0..255>]` as PVE writes a link, in either order, each part once."""
    field = field or f"link{number}"
    text = _text(value, field, "A link")
    if len(text) > LINK_STRING_MAX:
        _refuse(field, "This link is too long.")
    parts: dict[str, str] = {}
    for part in text.split(","):
        key, equals, rest = part.partition("=")
        key, rest = (key, rest) if equals else ("address", part)
        if key not in ("address", "priority"):
            _refuse(field, "A link is written as address=ADDRESS,priority=NUMBER.")
        if key in parts:
            _refuse(field, f"The link sets {key} twice.")
        parts[key] = rest
    address = link_address(parts.get("address", ""), field, allow_loopback=allow_loopback)
    if "priority" not in parts:
        return Link(number, address)
    return Link(number, address, link_priority(parts["priority"], field))


def links(values: Mapping[int, str], *, allow_loopback: bool = False) -> tuple[Link, ...]:
    """The links of one node, by number; refuses a number beyond 7 and one address on two links."""
    found: dict[str, Link] = {}
    for number in sorted(values):
        field = f"link{number}"
        if not 0 <= number < LINKS_MAX:
            _refuse(field, f"Links are numbered 0 to {LINKS_MAX - 1}.")
        link = link_string(number, values[number], field, allow_loopback=allow_loopback)
        if link.address in found:
            _refuse(
                field,
                Message(
                    "{address} is already the address of link {number}.",
                    address=link.address,
                    number=found[link.address].number,
                ),
            )
        found[link.address] = link
    return tuple(found.values())


def check_distinct(name: str, others: Iterable[str], field: str = "node") -> None:
    """Refuses a node's name that is another's but for capital letters, which mean nothing to DNS."""
    similar = next((one for one in others if one != name and one.lower() == name.lower()), None)
    if similar is not None:
        _refuse(
            field,
            Message(
                "The cluster already has a node {similar}. Names that differ only in capital letters are "
                "the same in DNS.",
                similar=similar,
            ),
        )


def is_literal(address: str) -> bool:
    """An IP address, rather than a host's name."""
    try:
        ipaddress.ip_address(address)
    except ValueError:
        return False
    return True


def same_address(one: str, other: str) -> bool:
    """Whether two stored addresses are the same one, however they are spelled."""
    return _canonical(one) == _canonical(other)


def _canonical(address: str) -> str:
    try:
        return str(ipaddress.ip_address(address))
    except ValueError:
        return address.lower()


def _name(value: object, field: str, length_max: int, what: str) -> str:
    text = _text(value, field, what)
    if not text:
        _refuse(field, Message("{what} is required.", what=what))
    if len(text) > length_max:
        _refuse(field, Message("{what} has at most {length_max} characters.", what=what, length_max=length_max))
    if not _NAME.fullmatch(text):
        _refuse(field, Message("{what} consists of letters a-z, digits and inner hyphens.", what=what))
    return text


def _host_name(text: str, field: str, allow_loopback: bool) -> str:
    labels = text.split(".")
    plausible = len(text) <= 253 and all(_HOST_LABEL.fullmatch(label) for label in labels)
    if not plausible or _NUMBER_LAST.fullmatch(labels[-1]):  # resolvers read 10.1 and 0x7f000001 as IPv4 addresses
        _refuse(field, Message("This is neither an IP address nor a host name."))
    if labels[-1].lower() in ("localhost", "localdomain") and not allow_loopback:
        _refuse(field, Message("Other nodes cannot reach a loopback address. Choose an address on a shared network."))
    return text


def _check_address(address: ipaddress.IPv4Address | ipaddress.IPv6Address, field: str, allow_loopback: bool) -> None:
    if isinstance(address, ipaddress.IPv6Address) and address.ipv4_mapped is not None:
        _refuse(field, Message("Enter a plain IPv4 address, not an IPv4-mapped IPv6 address."))
    if address.is_loopback and not allow_loopback:
        _refuse(field, Message("Other nodes cannot reach a loopback address. Choose an address on a shared network."))
    if address.is_unspecified or address in ipaddress.ip_network("0.0.0.0/8"):
        _refuse(
            field, Message("{address} is an unspecified address. Choose one of this node's addresses.", address=address)
        )
    if address.is_multicast or address == ipaddress.ip_address("255.255.255.255"):
        _refuse(
            field,
            Message(
                "{address} is a multicast or broadcast address. Choose one of this node's addresses.", address=address
            ),
        )
    if isinstance(address, ipaddress.IPv6Address) and address.is_link_local:
        _refuse(field, Message("An IPv6 link-local address cannot be used. Choose another address."))


def _whole_number(value: object, field: str, least: int, most: int, what: str) -> int:
    if isinstance(value, str) and _DIGITS.fullmatch(value):
        value = int(value)
    if not isinstance(value, int) or isinstance(value, bool) or not least <= value <= most:
        _refuse(
            field, Message("{what} must be a whole number from {least} to {most}.", what=what, least=least, most=most)
        )
    return value


def _text(value: object, field: str, what: str) -> str:
    if not isinstance(value, str):
        _refuse(field, f"{what} must be text.")
    return value


def _refuse(field: str, sentence: str) -> NoReturn:
    raise InvalidInput(sentence, fields={field: sentence})
