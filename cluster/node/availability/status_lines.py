"""The rows of `ha-manager status`, in the order and wording that API clients expect."""

from __future__ import annotations

import time
from collections.abc import Iterator

from cluster.availability.inputs import Inputs


def status_lines(inputs: Inputs, display_states: dict[str, str], *, quorate: bool) -> Iterator[dict[str, str | int]]:
    """Clients take an old timestamp for a dead node, so an online node's row gets the current time."""
    local, status = inputs.master, inputs.status
    quorum = "OK" if quorate else f"No quorum on node '{local}'!"
    yield {"id": "quorum", "type": "quorum", "node": local, "status": quorum, "quorate": int(quorate)}

    def node_row(id_: str, type_: str, node: str, state: str, written_s: int) -> dict[str, str | int]:
        is_online = quorate and inputs.is_online(node)
        at_s, state = (inputs.now_s, state) if is_online else (written_s, "old timestamp - dead?")
        return {
            "id": id_,
            "type": type_,
            "node": node,
            "status": f"{node} ({state}, {time.ctime(at_s)})",
            "timestamp": at_s,
        }

    if status.master_node:
        yield node_row("master", "master", status.master_node, "active" if display_states else "idle", status.timestamp)
    has_lease = any(agent.is_active for agent in inputs.agents.values())
    armed = status.disarm.state if status.disarm else "armed" if has_lease else "standby"
    mode = {"resource_mode": status.disarm.mode} if status.disarm else {}
    yield {
        "id": "fencing",
        "type": "fencing",
        "node": status.master_node or local,
        "status": armed,
        "armed-state": armed,
        **mode,
    }
    if not status.master_node:
        return
    for node, agent in inputs.agents.items():
        state = ("active" if agent.is_active else "idle") if agent.mode == "active" else f"{agent.mode} mode"
        watchdog = "active" if agent.watchdog_s else "released" if agent.mode == "disarm" else "standby"
        if node in inputs.hosts:
            yield node_row(f"lrm:{node}", "lrm", node, f"{state}, watchdog {watchdog}", agent.timestamp)
    for sid, state in sorted(display_states.items()):
        resource, service = inputs.resources[sid], status.service_status.get(sid)
        node = service.node if service else inputs.guests[sid].node if sid in inputs.guests else "---"
        yield {
            "id": f"service:{sid}",
            "type": "service",
            "sid": sid,
            "node": node,
            "status": f"{sid} ({node}, {state})",
            "state": state,
            "request_state": resource.state,
            "max_restart": resource.max_restart,
            "max_relocate": resource.max_relocate,
            "failback": int(resource.failback),
            **({"crm_state": service.state} if service else {}),
        }
