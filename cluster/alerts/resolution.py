"""Decides whether an alert that is no longer reported may still apply. Pure."""

from __future__ import annotations

from cluster.alerts.condition import Condition
from cluster.alerts.settings import Settings
from cluster.alerts.usage_conditions import EASED
from cluster.model import NodeState

RETURN_S = 180.0  # for a node that has returned to repeat its checks
# An outage of their node does not end these.
LASTING = {
    "disk", "storage-full", "storage-health", "certificate", "renewal-failed", "backup-failed", "backup-unproven",
    "replication-failed", "snapshot-failed", "guest-filesystem", "metrics-failed",
}  # fmt: skip


def may_persist(
    condition: Condition, node: NodeState | None, settings: Settings, raised_s: float, now_s: float
) -> bool:
    """`node` has the condition's guest now, or else has reported it. It is None if either no longer exists."""
    kind, guest_id = condition.kind, condition.guest
    if node is None or kind not in LASTING or settings.is_off(kind):
        return False
    if kind == "guest-filesystem":
        measured = next((each.file_system for each in node.machines if each.guest_id == guest_id), None)
        return measured is None or 100 * measured.fraction >= settings.thresholds[kind] * EASED
    is_only_reporter = bool(guest_id) or condition.key.split("/")[1:2] == [node.name]
    has_just_returned = node.since_s is not None and max(raised_s, now_s - RETURN_S) < node.since_s <= now_s
    return is_only_reporter and (has_just_returned or not (node.local or node.online))
