"""The cluster's health: a headline, a sentence and the reasons, worst first. Pure.

Pages, the API and `pvecm status` all show this. Recommendations for a healthy cluster are in `advice.py`.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import dataclass

from cluster.health.advice import CLOCK_APART_S, DAY_S, in_days
from cluster.message import Message, headline, joined, listed
from cluster.model import AlertState, ClusterState, NodeState, Quorum

NAMES_MAX = 3
CERTIFICATE_S = 7 * DAY_S
LEVELS = ("bad", "warning", "unknown")
# Alerts of these kinds are skipped, because the same reason is derived from the state.
DERIVED_KINDS = {"configuration", "quorum-lost", "node-gone", "link-down", "certificate", "clock", "witness-gone"}
# Alerts about the workload. They need attention, but the cluster is healthy.
WORKLOAD_KINDS = {"node-cpu", "guest-cpu", "guest-memory", "guest-filesystem", "guest-stopped", "snapshot-failed"}


@dataclass(frozen=True, slots=True)
class Reason:
    """A problem. `kind` is for programs, `short` is a headline, and `since_s` is a Unix time if known."""

    level: str
    kind: str
    short: str
    sentence: str
    since_s: float | None = None


@dataclass(frozen=True, slots=True)
class Health:
    """`level` is good, warning, bad, unknown or plain. `word` is the headline."""

    level: str
    word: str
    sentence: str
    reasons: tuple[Reason, ...] = ()


def health(cluster: ClusterState, now_s: float) -> Health:
    votes = quorum_standing(cluster)
    reasons = tuple(sorted(_reasons(cluster, now_s), key=lambda one: LEVELS.index(one.level)))
    if not reasons:
        if not cluster.in_cluster:
            return votes
        return Health("good", Message("Healthy"), _healthy(cluster))
    first, others = reasons[0], len(reasons) - 1
    more = Message("There is 1 more issue.") if others == 1 else Message("There are {count} more issues.", count=others)
    quorum = _vote_summary(cluster) if first.level == "warning" and first.kind != "store" else ""
    return Health(first.level, first.short, joined([first.sentence, quorum, more if others else ""]), reasons)


def quorum_standing(cluster: ClusterState) -> Health:
    """The health of the quorum alone, and how many votes may still be lost."""
    if not cluster.in_cluster:
        return Health(
            "plain",
            Message("Standalone node"),
            Message("This node is not part of a cluster. Create a cluster, or join one."),
        )
    if cluster.quorum is None:
        return Health(
            "unknown", Message("Quorum unknown"), cluster.problem or Message("The cluster engine is not responding.")
        )
    offline = [node for node in cluster.nodes if node.online is False]
    if not cluster.quorum.quorate:
        return Health("bad", Message("Not quorate"), _not_quorate(cluster.quorum, offline))
    if len(offline) == 1:
        return Health("warning", Message("{name} is offline", name=offline[0].name), _vote_summary(cluster))
    if offline:
        return Health("warning", Message("{names} are offline", names=names(offline)), _vote_summary(cluster))
    witness = cluster.witness
    if witness is not None and witness.host and not (witness.resting or witness.connected):
        silent = Message("{host} is not responding.", host=witness.host)
        sentence = joined([votes(cluster.quorum), _spare_votes(cluster.quorum), silent])
        return Health("warning", Message("QDevice offline"), sentence)
    return Health("good", Message("Quorate"), _vote_summary(cluster))


def votes(quorum: Quorum) -> str:
    return Message(
        "{total_votes} of {expected_votes} votes are present, {quorum} are needed.",
        total_votes=quorum.total_votes,
        expected_votes=quorum.expected_votes,
        quorum=quorum.quorum,
    )


def _spare_votes(quorum: Quorum) -> str:
    margin = quorum.total_votes - quorum.quorum
    if margin <= 0:
        return Message("Losing one vote would break quorum.")
    if margin == 1:
        return Message("Quorum survives the loss of 1 vote.")
    return Message("Quorum survives the loss of {count} votes.", count=margin)


def names(nodes: Iterable[NodeState]) -> str:
    return listed([node.name for node in nodes], NAMES_MAX)


# --- reasons ----------------------------------------------------------------------------------------------------------


def _reasons(cluster: ClusterState, now_s: float) -> Iterator[Reason]:
    yield from _vote_reasons(cluster)
    if cluster.configuration_fault:
        yield Reason("bad", "configuration", Message("Invalid corosync.conf"), cluster.configuration_fault)
    if cluster.encrypted is False:
        sentence = Message(
            "corosync traffic on {local_node} is unencrypted and can be read or forged on the network. Set secauth"
            " to on in corosync.conf.",
            local_node=cluster.local_node,
        )
        yield Reason("bad", "encryption", Message("Cluster traffic is not encrypted"), sentence)
    yield from _store_reasons(cluster)
    yield from _node_reasons(cluster)
    yield from _link_reasons(cluster)
    yield from _certificate_and_clock_reasons(cluster, now_s)
    yield from (Reason("warning", note.kind, note.short, note.sentence) for note in cluster.host_notes)
    for one in cluster.alerts:
        of_this_store = one.kind == "store-read-only" and one.node == cluster.local_node
        if one.kind not in DERIVED_KINDS | WORKLOAD_KINDS and not of_this_store and not one.silenced:
            yield Reason("warning", "alert", _alert_headline(one), one.sentence, one.since_s)


def _alert_headline(alert: AlertState) -> str:
    """Without a failed task's reason, which can be long."""
    text = alert.sentence
    return text.params.get("_0", text) if alert.kind == "task-failed" and isinstance(text, Message) else headline(text)


