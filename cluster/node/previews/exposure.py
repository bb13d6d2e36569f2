"""Finds the HA guests that can fail over now, and could not after a change."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable

from cluster.availability.inputs import Inputs
from cluster.control.preview_requests import Consequence
from cluster.message import Message
from cluster.node.availability.report import Report


async def newly_exposed(report: Report, before: Inputs, after: Inputs, sids: Iterable[str]) -> list[Consequence]:
    """Those among `sids`. Each subject is a resource ID."""
    reasons = await _exposed(report, after, before.guests.keys() & sids)
    already = await _exposed(report, before, set(reasons))
    return [lost_failover(sid, reason) for sid, reason in reasons.items() if sid not in already]


def lost_failover(sid: str, reason: str) -> Consequence:
    return failover_warning(reason) | {"subject": sid}


def failover_warning(reason: str) -> Consequence:
    """Without a subject, for the guest that is being changed."""
    text = Message("After this change, the guest cannot fail over. {reason}", reason=reason)
    return {"level": "warning", "text": text}


async def _exposed(report: Report, inputs: Inputs, sids: set[str]) -> dict[str, str]:
    found: dict[str, str] = {}
    for node in sorted({inputs.guests[sid].node for sid in sids}):
        found |= {
            each.sid: each.reason for each in report.predict(inputs, {node}) if each.sid in sids and not each.target
        }
        await asyncio.sleep(0)  # each node's simulation is a round over all guests
    return found
