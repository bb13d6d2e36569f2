"""Reads the resource usage of this node and its guests for `cluster/alerts/usage_conditions.py`."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator

from cluster.alerts.usage_conditions import Reading, guest_readings, node_readings
from cluster.model import NodeState
from cluster.node.guests.config.files import GuestFiles
from cluster.node.guests.status.listing import cores_and_memory, whole


def readings(node: NodeState, files: GuestFiles) -> Iterator[Reading]:
    yield from node_readings(node.sample)
    host_cpus = int(node.sample.values.get("maxcpu", 0)) if node.sample else 0
    for state in (each for each in node.machines if files.is_here(each.guest_id)):
        values = files.settings(state.guest_id)
        vcpus, memory = cores_and_memory(values)
        cpus: float = whole(values.get("cores"), host_cpus) if files.is_container(state.guest_id) else vcpus
        with contextlib.suppress(ValueError):
            cpus = min(cpus, float(values.get("cpulimit", 0)) or cpus)
        yield from guest_readings(state, cpus, memory)
