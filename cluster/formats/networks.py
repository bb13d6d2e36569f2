"""Addresses and the networks they are in: which of a node's own a link takes, by the addresses of the others. Pure."""

from __future__ import annotations

import ipaddress
from collections.abc import Mapping


def in_their_networks(peers: Mapping[int, tuple[str, ...]], own: Mapping[str, str], usual: str) -> dict[int, str]:
    """`own` is address → network, as `10.0.0.1/24`. Where the first link's peer is in none of them, a router may lead
    there from the node's `usual` address."""
    found: dict[int, str] = {}
    for number, addresses in sorted(peers.items()):
        free = {address: network for address, network in own.items() if address not in found.values()}
        near = [one for one, network in free.items() if any(is_in_network(peer, network) for peer in addresses)]
        if near or not found:
            found[number] = near[0] if near else usual
    return found


def is_in_network(address: str, network: str) -> bool | None:
    """`network` as 10.0.0.1/24; None where either is not known, or is a host's name."""
    try:
        return ipaddress.ip_address(address) in ipaddress.ip_interface(network).network
    except ValueError:
        return None
