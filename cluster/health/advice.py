"""What could be arranged better although nothing is wrong: the count of nodes, links, versions, certificates, clocks.

Pure: a `ClusterState` and the time in, advice out; the pages, the API and `pvecm status` say it. What is wrong now is
`health.py`. Each piece says what it means when something fails, and what to do.
"""

from __future__ import annotations

import ipaddress
from collections.abc import Iterator
from dataclasses import dataclass

from cluster.health.releases import next_step
from cluster.message import Message
from cluster.model import ClusterState, Link, NodeState

DAY_S = 86400.0
CERTIFICATE_S = 28 * DAY_S  # a daemon renews its own at 30 days: one that is nearer was not renewed
CLOCK_APART_S = 3
NAMED_MAX = 4
QDEVICE = Message("A QDevice keeps one half quorate, but configuration changes still need more than half of the nodes.")
SAME_NETWORK_BITS = {4: 24, 6: 64}  # how wide a network of these is taken to be; what is configured only its host knows


@dataclass(frozen=True, slots=True)
class Advice:
    """`code` names it for programs; `step` is what to do."""

    code: str
    title: str
    sentence: str
    step: str


def advice(cluster: ClusterState, now_s: float) -> tuple[Advice, ...]:
    """Nothing for a node on its own."""
    if not cluster.in_cluster:
        return ()
    return (*_votes(cluster), *_links(cluster), *_upkeep(cluster, now_s))


def has_witness(cluster: ClusterState) -> bool:
    configured = cluster.witness is not None and bool(cluster.witness.host)
    return configured or (cluster.quorum is not None and "Qdevice" in cluster.quorum.flags)


def _votes(cluster: ClusterState) -> Iterator[Advice]:
    voters = [node for node in cluster.nodes if node.votes]
    total = sum(node.votes for node in voters)
    if has_witness(cluster) or len(voters) < 2 or total % 2:
        return
    if len(voters) == 2:
        yield Advice(
            "two-nodes",
            Message("Two-node cluster"),
            Message("If either node fails, the other loses quorum and the configuration becomes read-only."),
            Message("Add a third node. {qdevice}", qdevice=QDEVICE),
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
        who = "Every node has" if len(single) == len(peers) else f"{_names(single)} {_has(single)}"
        yield Advice(
            "one-link",
            Message("No redundant link"),
            f"{who} only one link, so a single network failure can disconnect nodes.",
            Message("Add a second link on a separate network."),
        )
    sharing = [node for node in peers if _shared(node.links)]
    if sharing:
        one, other = _shared(sharing[0].links)
        where = "" if len(sharing) == len(peers) else f" of {_names(sharing)}"
        yield Advice(
            "shared-network",
            Message("Links may share a network"),
            Message(
                "Links {number} and {number2}{where} appear to be in the same subnet: {address} and {address2}. An "
                "outage or congestion would affect both.",
                number=one.number,
                number2=other.number,
                where=where,
                address=one.address,
                address2=other.address,
            ),
            Message("Put each link on a separate network and switch."),
        )


def _upkeep(cluster: ClusterState, now_s: float) -> Iterator[Advice]:
    versions = sorted({node.version for node in cluster.nodes if node.version})
    if len(versions) > 1:
        held = ", ".join(f"{each} on {_names([one for one in cluster.nodes if one.version == each])}"
                         for each in versions[:NAMED_MAX])  # fmt: skip
        yield Advice(
            "versions",
            Message("Mixed versions"),
            Message("The nodes run different versions: {held}.", held=held),
            next_step(cluster),
        )
    ending = [
        node for node in cluster.nodes
        if node.certificate_ends_s is not None and node.certificate_ends_s - now_s < CERTIFICATE_S
    ]  # fmt: skip
    if ending:
        days = max(0, int((min(node.certificate_ends_s or now_s for node in ending) - now_s) / DAY_S))
        yield Advice(
            "certificate",
            Message("Certificates expire soon"),
            f"The {'certificate' if len(ending) == 1 else 'certificates'} of {_names(ending)} "
            f"{'expires' if len(ending) == 1 else 'expire, the first'} in {days} {'day' if days == 1 else 'days'}.",
            Message("To renew a certificate, restart quire-node on that node while the cluster has quorum."),
        )
    apart = [node for node in cluster.nodes if node.online and abs(node.clock_apart_s) >= CLOCK_APART_S]
    if apart:
        most = max(abs(node.clock_apart_s) for node in apart)
        yield Advice(
            "clocks",
            Message("Clock skew"),
            f"The {'clock' if len(apart) == 1 else 'clocks'} of {_names(apart)} {'is' if len(apart) == 1 else 'are'} "
            f"up to {most} s off from {cluster.local_node}, which affects tickets and event times.",
            Message("Use the same NTP servers on all nodes."),
        )


def _shared(links: tuple[Link, ...]) -> tuple[Link, ...]:
    """The first two links that look to be in one network; nothing where there are none."""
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
    shown = [node.name for node in nodes[:NAMED_MAX]]
    more = Message(" and {count} more", count=len(nodes) - NAMED_MAX) if len(nodes) > NAMED_MAX else ""
    return ", ".join(shown) + more


def _has(nodes: list[NodeState]) -> str:
    return "has" if len(nodes) == 1 else "have"
