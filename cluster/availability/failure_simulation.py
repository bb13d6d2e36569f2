"""Predicts the failover of HA guests if some nodes failed now, by running the master's rounds on a copy."""

from __future__ import annotations

from collections.abc import Set
from dataclasses import dataclass

from msgspec.structs import replace

from cluster.availability import master
from cluster.availability.situation import Situation
from cluster.availability.status import UNHEARD
from cluster.message import Message

NO_MAJORITY = Message("The remaining nodes have no quorum, so failover is not possible.")
DISARMED = Message("High availability is disarmed.")
IN_ERROR = Message("The guest is in the error state. Fix the cause, then retry.")
DISABLED = Message("HA is disabled for the guest.")


@dataclass(frozen=True, slots=True)
class Prediction:
    """`target` is empty if the guest would stay; `reason` explains either case. `copy_s` is its replica's time."""

    sid: str
    source: str
    target: str
    reason: str
    starts: bool
    copy_s: int = 0


def predict(now: Situation, dead: Set[str], switchable: Set[str], *, has_majority: bool) -> list[Prediction]:
    """For the guests of the `dead` nodes, in placement order."""
    hosts = {name: replace(host, online=host.online and name not in dead) for name, host in now.hosts.items()}
    then = replace(now, hosts=hosts, commands=(), uneven_s=0.0)
    revoked = master.decide(then).status
    off = tuple(node for node in revoked.fences if node in switchable and now.agents.get(node, UNHEARD).is_active)
    outcome = master.decide(replace(then, status=revoked, lapsed=tuple(revoked.fences), off=off))
    moves = {move.sid: move for move in outcome.moves if move.how == "recover"}
    found = []
    for sid, service in outcome.status.service_status.items():
        guest, starts = now.guests[sid], now.resources[sid].state == "started"
        if guest.node not in dead:
            continue
        if has_majority and (move := moves.get(sid)):
            found.append(
                Prediction(sid, guest.node, move.target, move.reason, starts, guest.copies.get(move.target, 0))
            )
            continue
        reasons = {"fence": _unproven(now, sid, guest.node), "error": IN_ERROR, "stopped": DISABLED}
        reason = reasons.get(service.state, service.reason)
        reason = guest.tie if guest.places == () and service.state == "fence" else reason
        reason = DISARMED if now.status.disarm else reason if has_majority else NO_MAJORITY
        found.append(Prediction(sid, guest.node, "", reason, starts))
    return found


def _unproven(now: Situation, sid: str, node: str) -> str:
    if sid in now.agents.get(node, UNHEARD).guards:
        return Message("{node} has no watchdog or fence device, so failover requires manual confirmation.", node=node)
    return Message("The HA lease of {node} does not cover the guest yet.", node=node)
