"""Runs a network test on all online nodes, one step at a time, and reports the result."""

from __future__ import annotations

import asyncio
import contextlib
import ipaddress
import secrets
from collections.abc import Awaitable, Callable, Iterable, Mapping
from typing import Any

from cluster import codec
from cluster.control.network_test_requests import NetworkReport, NodeWarning
from cluster.corosync.conf.document import Document
from cluster.deadline import time_limit
from cluster.errors import InvalidInput, QuireError
from cluster.formats.transport import read_transports
from cluster.membership import roles
from cluster.message import Message
from cluster.network.host.model import Layout
from cluster.network.probes.diagnosis import diagnose
from cluster.network.probes.model import Facts, bridge_and_tag
from cluster.network.probes.plan import plan
from cluster.network.probes.usage import Usage
from cluster.network.sdn.applied import applied
from cluster.node.forwarding import Forwarding
from cluster.node.guests.config.files import GuestFiles
from cluster.node.host.interfaces import storage_connections
from cluster.node.lifecycle import NodeService
from cluster.node.migration.calls import call
from cluster.node.network_test.messages import CloseProbes, OpenProbes, ProbeCall, SendProbes
from cluster.node.network_test.probing import RealProbing, SimulatedProbing
from cluster.node.network_test.responder import Responder
from cluster.node.options import Options
from cluster.node.peer_lines import OpenLine
from cluster.node.store.local_store import LocalStore

STEP_S, RESOLVE_S = 40.0, 3.0


class NetworkTest(NodeService):
    def __init__(
        self,
        options: Options,
        store: LocalStore,
        guests: GuestFiles,
        layout: Callable[[], Awaitable[Layout]],
        forwarding: Forwarding,
        open_line: OpenLine,
    ) -> None:
        self._options, self._store, self._guests, self._layout = options, store, guests, layout
        self._forwarding, self._open_line, self._has_host = forwarding, open_line, options.engine == "corosync"
        self.responder = Responder(options.name, self.usage, RealProbing if self._has_host else SimulatedProbing)

    async def close(self) -> None:
        self.responder.close()

    async def usage(self) -> Usage:
        storage = await asyncio.to_thread(lambda: dict(storage_connections())) if self._has_host else {}
        return Usage(
            await self._layout(),
            self._options.address,
            await _links(self._store.document(), self._options.name),
            read_transports(self._store.tree.read("datacenter.cfg") or b""),
            list(storage),
        )

    async def run(self, vlans: str, bridge: str) -> NetworkReport:
        guests = (self._guests.settings(guest_id) for guest_id in self._guests.ids())
        wanted = plan(guests, applied(self._store.tree.read), vlans, bridge)
        own, online, test_id = self._options.name, self._forwarding.others(), secrets.token_hex(8)
        offline = [node for node in self._forwarding.others(offline_too=True) if node not in online]
        warnings = [NodeWarning(node=node, message=Message("Not tested, because it is offline.")) for node in offline]
        if wanted.skipped:
            message = Message("{count} more VLANs are in use, and were not tested.", count=wanted.skipped)
            warnings.append(NodeWarning(node=own, message=message))
        if not online:
            warnings.append(NodeWarning(node=own, message=Message("There is no other node to send probes to.")))

        opening = OpenProbes(test_id, wanted.tags, wanted.everywhere, wanted.overlays)
        tested = online if roles.is_witness(self._store.tree, own) else [own, *online]
        opened = await self._step(tested, opening, warnings)
        facts = codec.unpack_json(codec.pack_json(opened), dict[str, Facts])
        sent = await self._step(facts, SendProbes(test_id, tuple(facts), _addresses(facts)), warnings)
        arrivals = await self._step(facts, CloseProbes(test_id), warnings, quiet=facts.keys() - sent.keys())
        facts = {node: each for node, each in facts.items() if node in sent and node in arrivals}

        networks = diagnose(facts, arrivals, wanted.vnets)
        if bridge and facts and not any(each.get("bridge") == bridge for each in networks):
            reason = Message("is not a bridge with a port on any node")
            raise InvalidInput(Message("{key}: {reason}.", key="bridge", reason=reason), fields={"bridge": reason})
        warnings += (NodeWarning(node=node, message=text) for node, each in facts.items() for text in each.warnings)
        warnings.sort(key=lambda warning: warning["node"])
        is_ok = bool(facts) and all(each["status"] != "error" for each in networks)
        return {"ok": 1 if is_ok else 0, "nodes": sorted(facts), "networks": networks, "warnings": warnings}

    async def _step(
        self, nodes: Iterable[str], request: ProbeCall, warnings: list[NodeWarning], quiet: Iterable[str] = ()
    ) -> dict[str, Any]:
        """The responses by node. A node that fails is left out, with a warning unless it is in `quiet`."""
        responses: dict[str, Any] = {}

        async def ask(node: str) -> None:
            try:
                async with time_limit(STEP_S):
                    responses[node] = await self._ask(node, request)
            except (QuireError, TimeoutError) as error:
                reason = error.message if isinstance(error, QuireError) else Message("The request timed out.")
                if node not in quiet:
                    warnings.append(NodeWarning(node=node, message=Message("Not tested: {reason}", reason=reason)))

        if self._options.engine == "simulated":  # the other nodes have no daemon, and are like this one
            return dict.fromkeys(nodes, await self.responder.answer(request))
        await asyncio.gather(*map(ask, nodes))
        return responses

    async def _ask(self, node: str, request: ProbeCall) -> Any:
        if node == self._options.name:
            return await self.responder.answer(request)
        return await call(self._open_line, node, request)


def _addresses(facts: Mapping[str, Facts]) -> dict[str, dict[str, str]]:
    found: dict[str, dict[str, str]] = {}
    for node, each in facts.items():
        for key, attachment in each.networks.items():
            if not bridge_and_tag(key)[0] and attachment.address:
                found.setdefault(key, {})[node] = attachment.address
    return found


async def _links(document: Document | None, name: str) -> dict[int, str]:
    """This node's link addresses, in corosync's order of preference. A host name that does not resolve is left out."""
    node = document.node(name) if document else None
    found = {}
    for link in sorted(node.links if node else (), key=lambda link: (-(link.priority or 0), link.number)):
        with contextlib.suppress(OSError, TimeoutError):
            async with time_limit(RESOLVE_S):
                resolved = await asyncio.get_running_loop().getaddrinfo(link.address, None)
            found[link.number] = str(ipaddress.ip_address(resolved[0][4][0]))
    return found
