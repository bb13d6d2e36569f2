"""Why this node is read-only and what to do about it. Pure; `templates/shell/_read_only.html` shows the banner."""

from __future__ import annotations

from dataclasses import dataclass

from django.utils.translation import gettext, ngettext

from cluster.health import partial_partition
from cluster.health.summary import names, votes
from cluster.model import ClusterState, NodeState, Quorum
from datacenter.language.translation import translate


@dataclass(frozen=True, slots=True)
class ReadOnly:
    """`missing` are the offline nodes, and `step` is the next safe action."""

    level: str
    headline: str
    reason: str
    missing: tuple[NodeState, ...]
    step: str
    full_node: str = ""  # the banner links to this node's disk usage


def read_only(cluster: ClusterState) -> ReadOnly | None:
    """None while this node is writable, or while the state of its store is unknown."""
    if cluster.store is None or cluster.store.writable:
        return None
    missing = tuple(node for node in cluster.nodes if node.online is False)
    if cluster.store.trouble and cluster.store.disk_full:
        headline = gettext("Disk full: this node is read-only.")
        step = gettext(
            "Delete ISO images or backups, or delete other files in the node's shell. "
            "Then resume any VM that was paused for lack of space."
        )
        return ReadOnly("bad", headline, translate(cluster.store.trouble), missing, step, full_node=cluster.local_node)
    if cluster.store.trouble:
        headline = gettext("Configuration store error: this node is read-only.")
        step = gettext("Fix the cause. The node then recovers automatically within 30 seconds.")
        return ReadOnly("bad", headline, translate(cluster.store.trouble), missing, step)
    if not cluster.in_cluster:
        step = gettext("Check this node's log and disk, then restart quire-node.")
        return ReadOnly("bad", gettext("This node is read-only."), translate(cluster.store.reason), (), step)
    if cluster.partition is not None and cluster.is_withdrawn(cluster.local_node):
        headline = gettext("Partial network partition: this node has withdrawn and is read-only.")
        step = gettext("Repair the network. The node then rejoins automatically.")
        return ReadOnly("bad", headline, translate(partial_partition.describe(cluster.partition)), (), step)
    if cluster.quorum is None:
        headline = gettext("No cluster connection: this node is read-only.")
        problem = translate(cluster.problem) or gettext("The cluster engine is not responding.")
        step = gettext("Check that corosync is running on this node. The node then reconnects automatically.")
        return ReadOnly("bad", headline, problem, missing, step)
    return _without_majority(cluster, cluster.quorum, translate(cluster.store.reason), missing)


def _without_majority(cluster: ClusterState, quorum: Quorum, reason: str, missing: tuple[NodeState, ...]) -> ReadOnly:
    configured, count = sum(node.votes for node in cluster.nodes), translate(votes(quorum))
    present = sum(node.votes for node in cluster.nodes if node.online)
    if not quorum.quorate:
        headline, reason = gettext("No quorum: this node is read-only."), count
        goal = _missing_votes(quorum.quorum - quorum.total_votes)
    elif missing and quorum.expected_votes < configured:
        headline = gettext("This node is read-only despite the lowered expected votes.")
        reason = gettext("{votes} The cluster has {configured} configured votes.").format(
            votes=count, configured=configured
        )
        goal = gettext("Configuration changes need a majority of the configured votes.")
    elif missing and "Qdevice" in quorum.flags and present * 2 <= configured:
        headline = gettext("This node is read-only despite the QDevice's vote.")
        reason += " " + gettext("The QDevice provides quorum, but has no copy of the configuration.")
        goal = gettext("Configuration changes need a majority of the configured votes.")
    else:
        step = gettext("No action is needed while the node synchronizes. If this persists, check its log.")
        return ReadOnly("warning", gettext("This node is not writable yet."), reason or count, missing, step)
    steps = (_repair(missing), goal, _if_lost(missing, has_half=present * 2 >= configured))
    return ReadOnly("bad", headline, reason, missing, " ".join(filter(None, steps)))


def _repair(missing: tuple[NodeState, ...]) -> str:
    if not missing:
        return gettext("Repair the links between the nodes.")
    return gettext("Start {names}, or repair the links.").format(names=translate(names(missing)))


def _missing_votes(count: int) -> str:
    """Bringing nodes back is always safe; lowering the expected votes is not."""
    warning = gettext("Lower the expected votes only if the missing nodes are powered off.")
    if count <= 0:
        return warning
    needed = ngettext("Quorum needs {number} more vote.", "Quorum needs {number} more votes.", count)
    return f"{needed.format(number=count)} {warning}"


def _if_lost(missing: tuple[NodeState, ...], *, has_half: bool) -> str:
    """Half of the votes hold every acknowledged change, so they may continue alone. Fewer may not."""
    if not missing:
        return ""
    if not has_half:
        advice = gettext("If {names} are permanently lost, leave the cluster and create a new one from this node.")
    elif len(missing) == 1:
        advice = gettext("If {names} is permanently lost, remove it on the Cluster page.")
    else:
        advice = gettext("If one of {names} is permanently lost, remove it on the Cluster page.")
    return advice.format(names=translate(names(missing)))