def _vote_reasons(cluster: ClusterState) -> Iterator[Reason]:
    if not cluster.in_cluster:
        return
    standing = quorum_standing(cluster)
    if standing.level in ("bad", "unknown"):
        yield Reason(standing.level, "quorum", standing.word, standing.sentence)
    elif standing.word == "QDevice offline":
        yield Reason("warning", "witness", standing.word, standing.sentence)
    if cluster.lowered is not None:
        sentence = Message(
            "Expected votes were manually lowered from {configured} to {votes}.",
            configured=cluster.lowered.configured,
            votes=cluster.lowered.votes,
        )
        yield Reason("warning", "lowered", Message("Expected votes are lowered"), sentence)


def _store_reasons(cluster: ClusterState) -> Iterator[Reason]:
    store = cluster.store
    if store is None:
        return
    if store.trouble:
        short = Message("Configuration store error on {node}", node=cluster.local_node)
        yield Reason("bad", "store", short, store.trouble)
    elif not store.writable and (cluster.quorum is None or cluster.quorum.quorate):
        sentence = joined([Message("The configuration is read-only on {node}.", node=cluster.local_node), store.reason])
        yield Reason("warning", "store", Message("Read-only on {node}", node=cluster.local_node), sentence)
    who = listed(store.lagging, NAMES_MAX)
    if len(store.lagging) == 1:
        sentence = Message("{name} has not acknowledged configuration changes for over 10 s.", name=who)
        yield Reason("warning", "lagging", Message("{name} lags behind", name=who), sentence)
    elif store.lagging:
        sentence = Message("{names} have not acknowledged configuration changes for over 10 s.", names=who)
        yield Reason("warning", "lagging", Message("{names} lag behind", names=who), sentence)


def _node_reasons(cluster: ClusterState) -> Iterator[Reason]:
    for node in cluster.nodes:
        if node.online is False:
            sentence = Message("{name} is offline.", name=node.name)
            yield Reason("warning", "node", headline(sentence), sentence, node.since_s)
    unknown = [node for node in cluster.nodes if node.online is None]
    if unknown and cluster.quorum is not None:
        sentence = Message("The status of {names} is not known yet.", names=names(unknown))
        yield Reason("unknown", "node", Message("Status of {names} unknown", names=names(unknown)), sentence)


def _link_reasons(cluster: ClusterState) -> Iterator[Reason]:
    online = {node.node_id: node for node in cluster.nodes if node.online}
    down = {
        (state.link, *sorted((node.name, online[state.peer_id].name)))
        for node in online.values()
        for state in node.link_states
        if not state.connected and state.peer_id in online
    }
    if down:
        links = [Message("link {link} between {a} and {b}", link=link, a=a, b=b) for link, a, b in sorted(down)]
        short = Message("1 link is down") if len(down) == 1 else Message("{count} links are down", count=len(down))
        yield Reason("warning", "link", short, Message("Down: {links}.", links=listed(links, NAMES_MAX)))


def _certificate_and_clock_reasons(cluster: ClusterState, now_s: float) -> Iterator[Reason]:
    for node in cluster.nodes:
        ends_s = node.certificate_ends_s
        if ends_s is not None and ends_s - now_s < CERTIFICATE_S:
            sentence = certificate_ends(node.name, (ends_s - now_s) / DAY_S)
            yield Reason("bad" if ends_s <= now_s else "warning", "certificate", headline(sentence), sentence)
        if node.online and abs(node.clock_apart_s) >= CLOCK_APART_S:
            sentence = _clock_skew(node.name, node.clock_apart_s, cluster.local_node)
            yield Reason("warning", "clock", Message("Clock skew on {name}", name=node.name), sentence)


# --- sentences --------------------------------------------------------------------------------------------------------


def certificate_ends(name: str, left_days: float) -> str:
    if left_days <= 0:
        return Message("The certificate of {name} has expired.", name=name)
    if left_days < 1:
        return Message("The certificate of {name} expires within a day.", name=name)
    return Message("The certificate of {name} expires {in_days}.", name=name, in_days=in_days(int(left_days)))


def _clock_skew(name: str, skew_s: int, local: str) -> str:
    if skew_s > 0:
        return Message("The clock of {name} is {skew} s ahead of that of {other}.", name=name, skew=skew_s, other=local)
    return Message("The clock of {name} is {skew} s behind that of {other}.", name=name, skew=-skew_s, other=local)


def _healthy(cluster: ClusterState) -> str:
    count = len(cluster.nodes)
    nodes = Message("The only node is online") if count == 1 else Message("All {count} nodes are online", count=count)
    measured = any(node.link_states for node in cluster.nodes)
    sentence = Message("{nodes} and all links are up.", nodes=nodes) if measured else Message("{nodes}.", nodes=nodes)
    return joined([sentence, _vote_summary(cluster)])


def _vote_summary(cluster: ClusterState) -> str:
    if cluster.quorum is None:
        return ""
    parts, witness = [votes(cluster.quorum), _spare_votes(cluster.quorum)], cluster.witness
    if witness is not None and witness.votes == 1:
        parts.append(Message("The QDevice {host} provides 1 vote.", host=witness.host))
    elif witness is not None and witness.votes:
        parts.append(Message("The QDevice {host} provides {count} votes.", host=witness.host, count=witness.votes))
    return joined(parts)


def _not_quorate(quorum: Quorum, offline: list[NodeState]) -> str:
    missing = quorum.quorum - quorum.total_votes
    if missing > 1:
        until = Message("Configuration cannot be changed until {count} more votes return.", count=missing)
    elif missing == 1:
        until = Message("Configuration cannot be changed until 1 more vote returns.")
    else:
        until = Message("Configuration cannot be changed until quorum is restored.")
    return joined([votes(quorum), until, Message("Offline: {names}.", names=names(offline)) if offline else ""])
