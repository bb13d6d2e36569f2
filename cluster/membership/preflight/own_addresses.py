"""Detects that this host has lost a link address. corosync then fails to start, reporting only a missing interface."""

from __future__ import annotations

from collections.abc import Mapping

from cluster.corosync.conf import Document
from cluster.corosync.names import is_literal
from cluster.formats.networks import in_their_networks
from cluster.message import Message, joined


def lost_addresses(document: Document | None, name: str, own: Mapping[str, str]) -> str:
    """Describes the problem and the fix, or returns "". `own` maps this host's addresses to their networks."""
    listed = document.node(name) if document is not None else None
    if document is None or listed is None:
        return ""
    lost = {link.number: link.address for link in listed.links if is_literal(link.address) and link.address not in own}
    if not lost:
        return ""
    peers = {number: tuple(_others(document, name, number)) for number in lost}
    kept = {link.address for link in listed.links}
    free = {address: network for address, network in own.items() if address not in kept}
    found = in_their_networks(peers, free, "")
    problems = joined((_lost(number, address, found.get(number, "")) for number, address in sorted(lost.items())), "; ")
    options = " ".join(f"--link{number} {name}={found.get(number) or 'ADDRESS'}" for number in sorted(lost))
    return Message(
        "{problems}. Restore the address, or change the link. If no node has quorum, use Repair links or pvecm links "
        "repair. Otherwise run this on a node with quorum: pvecm links set {options}",
        problems=problems,
        options=options,
    )


def _lost(number: int, address: str, other: str) -> str:
    lost = Message("This host no longer has {address}, its address on link {number}", address=address, number=number)
    return Message("{lost}; it has {other}", lost=lost, other=other) if other else lost


def _others(document: Document, name: str, number: int) -> list[str]:
    others = (node for node in document.nodes() if node.name != name)
    return [link.address for node in others for link in node.links if link.number == number]
