"""What a proposed set of HA rules would do, from the master's rounds on a copy of its inputs."""

from __future__ import annotations

from collections.abc import AsyncIterator

from msgspec.structs import replace

from cluster.availability import master
from cluster.availability.affinities import affinities
from cluster.availability.outlook import with_running
from cluster.availability.rules import Rule
from cluster.control.preview_requests import Consequence
from cluster.message import Message
from cluster.node.availability.report import Report
from cluster.node.previews.exposure import newly_exposed


async def of_rule(report: Report, rules: tuple[Rule, ...], name: str) -> AsyncIterator[Consequence]:
    """`name` is the rule that differs from the stored ones. Each subject is a resource ID."""
    before = replace(report.inputs(), commands=(), uneven_s=0.0)
    after = replace(before, rules=rules)
    if conflicts := affinities(rules, before.hosts).dropped.get(name):
        yield {"level": "bad", "text": conflicts[0]}
        return
    anyway = {(move.sid, move.target) for move in master.decide(before).moves}
    moves = {move.sid: move for move in master.decide(after).moves if (move.sid, move.target) not in anyway}
    for sid, move in moves.items():
        if move.how == "migrate":
            yield {"level": "info", "subject": sid, "text": Message("Will migrate to {node}.", node=move.target)}
        else:
            text = Message("Will be shut down and restarted on {node}.", node=move.target)
            yield {"level": "warning", "subject": sid, "text": text}
    moved = {sid: replace(after.guests[sid], node=move.target, places=None) for sid, move in moves.items()}
    after = with_running(after, moved)
    for each in await newly_exposed(report, before, after, after.guests):
        yield each
