"""The three steps of a network test, as calls to each node."""

from __future__ import annotations

import msgspec

from cluster.network.probes.model import Tags


class OpenProbes(msgspec.Struct, frozen=True, tag="network-test.open"):
    """Returns Facts. `tags` is for the host's bridges, `everywhere` for all of them, and `overlays` are VXLAN VNets."""

    test_id: str
    tags: Tags
    everywhere: tuple[int, ...]
    overlays: tuple[str, ...]


class SendProbes(msgspec.Struct, frozen=True, tag="network-test.send"):
    """`peers` has the addresses in the hosts' networks, by network and node."""

    test_id: str
    nodes: tuple[str, ...]
    peers: dict[str, dict[str, str]]


class CloseProbes(msgspec.Struct, frozen=True, tag="network-test.close"):
    """Returns Arrivals."""

    test_id: str


ProbeCall = OpenProbes | SendProbes | CloseProbes
