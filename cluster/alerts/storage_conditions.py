"""Alerts about a node's storages: nearly full, full soon, or degraded. Pure."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator

from cluster.alerts.condition import Condition
from cluster.message import Message
from cluster.model import StorageState

EASED_PERCENT, EASED_DAYS = 2.0, 2  # hysteresis
FULL_WITHIN_DAYS = 7


def storage_conditions(
    node: str, storages: Iterable[StorageState], percent: float, before: Collection[str]
) -> Iterator[Condition]:
    """All nodes report a shared storage under the same key, so it raises one alert."""
    for each in (each for each in storages if each.active):
        subject = each.name if each.shared else f"{node}/{each.name}"
        name = each.name if each.shared else Message("{storage} on {node}", storage=each.name, node=node)
        if sentence := _filling(each, name, percent, is_raised=f"storage-full/{subject}" in before):
            yield Condition(f"storage-full/{subject}", "storage-full", node, sentence)
        if each.health not in ("", "HEALTH_WARN"):  # Ceph warns about much that needs no action
            sentence = Message("Storage {name} reports: {health}.", name=name, health=each.health)
            yield Condition(f"storage-health/{subject}", "storage-health", node, sentence)


def _filling(state: StorageState, name: str, percent: float, *, is_raised: bool) -> str:
    percent -= EASED_PERCENT * is_raised
    if (metadata := (state.metadata or 0) * 100) >= percent:
        return Message("The metadata of storage {name} is {percent} % full.", name=name, percent=f"{metadata:.0f}")
    if (used := 100 * state.used / max(state.used + state.available, 1)) >= percent:
        return Message("Storage {name} is {percent} % full.", name=name, percent=f"{used:.0f}")
    if state.full_in_days is not None and state.full_in_days <= FULL_WITHIN_DAYS + EASED_DAYS * is_raised:
        return Message("Storage {name} will be full in about {days} d.", name=name, days=max(state.full_in_days, 1))
    return ""
