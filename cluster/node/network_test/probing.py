"""This node's part in one network test: real probes, or simulated ones where nodes share a host."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from functools import partial
from typing import Protocol

from cluster.errors import Unavailable
from cluster.message import Message
from cluster.netconfig import iproute
from cluster.network.host.model import Layout
from cluster.network.probes.frames import Probe, read_frame
from cluster.network.probes.model import FULL, Arrivals, Attachment, Tags, key_of
from cluster.network.probes.usage import DEFAULT_MTU
from cluster.node.network_test.pings import ping
from cluster.node.network_test.taps import Tap

ROUNDS, ROUND_S = 3, 0.1
FRAME_GAP_S = 0.005  # switches drop broadcasts above a rate
SENDERS_MAX, VXLAN_MTU = 128, 1450

Peers = Mapping[str, Mapping[str, str]]  # by network and node, the address; empty in a guests' network


class Probing(Protocol):
    async def open(self, tags: Tags, layout: Layout) -> dict[str, Attachment]:
        """Start listening on these bridges. One that does not exist is left out."""

    async def send(self, own: Mapping[str, Attachment], peers: Peers) -> None: ...

    def arrivals(self) -> Arrivals: ...

    def close(self) -> None: ...


class RealProbing:
    def __init__(self, test_id: str, node: str) -> None:
        self._test_id, self._node = test_id, node
        self._taps: dict[str, Tap] = {}
        self._tags: Tags = {}
        self._arrivals: Arrivals = {}

    async def open(self, tags: Tags, layout: Layout) -> dict[str, Attachment]:
        links = await iproute.links()

        async def attach(bridge: str) -> Attachment:
            try:
                self._taps[bridge] = tap = Tap(partial(self._on_frame, bridge))
                await tap.attach(links[bridge], tags[bridge])
            except (OSError, Unavailable) as error:
                return Attachment(problem=Message("The bridge cannot be probed: {error}", error=error))
            self._tags[bridge] = tags[bridge]
            return Attachment(links[bridge]["mtu"])

        bridges = [bridge for bridge in tags if bridge in links]
        found: dict[str, Attachment] = {}
        for bridge, attachment in zip(bridges, await asyncio.gather(*map(attach, bridges)), strict=True):
            found |= {key_of(bridge, tag): attachment for tag in tags[bridge]}
        self._arrivals = {key: {} for key in found}
        return found

    async def send(self, own: Mapping[str, Attachment], peers: Peers) -> None:
        async def ping_in(key: str) -> None:
            self._arrivals[key] = await ping(self._test_id, own[key], peers.get(key, {}))

        pings = (ping_in(key) for key, each in own.items() if each.address)
        await asyncio.gather(self._broadcast(own), *pings)

    def arrivals(self) -> Arrivals:
        return self._arrivals

    def close(self) -> None:
        while self._taps:
            self._taps.popitem()[1].close()

    async def _broadcast(self, own: Mapping[str, Attachment]) -> None:
        for _ in range(ROUNDS):
            for bridge, tags in self._tags.items():
                for tag in tags:
                    if (tap := self._taps.get(bridge)) is None:
                        return  # the test has ended
                    for mtu in (0, own[key_of(bridge, tag)].mtu):
                        tap.send(Probe(self._test_id, bridge, self._node, tag).frame(_wire_tag(tap, tag), mtu))
                    await asyncio.sleep(FRAME_GAP_S)
            await asyncio.sleep(ROUND_S)

    def _on_frame(self, bridge: str, frame: bytes) -> None:
        if (found := read_frame(frame)) is None:
            return
        probe, wire_tag, size = found
        senders = self._arrivals.get(key_of(bridge, probe.tag))
        is_ours = (probe.test_id, probe.bridge) == (self._test_id, bridge)
        if senders is None or not is_ours or wire_tag != _wire_tag(self._taps[bridge], probe.tag):
            return
        if probe.sender in senders or len(senders) < SENDERS_MAX:  # guests see the probes, and could imitate them
            senders[probe.sender] = max(senders.get(probe.sender, 0), size)


class SimulatedProbing:
    """Every probe arrives."""

    def __init__(self, test_id: str, node: str) -> None:
        self._arrivals: Arrivals = {}

    async def open(self, tags: Tags, layout: Layout) -> dict[str, Attachment]:
        mtus = {name: interface.mtu or DEFAULT_MTU for name, interface in layout.items()}
        return {key_of(name, tag): Attachment(mtus.get(name, VXLAN_MTU)) for name in tags for tag in tags[name]}

    async def send(self, own: Mapping[str, Attachment], peers: Peers) -> None:
        self._arrivals = {key: dict.fromkeys(nodes, FULL) for key, nodes in peers.items()}

    def arrivals(self) -> Arrivals:
        return self._arrivals

    def close(self) -> None:
        return


def _wire_tag(tap: Tap, tag: int) -> int:
    return 0 if tag == tap.untagged else tag
