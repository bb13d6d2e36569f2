"""`pvecm check`: this node's own state, its connections to the other members, and the host checks."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass

from cluster.corosync.conf import Document
from cluster.errors import Busy, Unavailable
from cluster.health import preflight as checks
from cluster.health.findings import Finding, finding
from cluster.health.hosts.findings import merge
from cluster.health.survey import UDP_PORT, NodeFacts, Way
from cluster.membership.host import Host
from cluster.membership.join.preflight import ways_to_sites
from cluster.membership.preflight.local import inspect_now
from cluster.message import Message
from cluster.node.checks import disk
from cluster.node.checks.host_checks import HostChecks
from cluster.node.checks.surveys import Surveys
from cluster.node.options import Options
from cluster.node.status.publisher import Publisher
from cluster.node.store.health import StoreHealth
from cluster.node.store.local_store import LocalStore

SURVEY_TIMEOUT_S = 6.0  # the members measure nothing, and the caller waits ten seconds


@dataclass(frozen=True)
class NodeCheck:
    options: Options
    store: LocalStore
    health: StoreHealth
    publisher: Publisher
    host: Host
    surveys: Surveys
    host_checks: HostChecks

    async def run(self) -> list[Finding]:
        return merge(*await asyncio.gather(self._survey(), self.host_checks.of_cluster()))

    async def _survey(self) -> list[Finding]:
        found = await inspect_now(self.host)
        found += await asyncio.to_thread(disk.findings, self.options.store, self.health.trouble)
        if (document := self.store.document()) is not None:
            return found + await self._member(document)
        found += checks.about_leftovers(await self.surveys.surveyor.leftovers())
        facts = await self.surveys.surveyor.facts({0: self.options.address}, [self.options.name])
        return [*found, *_without_space(facts), *checks.about_versions([facts]), *checks.about_processors([facts])]

    async def _member(self, document: Document) -> list[Finding]:
        try:
            members = (await self.surveys.ask(within_s=SURVEY_TIMEOUT_S)).nodes
        except (Busy, Unavailable) as error:
            return [Finding("members", "warning", error.message)]
        everyone = [each.facts for each in members]
        own = next((each for each in members if each.facts.name == self.options.name), None)
        others = [each for each in members if each is not own]
        offsets_s = [(each.facts.name, each.apart_s - (own.apart_s if own else 0.0)) for each in others]
        found = checks.about_ways(await self._ways(document))
        found += [*checks.about_mtus(everyone), *checks.about_clocks(offsets_s)]
        found += [*checks.about_names(everyone), *checks.about_versions(everyone), *checks.about_processors(everyone)]
        found += [each for each in _without_space(own.facts) if each.code != "mtu"] if own else []
        silent = [node.name for node in document.nodes() if node.name not in {each.name for each in everyone}]
        found += [
            finding("member", "warning", Message("{name} is not responding.", name=name), name) for name in silent
        ]
        return found + [
            each for one in others for each in checks.about_node(one.facts) if each.severity in ("warning", "error")
        ]

    async def _ways(self, document: Document) -> list[Way]:
        """The links as corosync measures them, and a TCP connection to every other node's web server."""
        names, ways = {node.node_id: node.name for node in document.nodes()}, []
        for link in (await self.host.engine_status()).links:
            if peer := names.get(link.peer_node_id):
                latency_ms = link.latency_us / 1000 if link.connected and link.latency_us is not None else None
                ways.append(
                    Way(self.options.name, peer, link.link, "udp", UDP_PORT + link.link, link.connected, latency_ms)
                )
        state = self.publisher.state
        sites = {node.name: node.address for node in state.nodes if node.address and not node.local} if state else {}
        return ways + await ways_to_sites(self.surveys.surveyor, self.options.name, self.options.port, sites)


def _without_space(facts: NodeFacts) -> list[Finding]:
    return [
        each for each in checks.about_node(facts) if each.code != "space"
    ]  # `disk.findings` covers this node's disk
