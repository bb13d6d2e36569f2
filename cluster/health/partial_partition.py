"""Describes a partial partition for alerts, banners and the topology. Pure."""

from __future__ import annotations

from cluster.message import Message, joined, listed
from cluster.model import PartialPartition

SHOWN_MAX = 4


def broken_links(partition: PartialPartition) -> dict[tuple[str, str], str]:
    """One sentence for each pair of nodes."""
    sentences: dict[tuple[str, str], str] = {}
    for one, other in partition.broken:
        if (other, one) not in partition.broken:
            sentences[one, other] = Message("{one} receives nothing from {other}.", one=one, other=other)
        elif (other, one) not in sentences:
            sentences[one, other] = Message("{one} and {other} cannot reach each other.", one=one, other=other)
    return sentences


def describe(partition: PartialPartition) -> str:
    sentences = list(broken_links(partition).values())[:SHOWN_MAX]
    if partition.withdrawn:
        names = listed(partition.withdrawn, SHOWN_MAX)
        sentences.append(Message("Withdrawn from the cluster until the links are stable: {names}.", names=names))
    return joined(sentences)
