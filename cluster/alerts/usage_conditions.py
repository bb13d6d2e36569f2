"""Alerts about the CPU and memory usage of a node and its guests, and about the guests' file systems. Pure.

A sentence states the threshold and not the current value, so that the nodes need not exchange it again and again.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass

from cluster.alerts.condition import Condition
from cluster.alerts.settings import Settings
from cluster.events.task_text import guest_label
from cluster.message import Message
from cluster.model import MachineState, Sample

SMOOTHING_S = 60.0
EASED = 0.95  # hysteresis: the alert ends at this fraction of the threshold


@dataclass(frozen=True, slots=True)
class Reading:
    kind: str
    fraction: float
    guest_id: int = 0
    detail: str = ""


@dataclass(frozen=True, slots=True)
class _Series:
    percent: float
    at_s: float
    high_since_s: float | None = None


def node_readings(sample: Sample | None) -> Iterator[Reading]:
    values = sample.values if sample else {}
    if "cpu" in values:
        yield Reading("node-cpu", values["cpu"])
    if values.get("memtotal"):
        yield Reading("node-memory", values.get("memused", 0) / values["memtotal"])


def guest_readings(state: MachineState, cpus: float, memory: int) -> Iterator[Reading]:
    """Only the memory that a guest reports counts. Seen from the host, its file cache would look like used memory."""
    if state.run == "running" and cpus:
        yield Reading("guest-cpu", state.cpu_cores / cpus, state.guest_id)
    if state.memory and memory:
        yield Reading("guest-memory", state.memory / (state.memory_total or memory), state.guest_id)
    if state.file_system:
        yield Reading("guest-filesystem", state.file_system.fraction, state.guest_id, state.file_system.mountpoint)


class UsageConditions:
    def __init__(self, node: str) -> None:
        self._node = node
        self._series: dict[str, _Series] = {}

    def update(
        self, readings: Iterable[Reading], settings: Settings, now_s: float, is_raised: Callable[[str], bool]
    ) -> list[Condition]:
        """`is_raised` takes a key. An alert that is already raised, perhaps before a migration, needs no duration."""
        before, self._series, found = self._series, {}, []
        thresholds, durations = settings.thresholds, settings.durations
        for each in readings:
            key, percent = f"{each.kind}/{each.guest_id or self._node}", min(each.fraction, 1) * 100
            last, duration_s = before.get(key) or _Series(percent, now_s), 60 * durations.get(each.kind, 0)
            if duration_s:  # a short dip must not restart the duration
                percent = last.percent + (percent - last.percent) * min((now_s - last.at_s) / SMOOTHING_S, 1)
            if round(percent, 1) < thresholds[each.kind] * (EASED if is_raised(key) else 1):
                self._series[key] = _Series(percent, now_s)
                continue
            since_s = now_s if last.high_since_s is None else last.high_since_s
            self._series[key] = _Series(percent, now_s, since_s)
            if is_raised(key) or now_s - since_s >= duration_s:
                sentence = self._sentence(each, f"{thresholds[each.kind]:g}")
                found.append(Condition(key, each.kind, self._node, sentence, detail=each.detail))
        return found

    def _sentence(self, reading: Reading, percent: str) -> str:
        node, guest = self._node, guest_label(reading.guest_id, "")
        match reading.kind:
            case "node-cpu":
                return Message("The CPU usage of node {node} has reached {percent} %.", node=node, percent=percent)
            case "node-memory":
                return Message("The memory usage of node {node} has reached {percent} %.", node=node, percent=percent)
            case "guest-cpu":
                return Message("The CPU usage of {guest} has reached {percent} %.", guest=guest, percent=percent)
            case "guest-memory":
                return Message("The memory usage of {guest} has reached {percent} %.", guest=guest, percent=percent)
        return Message("A file system of {guest} is at least {percent} % full.", guest=guest, percent=percent)
