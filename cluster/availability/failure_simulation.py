"""Predicts the failover of HA guests if some nodes failed now, by running the master's rounds on a copy."""

from __future__ import annotations

from collections.abc import Set
from dataclasses import dataclass

from msgspec.structs import replace

from cluster.availability import master
from cluster.availability.inputs import Inputs
from cluster.message import Message

DISARMED = Message("High availability is disarmed.")
IN_ERROR = Message("The guest is in the error state. Fix the cause, then retry.")
DISABLED = Message("HA is disabled for the guest.")


@dataclass(frozen=True, slots=True)
class Prediction:
    sid: str
    source: str
    target: str  # empty if the guest would not fail over
    reason: str
    starts: bool
    copy_s: int = 0  # the Unix time of the target's replica


def predict(inputs: Inputs, failed: Set[str], fenceable: Set[str], *, has_majority: bool) -> list[Prediction]:
    """The outcome for each guest of the `failed` nodes, in placement order."""
    hosts = {name: replace(host, online=host.online and name not in failed) for name, host in inputs.hosts.items()}
    after_failure = replace(inputs, hosts=hosts, commands=(), uneven_s=0.0)
    revoked = master.decide(after_failure).status
    off = tuple(node for node in revoked.fences if node in fenceable and inputs.agent(node).is_active)
    outcome = master.decide(replace(after_failure, status=revoked, lapsed=tuple(revoked.fences), off=off))
    moves = {move.sid: move for move in outcome.moves if move.how == "recover"}
    predictions, no_quorum = [], _why_no_quorum(inputs, failed)
    for sid, service in outcome.status.service_status.items():
        guest, starts = inputs.guests[sid], inputs.resources[sid].state == "started"
        if guest.node not in failed:
            continue
        if has_majority and (move := moves.get(sid)):
            predictions.append(
                Prediction(sid, guest.node, move.target, move.reason, starts, guest.copies.get(move.target, 0))
            )
            continue
        reasons = {"fence": _why_not_fenced(inputs, sid, guest.node), "error": IN_ERROR, "stopped": DISABLED}
        reason = reasons.get(service.state, service.reason)
        reason = guest.tie if guest.places == () and service.state == "fence" else reason
        reason = DISARMED if inputs.status.disarm else reason if has_majority else no_quorum
        predictions.append(Prediction(sid, guest.node, "", reason, starts))
    return predictions


def _why_no_quorum(inputs: Inputs, failed: Set[str]) -> str:
    node, *others = sorted(failed) or [""]
    if others or not inputs.is_online(node):
        return Message("The remaining nodes have no quorum, so failover is not possible.")
    if len(inputs.hosts) == 1:
        return Message("There is no other node.")
    if all(host.online for host in inputs.hosts.values()):
        return Message("If {node} fails, the cluster loses quorum.", node=node)
    return Message("If {node} also fails, the cluster loses quorum.", node=node)


def _why_not_fenced(inputs: Inputs, sid: str, node: str) -> str:
    if sid in inputs.agent(node).guards:
        return Message("{node} has no watchdog or fence device, so failover requires manual confirmation.", node=node)
    return Message("The HA lease of {node} does not cover the guest yet.", node=node)
