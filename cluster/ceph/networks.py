"""Ceph's public and cluster networks, and a node's addresses in them."""

from __future__ import annotations

import re
from collections.abc import Iterable
from ipaddress import IPv4Network, IPv6Network, ip_address, ip_interface, ip_network

from cluster.errors import Conflict, wrong_field
from cluster.message import Message, listed


def parse(text: str, field: str = "network") -> list[IPv4Network | IPv6Network]:
    """Host bits are ignored, as in Ceph. Raises InvalidInput."""
    words = re.findall(r"[^\s,;]+", text)
    try:
        if words and all(re.fullmatch(r"[0-9A-Fa-f:.]+/[0-9.]+", word) for word in words):
            return [ip_network(word, strict=False) for word in words]
    except ValueError:
        pass
    raise wrong_field(field, Message("must be a network such as 192.0.2.0/24"))


def normalized(text: str, field: str = "network") -> str:
    return ",".join(map(str, parse(text, field))) if text else ""


def addresses_in(network: str, addresses: Iterable[str]) -> list[str]:
    """`addresses` may have prefix lengths; the result has none. An empty `network` contains every address."""
    subnets = parse(network or "0.0.0.0/0 ::/0")
    found = dict.fromkeys(ip_interface(each).ip for each in addresses)
    return [str(each) for each in found if any(each in subnet for subnet in subnets)]


def check_attached(node: str, network: str, addresses: Iterable[str]) -> list[str]:
    """Returns the node's addresses in the network. Raises Conflict if it has none."""
    if found := addresses_in(network, addresses):
        return found
    raise Conflict(
        Message("{node} has no address in the Ceph network {network}. Add one first.", node=node, network=network)
    )


def monitor_address(node: str, network: str, addresses: Iterable[str], wanted: str) -> str:
    """Raises Conflict or InvalidInput."""
    found = check_attached(node, network, addresses)
    if not wanted and len(found) > 1:
        raise Conflict(
            Message(
                "{node} has several addresses in Ceph's public network: {addresses}. Select one with mon-address.",
                node=node,
                addresses=listed(found, 5),
            )
        )
    try:
        return found[found.index(str(ip_address(wanted))) if wanted else 0]
    except ValueError:
        reason = Message("must be one address of this node in the public network: {found}", found=", ".join(found))
        raise wrong_field("mon-address", reason) from None
