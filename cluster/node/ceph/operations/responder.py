"""This node's responses in a preflight: its hardware and addresses, and network probes."""

from __future__ import annotations

import asyncio
import secrets
import time

from msgspec import Struct
from msgspec.structs import replace

from cluster.ceph.disks import Disk
from cluster.ceph.operations.survey import NodeFacts
from cluster.message import Message, joined
from cluster.network.probes.model import FULL, Attachment
from cluster.node.ceph.operations.environment import OperationEnvironment
from cluster.node.ceph.operations.messages import CephCall, DescribeCephHost, ProbeCephNetwork, ReachCeph
from cluster.node.host.memory import read_memory
from cluster.node.network_test.pings import ping

LATENCY_ROUNDS = 5
WIPE_FIRST = Message("To reuse the disk, wipe it on its node's Disks page.")


class Probed(Struct, frozen=True):
    """`latency_s` is the best round trip to the slowest node."""

    attachment: Attachment
    answered: dict[str, int]
    latency_s: float = 0.0


class Responder:
    def __init__(self, env: OperationEnvironment) -> None:
        self._env, self._host = env, env.ceph.host

    async def respond(self, call: CephCall) -> object:
        if isinstance(call, DescribeCephHost):
            return await self._describe(call)
        if isinstance(call, ProbeCephNetwork):
            return await self._probe(call.addresses)
        if isinstance(call, ReachCeph):
            await self._env.ceph.client.command("status")
        else:
            await self._host.check_osd(call.spec)
        return None

    async def _describe(self, call: DescribeCephHost) -> NodeFacts:
        host, began_s = self._host, time.time()
        installed, usage = await host.installed_version(), await self._env.network_usage()
        facts = NodeFacts(
            name=self._env.node,
            version=installed or await host.available_version(),
            is_installed=bool(installed),
            fsid=await host.fsid(),
            daemons=tuple(await host.daemons()),
            addresses=tuple(await host.addresses()),
            links=tuple(usage.links.values()),
            shared=tuple(usage.beside_only_link()),
            disks=await self._disks() if call.disks else (),
            osds=tuple(await host.osds()) if call.disks and installed else (),
            memory=0 if self._env.options.simulates_ceph else (await asyncio.to_thread(read_memory)).total,
        )
        return replace(facts, clock_s=(began_s, time.time()))

    async def _disks(self) -> tuple[Disk, ...]:
        disks = await self._host.disks()
        former = await self._env.ceph.former_osds.among(disks)
        return tuple(
            replace(each, obstacle=joined([former[each.path], WIPE_FIRST])) if each.path in former else each
            for each in disks
        )

    async def _probe(self, addresses: dict[str, str]) -> Probed:
        peers = {node: address for node, address in addresses.items() if node != self._env.node}
        if self._env.options.simulates_ceph:  # its addresses are invented, and may belong to somebody else
            return Probed(Attachment(), dict.fromkeys(peers, FULL))
        own = (await self._env.network_usage()).attachment(addresses[self._env.node])
        answered, trips_s = await ping(secrets.token_hex(8), own, peers), []
        for _ in range(LATENCY_ROUNDS):
            began_s = time.monotonic()
            await ping(secrets.token_hex(8), replace(own, mtu=0), {node: peers[node] for node in answered})
            trips_s.append(time.monotonic() - began_s)
        return Probed(own, answered, min(trips_s))
