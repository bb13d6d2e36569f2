"""Detects the alert conditions that this node can see, about itself and about other nodes. Pure."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass

import msgspec

from cluster.alerts.condition import Condition
from cluster.alerts.link_conditions import link_conditions
from cluster.alerts.sender import has_quorum
from cluster.alerts.storage_conditions import storage_conditions
from cluster.health import partial_partition
from cluster.health.summary import certificate_ends
from cluster.message import Message, clipped
from cluster.model import ClusterState

KINDS = {
    "quorum-lost": Message("Quorum lost"),
    "node-gone": Message("Node offline"),
    "link-down": Message("Link down"),
    "partial-partition": Message("Partial network partition"),
    "latency": Message("High link latency"),
    "store-read-only": Message("Configuration read-only"),
    "disk": Message("Disk failing or full"),
    "storage-full": Message("Storage filling up"),
    "storage-health": Message("Storage degraded"),
    "ceph-health": Message("Ceph health warning"),
    "certificate": Message("Certificate expiring"),
    "clock": Message("Clock skew"),
    "witness-gone": Message("QDevice offline"),
    "task-failed": Message("Task failed"),
    "configuration": Message("Invalid corosync.conf"),
    "backup-failed": Message("Backup job failed"),
    "backup-unproven": Message("Guests without a verified backup"),
    "replication-failed": Message("Replication failed"),
    "ha-failed": Message("HA guest not running"),
    "ha-unprotected": Message("HA failover not possible"),
    "guest-stray": Message("Guest on the wrong node"),
    "update-failed": Message("Rolling update stopped"),
    "renewal-failed": Message("Certificate renewal failed"),
    "snapshot-failed": Message("Snapshot schedule failed"),
    "metrics-failed": Message("Sending metrics failed"),
    "node-cpu": Message("High node CPU usage"),
    "node-memory": Message("High node memory usage"),
    "guest-cpu": Message("High guest CPU usage"),
    "guest-memory": Message("High guest memory usage"),
    "guest-filesystem": Message("Guest file system filling up"),
    "guest-stopped": Message("Guest stopped unexpectedly"),
}
SEVERITIES = ("info", "warning", "critical")
# The default severity of every other kind is warning.
CRITICAL = {
    "quorum-lost", "node-gone", "partial-partition", "store-read-only", "disk", "storage-health", "configuration",
    "ha-failed", "guest-stray", "guest-stopped",
}  # fmt: skip
# Hundreds of these can occur at once. They must not crowd out the alerts about the cluster.
NUMEROUS = {"guest-cpu", "guest-memory", "guest-filesystem", "snapshot-failed"}
ONCE = {"task-failed", "guest-stopped"}
USAGE_PERCENT = {"node-cpu": 90, "node-memory": 95, "guest-cpu": 95, "guest-memory": 90, "guest-filesystem": 90}
DURATIONS = dict.fromkeys(("node-cpu", "node-memory", "guest-cpu", "guest-memory"), 15)  # minutes
DISK_EASED_PERCENT = 2.0  # hysteresis: the alert ends this far below its threshold
THRESHOLDS = {"latency": 10, "disk": 95, "storage-full": 90, "certificate": 14, "clock": 10}  # ms, %, %, days, s
THRESHOLDS |= USAGE_PERCENT
SENTENCE_CHARACTERS_MAX = 400
WITNESS_S = 15.0  # the time that a new or returning QDevice may take to connect


@dataclass(frozen=True, slots=True)
class Facts:
    """Inputs that are not in the cluster state. `of_services` are conditions that other services report."""

    now_s: float
    disk_percent: float | None = None
    certificate_days: float | None = None
    of_services: tuple[Condition, ...] = ()


def conditions(
    state: ClusterState, facts: Facts, thresholds: Mapping[str, float], before: Collection[str] = ()
) -> tuple[Condition, ...]:
    """`before` has the keys of the previous conditions, for hysteresis."""
    found = (*_own(state, facts, thresholds, before), *_others(state, facts, thresholds, before), *facts.of_services)
    return tuple(msgspec.structs.replace(one, sentence=clipped(one.sentence, SENTENCE_CHARACTERS_MAX)) for one in found)


def _own(
    state: ClusterState, facts: Facts, thresholds: Mapping[str, float], before: Collection[str]
) -> Iterator[Condition]:
    me, quorum, store = state.local_node, state.quorum, state.store
    full_percent = thresholds["disk"] - (DISK_EASED_PERCENT if f"disk/{me}" in before else 0)
    if state.configuration_fault:
        yield _one("configuration", me, state.configuration_fault, "corosync.conf")
    if state.partition is not None and not state.is_withdrawn(me):
        yield _one("partial-partition", me, partial_partition.describe(state.partition), state.name)
    if quorum is not None and not quorum.quorate:
        sentence = Message(
            "{node} has lost quorum: {votes} of {expected} votes, {needed} needed.",
            node=me,
            votes=quorum.total_votes,
            expected=quorum.expected_votes,
            needed=quorum.quorum,
        )
        yield _one("quorum-lost", me, sentence)
    elif quorum is not None and not has_quorum(state):
        yield _one("quorum-lost", me, Message("{node} has no majority. Its expected votes were lowered.", node=me))
    elif store is not None and not store.writable:
        sentence = Message("The configuration on {node} is read-only. {reason}", node=me, reason=store.reason)
        yield _one("store-read-only", me, sentence)
    if store is not None and store.trouble:
        yield _one("disk", me, Message("{node}: {problem}", node=me, problem=store.trouble))
    elif facts.disk_percent is not None and facts.disk_percent >= full_percent:
        sentence = Message("The disk of {node} is {percent} % full.", node=me, percent=f"{facts.disk_percent:.0f}")
        yield _one("disk", me, sentence)
    if (own := state.node(me)) is not None:
        yield from storage_conditions(me, own.storages, thresholds["storage-full"], before)
    yield from _witness(state, facts)
    if facts.certificate_days is not None and facts.certificate_days < thresholds["certificate"]:
        yield _one("certificate", me, certificate_ends(me, facts.certificate_days))


def _witness(state: ClusterState, facts: Facts) -> Iterator[Condition]:
    witness = state.witness
    if witness is None or not witness.host or witness.resting:
        return
    own = dict(witness.seen).get(state.local_node)
    if own is None or own.connected or own.since_s is None or facts.now_s - own.since_s < WITNESS_S:
        return
    counts = Message("Its vote still counts.") if witness.votes else Message("Its vote is missing.")
    sentence = Message(
        "QDevice {host} is unreachable from {local_node}. {counts}",
        host=witness.host,
        local_node=state.local_node,
        counts=counts,
    )
    yield _one("witness-gone", state.local_node, sentence, witness.host)


def _others(
    state: ClusterState, facts: Facts, thresholds: Mapping[str, float], before: Collection[str]
) -> Iterator[Condition]:
    names = {node.node_id: node for node in state.nodes}
    own = state.node(state.local_node)
    for node in state.nodes:
        if not node.local and node.online is False:
            offline = Message("Node {name} is offline.", name=node.name)
            unseen = Message("{node} has no cluster connection to {name}.", node=state.local_node, name=node.name)
            yield _one("node-gone", node.name, offline if has_quorum(state) else unseen)
        elif not node.local and node.online and node.sample is not None:
            apart_s = node.clock_apart_s
            if abs(apart_s) > thresholds["clock"]:
                sentence = Message(
                    "The clocks of {name} and {other} differ by {seconds} s.",
                    name=node.name,
                    other=state.local_node,
                    seconds=f"{abs(apart_s):.0f}",
                )
                yield _one("clock", node.name, sentence)
    if own is not None:
        yield from link_conditions(state.local_node, own.link_states, names, thresholds["latency"], before)


def _one(kind: str, node: str, sentence: str, about: str = "") -> Condition:
    return Condition(f"{kind}/{about or node}", kind, node, sentence)
