"""Why this node is read-only and what to do about it. Pure; `templates/shell/_read_only.html` shows the banner."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Literal

from django.utils.translation import gettext, ngettext

from cluster.health import partial_partition
from cluster.health.summary import names, votes
from cluster.model import ClusterState, NodeState, Quorum
from datacenter.language.translation import translate

Advice = Literal[
    "disk-full", "store-error", "removed", "not-listed", "keys-refused", "address-changed", "withdrawn", "no-corosync",
    "no-quorum", "synchronizing",
]  # fmt: skip


@dataclass(frozen=True, slots=True)
class ReadOnly:
    """`missing` are the offline nodes, and `step` is the next safe action. The campaign carries out each `advice`."""

    advice: Advice
    headline: str
    reason: str
    missing: tuple[NodeState, ...]
    step: str
    full_node: str = ""  # the banner links to this node's disk usage

    @property
    def level(self) -> str:
        return "warning" if self.advice == "synchronizing" else "bad"

    @property
    def offers_repair(self) -> bool:
        return self.advice in ("address-changed", "no-quorum")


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
        return ReadOnly("disk-full", headline, translate(cluster.store.trouble), missing, step, cluster.local_node)
    if cluster.store.trouble:
        headline = gettext("Configuration store error: this node is read-only.")
        step = gettext("Fix the cause. The node then recovers automatically within 30 seconds.")
        return ReadOnly("store-error", headline, translate(cluster.store.trouble), missing, step)
    if not cluster.in_cluster:
        return _synchronizing(translate(cluster.store.reason), ())
    if excluded := _excluded(cluster, missing):
        return excluded
    if cluster.partition is not None and cluster.is_withdrawn(cluster.local_node):
        headline = gettext("Partial network partition: this node has withdrawn and is read-only.")
        step = gettext("Repair the network. The node then rejoins automatically.")
        return ReadOnly("withdrawn", headline, translate(partial_partition.describe(cluster.partition)), (), step)
    if cluster.quorum is None:
        headline = gettext("No cluster connection: this node is read-only.")
        problem = translate(cluster.problem) or gettext("The cluster engine is not responding.")
        step = gettext("Check that corosync is running on this node. The node then reconnects automatically.")
        return ReadOnly("no-corosync", headline, problem, missing, step)
    return _without_majority(cluster, cluster.quorum, translate(cluster.store.reason), missing)


def _excluded(cluster: ClusterState, missing: tuple[NodeState, ...]) -> ReadOnly | None:
    """The causes that keep this node out although the other nodes may be running."""
    problem = translate(cluster.problem)
    if cluster.exclusion == "removed":
        step = gettext("On the Cluster page, click More → Leave cluster.")
        return ReadOnly("removed", gettext("This node is no longer a member, and is read-only."), problem, (), step)
    if cluster.exclusion == "not-listed":
        step = gettext("On a member, restore this node's entry in corosync.conf under Config Files.")
        return ReadOnly("not-listed", gettext("This node is not listed, and is read-only."), problem, (), step)
    if note := next((each for each in cluster.host_notes if each.kind == "link-address"), None):
        headline = gettext("A link address has changed: this node is read-only.")
        step = gettext("The node rejoins automatically once corosync.conf has its addresses.")
        return ReadOnly("address-changed", headline, translate(note.sentence), (), step)
    if cluster.exclusion == "keys-refused":
        step = gettext(
            "If a node has started from an earlier copy of its disk, copy authkey and corosync.conf in /etc/corosync "
            "to it from a current member, and restart its corosync. If a node was removed, click Leave cluster on it."
        )
        step = f"{step} {_if_lost(missing, has_half=_has_half(cluster))}".strip()
        return ReadOnly("keys-refused", gettext("The cluster keys differ: this node is read-only."), problem, (), step)
    return None


def _synchronizing(reason: str, missing: tuple[NodeState, ...]) -> ReadOnly:
    step = gettext("No action is needed while the node synchronizes. If this persists, check its log.")
    return ReadOnly("synchronizing", gettext("This node is not writable yet."), reason, missing, step)


def _has_half(cluster: ClusterState) -> bool:
    return 2 * sum(node.votes for node in cluster.nodes if node.online) >= sum(node.votes for node in cluster.nodes)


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
        return _synchronizing(reason or count, missing)
    steps = (_repair(missing), goal, _if_lost(missing, has_half=_has_half(cluster)))
    return ReadOnly("no-quorum", headline, reason, missing, " ".join(filter(None, steps)))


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
