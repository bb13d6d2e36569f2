"""The rows of `ha-manager status`, in the order and wording that API clients expect."""

from __future__ import annotations

import time
from collections.abc import Iterator

from cluster.availability.situation import Situation


def status_lines(now: Situation, words: dict[str, str], *, quorate: bool) -> Iterator[dict[str, str | int]]:
    """`words` are the resources' states. Status files are written only on changes, and clients take an old timestamp
    for a dead node, so an online node gets the current time."""
    here, status = now.master, now.status
    quorum = "OK" if quorate else f"No quorum on node '{here}'!"
    yield {"id": "quorum", "type": "quorum", "node": here, "status": quorum, "quorate": int(quorate)}
    if not status.master_node:
        return

    def of_node(id_: str, type_: str, node: str, state: str, written_s: int) -> dict[str, str | int]:
        is_there = quorate and node in now.hosts and now.hosts[node].online
        at_s, state = (now.now_s, state) if is_there else (written_s, "old timestamp - dead?")
        return {
            "id": id_,
            "type": type_,
            "node": node,
            "status": f"{node} ({state}, {time.ctime(at_s)})",
            "timestamp": at_s,
        }

    yield of_node("master", "master", status.master_node, "active" if words else "idle", status.timestamp)
    is_held = any(agent.is_active for agent in now.agents.values())
    armed = status.disarm.state if status.disarm else "armed" if is_held else "standby"
    mode = {"resource_mode": status.disarm.mode} if status.disarm else {}
    yield {
        "id": "fencing",
        "type": "fencing",
        "node": status.master_node,
        "status": armed,
        "armed-state": armed,
        **mode,
    }
    for node, agent in now.agents.items():
        state = ("active" if agent.is_active else "idle") if agent.mode == "active" else f"{agent.mode} mode"
        watchdog = "active" if agent.watchdog_s else "released" if agent.mode == "disarm" else "standby"
        if node in now.hosts:
            yield of_node(f"lrm:{node}", "lrm", node, f"{state}, watchdog {watchdog}", agent.timestamp)
    for sid, word in sorted(words.items()):
        resource, service = now.resources[sid], status.service_status.get(sid)
        node = service.node if service else now.guests[sid].node if sid in now.guests else "---"
        yield {
            "id": f"service:{sid}",
            "type": "service",
            "sid": sid,
            "node": node,
            "status": f"{sid} ({node}, {word})",
            "state": word,
            "request_state": resource.state,
            "max_restart": resource.max_restart,
            "max_relocate": resource.max_relocate,
            "failback": int(resource.failback),
            **({"crm_state": service.state} if service else {}),
        }
