"""Preflight checks that also observe the network, and for a join involve the cluster's members. Nothing is changed.

Members take part only for root's password or a join token. Their side is `cluster/node/checks/surveys.py`."""

from __future__ import annotations

import asyncio
import secrets
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

import msgspec

from cluster.corosync.conf.document import link_number
from cluster.errors import PeerError, PeerRefused, QuireError
from cluster.health import preflight as checks
from cluster.health.findings import Finding, finding
from cluster.health.survey import UDP_PORT, Listed, MemberSurvey, NodeFacts, SurveyResult, Wanted, Way
from cluster.membership.host import Host
from cluster.membership.join import peer_response
from cluster.membership.join.link_choice import chosen_links
from cluster.membership.join.peer import Peers, PeerSession
from cluster.membership.join.plan import JoinPlan
from cluster.membership.join.token_session import PREFLIGHT, signed_in
from cluster.membership.preflight import local as preflight
from cluster.membership.preflight.surveyor import NAMES_MAX, NONCE_BYTES, Exchange, Surveyor
from cluster.membership.workflow.clock import Clock
from cluster.message import Message
from cluster.model import Link

ANSWERS_MAX = 256
Report = Callable[[Sequence[Finding]], None]


@dataclass(frozen=True, slots=True)
class Joiner:
    """The joining node. `address` and `port` are those of its web server."""

    name: str
    links: Mapping[int, str]
    address: str
    port: int
    nonce: bytes


async def check_create(host: Host, surveyor: Surveyor, links: Sequence[Link], report: Report) -> None:
    report(await preflight.inspect_rows(host, links, joins=False))
    report(checks.about_leftovers(await surveyor.leftovers()))
    facts = await surveyor.facts({link.number: link.address for link in links}, [host.name])
    report(checks.about_node(facts))
    report([*checks.about_versions([facts]), *checks.about_processors([facts])])


async def check_join(
    host: Host, surveyor: Surveyor, port: int, plan: JoinPlan, peers: Peers, clock: Clock, report: Report
) -> None:
    """Failures to reach the peer are reported as findings."""
    report(await preflight.inspect_rows(host, plan.links, joins=True))
    report(checks.about_leftovers(await surveyor.leftovers()))
    try:
        session = await signed_in(plan, peers, clock)
        information = await session.get("/cluster/config/join")
        cluster = peer_response.read_join_information(information, plan.fingerprint)
        links = plan.links or await chosen_links(host, cluster.links)
    except QuireError as error:
        report(
            [finding("peer", "error", error.message, "", Message("The checks on the cluster's nodes were skipped."))]
        )
        report(checks.about_node(await surveyor.facts({link.number: link.address for link in plan.links}, [host.name])))
        return
    if not plan.links:
        report(await preflight.link_rows(host, links))
    members, addresses = _listed(information), {link.number: link.address for link in links}
    sites = _sites(information)
    if plan.replaces:
        members = [each for each in members if each.name != host.name]
        sites = {name: address for name, address in sites.items() if name != host.name}
    accepted = Message(
        "{hostname} is a member of {name} and accepted the credentials.", hostname=plan.hostname, name=cluster.name
    )
    report([finding("peer", "ok", accepted)])
    report(_link_numbers(cluster, links))
    report(checks.about_networks(addresses, await host.local_addresses(), members))
    report(checks.about_uniqueness(Wanted(host.name, addresses, plan.node_id), members))
    joiner = Joiner(host.name, addresses, host.address, port, secrets.token_bytes(NONCE_BYTES))
    await _check_connections(surveyor, session, joiner, members, sites, clock, report)


def _link_numbers(cluster: peer_response.PeerCluster, links: Sequence[Link]) -> list[Finding]:
    if {link.number for link in links} == cluster.links.keys():
        return [finding("link-numbers", "ok", Message("This node has an address for every link of the cluster."))]
    wanted = ", ".join(map(str, sorted(cluster.links)))
    sentence = Message("The cluster {name} uses the links {wanted}.", name=cluster.name, wanted=wanted)
    advice = Message("Select an address for each link.")
    return [Finding("link-numbers", "error", sentence, firm=True, advice=advice, fix="choose-address")]


