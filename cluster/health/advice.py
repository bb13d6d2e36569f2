"""Recommendations for a cluster that works: node count, links, versions, certificates and clocks. Pure.

Current problems are in `summary.py`.
"""

from __future__ import annotations

import ipaddress
from collections.abc import Iterator
from dataclasses import dataclass

from cluster.health.releases import next_step
from cluster.message import Message, joined
from cluster.model import ClusterState, Link, NodeState

DAY_S = 86400.0
CERTIFICATE_S = 28 * DAY_S  # a daemon renews its certificate at 30 days, so this one was not renewed
CLOCK_APART_S = 3
NAMED_MAX = 4
QDEVICE = Message("A QDevice keeps one half quorate, but configuration changes still need more than half of the nodes.")
WITNESS_NODE = Message("Add a third node. A small machine is enough if it joins as a witness node.")
SAME_NETWORK_BITS = {4: 24, 6: 64}  # assumed, because only the host knows the real prefix length


@dataclass(frozen=True, slots=True)
class Advice:
    """`code` is for programs, and `step` is the recommended action."""

    code: str
    title: str
    sentence: str
    step: str


def advice(cluster: ClusterState, now_s: float) -> tuple[Advice, ...]:
    if not cluster.in_cluster:
        return ()
    return (*_votes(cluster), *_links(cluster), *_maintenance(cluster, now_s))


def _has_witness(cluster: ClusterState) -> bool:
    configured = cluster.witness is not None and bool(cluster.witness.host)
    return configured or (cluster.quorum is not None and "Qdevice" in cluster.quorum.flags)


def _votes(cluster: ClusterState) -> Iterator[Advice]:
    voters = [node for node in cluster.nodes if node.votes]
    total = sum(node.votes for node in voters)
    if _has_witness(cluster) and len(voters) == 2:
        sentence = Message(
            "The QDevice stores no configuration. If either node fails, the other becomes read-only and guests do not "
            "fail over."
        )
        yield Advice("two-nodes", Message("Two-node cluster"), sentence, WITNESS_NODE)
    if _has_witness(cluster) or len(voters) < 2 or total % 2:
        return
    if len(voters) == 2:
        yield Advice(
            "two-nodes",
            Message("Two-node cluster"),
            Message("If either node fails, the other loses quorum and becomes read-only, and guests do not fail over."),
            WITNESS_NODE,
        )
        return
    yield Advice(
        "even-votes",
        {4: Message("Four-node cluster")}.get(len(voters), Message("Even number of votes ({total})", total=total)),
        Message(
            "If the cluster splits into halves of {total} votes, neither half has quorum. Fault tolerance is the same "
            "as with one node fewer.",
            total=total // 2,
        ),
        Message("Add one more node. {qdevice}", qdevice=QDEVICE),
    )


def _links(cluster: ClusterState) -> Iterator[Advice]:
    peers = [node for node in cluster.nodes if node.links]
    if len(peers) < 2:
        return
    single = [node for node in peers if len(node.links) == 1]
    if single:
        if len(single) == len(peers):
            who = Message("Every node has")
        else:
            names = _names(single)
            who = Message("{name} has", name=names) if len(single) == 1 else Message("{names} have", names=names)
        yield Advice(
            "one-link",
            Message("No redundant link"),
            Message("{nodes_have} only one link, so a single network failure can disconnect nodes.", nodes_have=who),
            Message("Add a second link on a separate network."),
        )
    sharing = [node for node in peers if _shared(node.links)]
    if sharing:
        one, other = _shared(sharing[0].links)
        links = Message("Links {a} and {b}", a=one.number, b=other.number)
        if len(sharing) < len(peers):
            links = Message("Links {a} and {b} of {names}", a=one.number, b=other.number, names=_names(sharing))
        yield Advice(
            "shared-network",
            Message("Links may share a network"),
            Message(
                "{links} appear to be in the same subnet: {a} and {b}. An outage or congestion would affect both.",
                links=links,
                a=one.address,
                b=other.address,
            ),
            Message("Put each link on a separate network and switch."),
        )


def _maintenance(cluster: ClusterState, now_s: float) -> Iterator[Advice]:
    versions = sorted({node.version for node in cluster.nodes if node.version})
    if len(versions) > 1:
        nodes = {each: _names([one for one in cluster.nodes if one.version == each]) for each in versions[:NAMED_MAX]}
        found = [Message("{version} on {names}", version=version, names=names) for version, names in nodes.items()]
        sentence = Message("The nodes run different versions: {versions}.", versions=joined(found, ", "))
        yield Advice("versions", Message("Mixed versions"), sentence, next_step(cluster))
    ending = [
        node
        for node in cluster.nodes
        if node.certificate_ends_s is not None and node.certificate_ends_s - now_s < CERTIFICATE_S
    ]
    if ending:
        left = in_days(max(0, int((min(node.certificate_ends_s or now_s for node in ending) - now_s) / DAY_S)))
        yield Advice(
            "certificate",
            Message("Certificates expire soon"),
            Message("The certificate of {name} expires {in_days}.", name=ending[0].name, in_days=left)
            if len(ending) == 1
            else Message(
                "The certificates of {names} expire, the first {in_days}.", names=_names(ending), in_days=left
            ),
            Message("To renew a certificate, restart quire-node on that node while the cluster has quorum."),
        )
    skewed = [node for node in cluster.nodes if node.online and abs(node.clock_apart_s) >= CLOCK_APART_S]
    if skewed:
        sentence = Message(
            "{clocks_are} up to {skew} s off from {other}, which affects tickets and event times.",
            clocks_are=Message("The clock of {name} is", name=skewed[0].name)
            if len(skewed) == 1
            else Message("The clocks of {names} are", names=_names(skewed)),
            skew=max(abs(node.clock_apart_s) for node in skewed),
            other=cluster.local_node,
        )
        yield Advice("clocks", Message("Clock skew"), sentence, Message("Use the same NTP servers on all nodes."))


def in_days(count: int) -> str:
    return Message("in 1 day") if count == 1 else Message("in {count} days", count=count)


def _shared(links: tuple[Link, ...]) -> tuple[Link, ...]:
    """The first two links that appear to share a subnet, if any."""
    known = [(link, found) for link in links if (found := _network(link.address)) is not None]
    for place, (link, one) in enumerate(known):
        for other_link, other in known[place + 1 :]:
            if one == other:
                return link, other_link
    return ()


def _network(address: str) -> str | None:
    try:
        found = ipaddress.ip_address(address)
    except ValueError:
        return None  # a host name
    if found.is_loopback:
        return None  # several nodes on one machine
    return str(ipaddress.ip_network(f"{address}/{SAME_NETWORK_BITS[found.version]}", strict=False))


def _names(nodes: list[NodeState]) -> str:
    shown, more = ", ".join(node.name for node in nodes[:NAMED_MAX]), len(nodes) - NAMED_MAX
    return Message("{names} and {count} more", names=shown, count=more) if more > 0 else shown
