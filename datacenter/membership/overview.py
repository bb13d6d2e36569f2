"""The status tiles of the Cluster page: quorum, fault tolerance, links and QDevice. Pure."""

from __future__ import annotations

from dataclasses import dataclass
from itertools import accumulate

from django.utils.translation import gettext, ngettext

from cluster.model import ClusterState
from datacenter.language.translation import translate
from datacenter.membership.link_cells import LATENCY_WARM_US, milliseconds
from datacenter.membership.witness_words import standing


@dataclass(frozen=True, slots=True)
class Tile:
    label: str
    value: str
    note: str
    level: str = ""
    suffix: str = ""


def tiles(cluster: ClusterState) -> list[Tile]:
    return [quorum_tile(cluster), tolerance_tile(cluster), links_tile(cluster), qdevice_tile(cluster)]


def quorum_tile(cluster: ClusterState) -> Tile:
    label, quorum = gettext("Quorum"), cluster.quorum
    if quorum is None:
        problem = translate(cluster.problem) or gettext("The cluster engine is not responding.")
        return Tile(label, gettext("Unknown"), problem, "warning")
    note = ngettext(
        "{present} of {expected} vote, {needed} needed",
        "{present} of {expected} votes, {needed} needed",
        quorum.expected_votes,
    ).format(present=quorum.total_votes, expected=quorum.expected_votes, needed=quorum.quorum)
    if quorum.quorate:
        return Tile(label, gettext("Quorate"), note, "good")
    return Tile(label, gettext("No quorum"), note, "bad")


def tolerance_tile(cluster: ClusterState) -> Tile:
    label, quorum = gettext("Fault tolerance"), cluster.quorum
    if quorum is None or not quorum.quorate:
        return Tile(label, "–", gettext("Requires quorum"))
    votes = [node.votes for node in cluster.nodes if node.online]
    count = _tolerated_failures(votes, quorum.total_votes - quorum.quorum)
    if not count:
        level = "warning" if len(cluster.nodes) > 1 else ""
        return Tile(label, gettext("None"), gettext("A single node failure can break quorum"), level)
    value = ngettext("{number} node", "{number} nodes", count).format(number=count)
    # A QDevice votes for quorum only. Configuration changes need a majority of the nodes' own votes.
    majority = sum(node.votes for node in cluster.nodes) // 2 + 1
    if _tolerated_failures(votes, sum(votes) - majority) < count:
        note = ngettext(
            "can fail; the configuration then becomes read-only",
            "can fail; the configuration then becomes read-only",
            count,
        )
        return Tile(label, value, note)
    return Tile(label, value, ngettext("can fail without losing quorum", "can fail without losing quorum", count))


def _tolerated_failures(votes: list[int], spare_votes: int) -> int:
    """In the worst case the nodes with the most votes fail first. One node has to remain."""
    return sum(lost <= spare_votes for lost in accumulate(sorted(votes, reverse=True)[:-1]))


def links_tile(cluster: ClusterState) -> Tile:
    """Counts each link between two nodes once. It is up unless one of its ends reports it down."""
    label, is_up, latency_us = gettext("Links"), dict[tuple[int, int, int], bool](), -1
    for node in cluster.nodes:
        for state in node.link_states if node.online else ():
            key = min(node.node_id, state.peer_id), max(node.node_id, state.peer_id), state.link
            is_up[key] = is_up.get(key, True) and state.connected
            if state.connected and state.latency_us is not None:
                latency_us = max(latency_us, state.latency_us)
    if not is_up:
        return Tile(label, "–", gettext("No other nodes yet") if len(cluster.nodes) < 2 else gettext("No data yet"))
    up = sum(is_up.values())
    note = gettext("Highest latency {latency}").format(latency=milliseconds(latency_us)) if latency_us >= 0 else ""
    level = "warning" if up < len(is_up) or latency_us >= LATENCY_WARM_US else ""
    return Tile(label, str(up), note, level, gettext("of {total} up").format(total=len(is_up)))


def qdevice_tile(cluster: ClusterState) -> Tile:
    if cluster.witness is not None and cluster.witness.host:
        state = standing(cluster)
        return Tile("QDevice", state.word, cluster.witness.host, "" if state.level == "plain" else state.level)
    if len(cluster.nodes) % 2:
        return Tile("QDevice", gettext("Not configured"), gettext("Not needed with an odd node count"))
    return Tile("QDevice", gettext("Not configured"), gettext("Recommended with an even node count"))
