"""What the nodes exchange during a network test.

A network's key is `link0`, `migration` or `replication` for the hosts' own networks, and `BRIDGE:TAG` for guests'.
"""

from __future__ import annotations

import msgspec

SMALL, FULL = 1, 2  # the largest probe that arrived

Tags = dict[str, tuple[int, ...]]  # by bridge; 0 is untagged
Arrivals = dict[str, dict[str, int]]  # by network and peer


class Attachment(msgspec.Struct, frozen=True):
    """A node's connection to a network. With a `problem`, the node cannot use it."""

    mtu: int = 0
    address: str = ""
    problem: str = ""


class Facts(msgspec.Struct, frozen=True):
    networks: dict[str, Attachment]
    warnings: tuple[str, ...] = ()


def key_of(bridge: str, tag: int) -> str:
    return f"{bridge}:{tag}"


def bridge_and_tag(key: str) -> tuple[str, int]:
    """The bridge is empty for a network of the hosts."""
    bridge, _, tag = key.rpartition(":")
    return (bridge, int(tag)) if bridge else ("", 0)
