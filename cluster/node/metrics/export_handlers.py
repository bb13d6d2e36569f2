"""The cluster's metrics under Proxmox VE's names, with a short history for collectors that poll rarely.

Every node receives the status of all others, so no request is forwarded.
"""

from __future__ import annotations

import asyncio
import time
import zlib
from collections import defaultdict, deque
from collections.abc import Callable, Mapping
from typing import Any

import msgspec

from cluster import codec
from cluster.control.metrics_requests import CurrentMetrics, EarlierMetrics, Reading
from cluster.guests.keys import Kind
from cluster.model import ClusterState, NodeState, Sample
from cluster.node.access import require
from cluster.node.dispatch import handles
from cluster.node.guests.status.rows import GuestRows
from cluster.node.lifecycle import NodeService

EVERY_S, READINGS_MAX = 60.0, 30
_NODE = {
    "uptime": "uptime", "cpu_avg1": "loadavg1", "cpu_avg5": "loadavg5", "cpu_avg15": "loadavg15", "cpu_max": "maxcpu",
    "cpu_current": "cpu", "cpu_iowait": "wait", "mem_total": "memtotal", "mem_used": "memused",
    "swap_total": "swaptotal", "swap_used": "swapused", "disk_total": "roottotal", "disk_used": "rootused",
}  # fmt: skip
_TRAFFIC = {"net_in": "netin_rate", "net_out": "netout_rate"}
_STOPPED = {"uptime": "uptime", "cpu_max": "cpus", "mem_total": "maxmem", "disk_total": "maxdisk"}
_VM = _STOPPED | {
    "cpu_current": "cpu", "mem_used": "mem", "disk_read": "diskread", "disk_write": "diskwrite", "net_in": "netin",
    "net_out": "netout",
}  # fmt: skip
_RUNNING = {Kind.MACHINE: _VM, Kind.CONTAINER: _VM | {"disk_used": "disk"}}


class MetricsExport(NodeService):
    def __init__(self, state: Callable[[], ClusterState | None], guests: GuestRows) -> None:
        self._state, self._guests = state, guests
        self._history: deque[tuple[int, bytes]] = deque(maxlen=READINGS_MAX)
        self._sampled_s: dict[int, float] = {}
        self._traffic: defaultdict[int, dict[str, float]] = defaultdict(lambda: dict.fromkeys(_TRAFFIC, 0))

    def on_sample(self, node_id: int, sample: Sample) -> None:
        """Nodes publish their traffic as rates, and collectors expect counters."""
        elapsed_s = sample.time_s - self._sampled_s.get(node_id, sample.time_s)
        self._sampled_s[node_id] = sample.time_s
        if 0 < elapsed_s < EVERY_S:
            for name, rate in _renamed(sample.values, _TRAFFIC).items():
                self._traffic[node_id][name] += round(rate * elapsed_s)

    async def watch(self) -> None:
        while True:
            await asyncio.sleep(EVERY_S)
            self.record(time.time())

    def record(self, now_s: float) -> None:
        self._history.appendleft((int(now_s), zlib.compress(codec.pack_msgpack(self._read(now_s)), 1)))

    @handles(CurrentMetrics, require.audit)
    async def current(self, request: CurrentMetrics) -> Reading:
        return self._read(time.time())

    @handles(EarlierMetrics, require.audit)
    async def earlier(self, request: EarlierMetrics) -> Reading | None:
        packed = next((data for time_s, data in self._history if time_s < request.before_s), None)
        return msgspec.msgpack.decode(zlib.decompress(packed), type=Reading) if packed else None

    def _read(self, now_s: float) -> Reading:
        nodes = state.nodes if (state := self._state()) else ()
        online = {each.name: each for each in nodes if each.online or each.local}
        objects = {each.name: self._of_node(each) if each.name in online else {} for each in nodes}
        for row in self._guests.select(online, now_s):
            if row["node"] in online:
                names = _RUNNING[Kind(row["type"])] if row["status"] == "running" else _STOPPED
                objects[row["node"]][f"{row['type']}/{row['vmid']}"] = _renamed(row, names)
        return {"time_s": int(now_s), "local_node": self._guests.node, "nodes": objects}

    def _of_node(self, node: NodeState) -> dict[str, dict[str, float]]:
        own = _renamed(node.sample.values, _NODE) | self._traffic[node.node_id] if node.sample else {}
        return {f"node/{node.name}": own} | {
            f"storage/{node.name}/{each.name}": {"disk_total": each.total, "disk_used": each.used}
            for each in node.storages
            if each.active
        }


def _renamed(values: Mapping[str, Any], names: Mapping[str, str]) -> dict[str, float]:
    return {exported: values[own] for exported, own in names.items() if own in values}