async def _check_connections(
    surveyor: Surveyor,
    session: PeerSession,
    joiner: Joiner,
    members: Sequence[Listed],
    sites: Mapping[str, str],
    clock: Clock,
    report: Report,
) -> None:
    targets = [(n, member.addresses[n]) for member in members for n in joiner.links if n in member.addresses]
    names = [*(member.name for member in members), joiner.name][:NAMES_MAX]
    async with surveyor.exchange(joiner.nonce, joiner.links, targets) as exchange:
        own, reached, result = await asyncio.gather(
            surveyor.facts(joiner.links, names),
            ways_to_sites(surveyor, joiner.name, joiner.port, sites),
            _survey_members(session, joiner, clock),
        )
        ways = [*reached, *_heard(exchange, joiner, members)]
    report(checks.about_node(own))
    if isinstance(result, Finding):
        report([*checks.about_ways(reached), result])
        return
    answers, apart_s = result
    everyone = [own, *(each.facts for each in answers)]
    measured = [way for each in answers for way in each.ways]
    silent = sorted({member.name for member in members} - {each.facts.name for each in answers})
    report(checks.about_ways([*measured, *ways]))
    for name in silent:
        report([finding("member", "warning", Message("{name} did not respond to the peer node.", name=name), name)])
    report(checks.about_mtus(everyone))
    report(checks.about_clocks(apart_s))
    report([*checks.about_names(everyone), *checks.about_versions(everyone), *checks.about_processors(everyone)])
    report([each for member in answers for each in _of_member(member.facts)])


def _of_member(facts: NodeFacts) -> list[Finding]:
    return [each for each in checks.about_node(facts) if each.severity in ("warning", "error") and each.code != "mtu"]


async def ways_to_sites(surveyor: Surveyor, source: str, port: int, sites: Mapping[str, str]) -> list[Way]:
    """Tests TCP connections from this node to other nodes' web servers. `sites` maps names to addresses."""
    passed = await asyncio.gather(*(surveyor.reach(address, port) for address in sites.values()))
    return [
        Way(source, name, 0, "tcp", port, one, address=address)
        for (name, address), one in zip(sites.items(), passed, strict=True)
    ]


def _heard(exchange: Exchange, joiner: Joiner, members: Sequence[Listed]) -> list[Way]:
    """Whether the members' packets arrived here. The members measure the round trips, because they start later."""
    return [
        Way(member.name, joiner.name, n, "udp", UDP_PORT + n, found.heard if found is not None else None)
        for member in members
        for n in joiner.links
        if n in member.addresses
        for found in (exchange.measured(n, member.addresses[n]),)
    ]


async def _survey_members(
    session: PeerSession, joiner: Joiner, clock: Clock
) -> tuple[list[MemberSurvey], list[tuple[str, float]]] | Finding:
    links = {f"link{number}": address for number, address in joiner.links.items()}
    begun_s = clock.unix_s()
    try:
        result = read_answer(
            await session.post(
                PREFLIGHT, node=joiner.name, address=joiner.address, port=joiner.port, nonce=joiner.nonce.hex(), **links
            )
        )
    except QuireError as error:
        failed = Message("The checks on the cluster's nodes failed: {message}", message=error.message)
        if not isinstance(error, PeerRefused):
            return finding("peer", "error", failed)
        advice = Message("Upgrade the cluster's nodes to run these checks; you can still join.")
        return finding("peer", "warning", failed, advice=advice)
    ended_s = clock.unix_s()
    ahead_s = result.now_s - (ended_s - max(ended_s - begun_s - result.took_s, 0.0) / 2)
    return list(result.nodes), [(each.facts.name, ahead_s + each.apart_s) for each in result.nodes]


def read_answer(data: Any) -> SurveyResult:
    """Validates the peer's response. Raises PeerError."""
    try:
        result = msgspec.convert(data, SurveyResult, strict=False)
    except msgspec.ValidationError as error:
        raise PeerError("The peer's preflight results are malformed.") from error
    if len(result.nodes) > ANSWERS_MAX:
        raise PeerError("The peer reported results for too many nodes.")
    return result


def _listed(information: Mapping[str, Any]) -> list[Listed]:
    """`information` has been validated."""
    return [
        Listed(
            str(entry["name"]),
            int(str(entry.get("nodeid", 0))) if str(entry.get("nodeid", 0)).isdecimal() else 0,
            {n: str(value) for key, value in entry.items() if (n := link_number(key)) is not None},
        )
        for entry in information["nodelist"]
    ]


def _sites(information: Mapping[str, Any]) -> dict[str, str]:
    return {str(entry["name"]): str(entry["pve_addr"]) for entry in information["nodelist"] if entry.get("pve_addr")}
