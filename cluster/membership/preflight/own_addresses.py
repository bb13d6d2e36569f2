"""Whether this machine still has the addresses by which its cluster knows it; one that came back at another is told so.

Corosync does not start without its address, and says only that it found no interface. What others can do about it is
`move_node.py`.
"""

from __future__ import annotations

from collections.abc import Mapping

from cluster.corosync.conf import Document
from cluster.corosync.names import is_literal
from cluster.formats.networks import in_their_networks
from cluster.message import Message


def lost_addresses(document: Document | None, name: str, own: Mapping[str, str]) -> str:
    """A sentence and what to do, empty where all is there. `own` is address → network (`Host.local_addresses`)."""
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
    said = "; ".join(
        Message("This host no longer has {address}, its address on link {number}", address=address, number=number)
        + (f"; it has {found[number]}" if found.get(number) else "")
        for number, address in sorted(lost.items())
    )
    wishes = " ".join(f"--link{number} {name}={found.get(number) or 'ADDRESS'}" for number in sorted(lost))
    return Message(
        "{said}. Restore the address, or change the link from another node: pvecm links set {wishes}",
        said=said,
        wishes=wishes,
    )


def _others(document: Document, name: str, number: int) -> list[str]:
    others = (node for node in document.nodes() if node.name != name)
    return [link.address for node in others for link in node.links if link.number == number]
