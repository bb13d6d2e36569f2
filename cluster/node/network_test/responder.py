"""Carries out the steps of a network test on this node."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from dataclasses import dataclass

from cluster.errors import Busy, NotFound
from cluster.message import Message
from cluster.network.probes.model import Arrivals, Attachment, Facts
from cluster.network.probes.usage import Usage
from cluster.node.network_test.messages import CloseProbes, OpenProbes, ProbeCall, SendProbes
from cluster.node.network_test.probing import Probing

ABANDONED_S = 90.0
TESTS_MAX = 4


@dataclass
class _Test:
    probing: Probing
    expiry: asyncio.TimerHandle
    networks: dict[str, Attachment]


class Responder:
    def __init__(
        self, node: str, usage: Callable[[], Awaitable[Usage]], probing: Callable[[str, str], Probing]
    ) -> None:
        self._node, self._usage, self._probing = node, usage, probing
        self._tests: dict[str, _Test] = {}

    async def answer(self, request: ProbeCall) -> Facts | Arrivals | None:
        if isinstance(request, OpenProbes):
            return await self._open(request)
        if request.test_id not in self._tests:
            raise NotFound(Message("The network test has ended."))
        if isinstance(request, CloseProbes):
            return self._close(request.test_id)
        await self._send(request)
        return None

    def close(self) -> None:
        for test_id in list(self._tests):
            self._close(test_id)

    async def _open(self, request: OpenProbes) -> Facts:
        if len(self._tests) >= TESTS_MAX or request.test_id in self._tests:
            raise Busy(Message("Other network tests are running. Try again in a minute."))
        expiry = asyncio.get_running_loop().call_later(ABANDONED_S, self._close, request.test_id)
        test = self._tests[request.test_id] = _Test(self._probing(request.test_id, self._node), expiry, {})
        try:
            usage = await self._usage()
            tags = {
                name: tuple(sorted({0, *request.tags.get(name, ()), *request.everywhere}))
                for name, interface in usage.layout.items()
                if interface.type == "bridge" and interface.ports
            }
            tags |= dict.fromkeys(request.overlays, (0,))
            test.networks = usage.attachments() | await test.probing.open(tags, usage.layout)
        except BaseException:
            self._close(request.test_id)
            raise
        return Facts(test.networks, tuple(usage.warnings()))

    async def _send(self, request: SendProbes) -> None:
        test = self._tests[request.test_id]
        everyone = dict.fromkeys(request.nodes, "")
        peers = {
            key: {node: address for node, address in request.peers.get(key, everyone).items() if node != self._node}
            for key in test.networks
        }
        await test.probing.send(test.networks, peers)

    def _close(self, test_id: str) -> Arrivals:
        if (test := self._tests.pop(test_id, None)) is None:
            return {}
        test.expiry.cancel()
        test.probing.close()
        return test.probing.arrivals()
