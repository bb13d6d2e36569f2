"""What a proposed set of HA rules would do, from the master's rounds on a copy of its inputs."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator

from msgspec.structs import replace

from cluster.availability import master
from cluster.availability.affinities import affinities
from cluster.availability.outlook import with_running
from cluster.availability.rules import Rule
from cluster.control.preview_requests import Consequence
from cluster.message import Message
from cluster.node.availability.report import Report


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
    members = {sid for rule in rules if rule.name == name for sid in rule.resources} & after.guests.keys()
    for node in sorted({after.guests[sid].node for sid in members}):
        exposed = {each.sid for each in report.predict(before, {node}) if not each.target}
        for each in report.predict(after, {node}):
            if each.starts and not each.target and each.sid not in exposed:
                text = Message("After this change, the guest cannot fail over. {reason}", reason=each.reason)
                yield {"level": "warning", "subject": each.sid, "text": text}
        await asyncio.sleep(0)  # each node's simulation is a round over all guests
