"""/quire/health: how the cluster is, why, and what could be arranged better; the same as pages and `pvecm status`."""

from __future__ import annotations

import time
from typing import Any

from cluster import codec
from cluster.health.advice import advice
from cluster.health.summary import health
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, NoParameters, Row
from datacenter.api.monitoring.snapshot import cluster_state
from datacenter.api.permission import AUDIT


class ReasonRow(Row):
    """A reason for the health status. `since_s` is a Unix timestamp, or null if unknown."""

    level: str
    kind: str
    short: str
    sentence: str
    since_s: float | None


class AdviceRow(Row):
    code: str
    title: str
    sentence: str
    step: str


class HealthRow(Row):
    """The health status. `level` is good, warning, bad, unknown, or plain for a standalone node. `reasons` is sorted by
    severity, most severe first."""

    level: str
    word: str
    sentence: str
    reasons: list[ReasonRow]
    advice: list[AdviceRow]


async def tell(_call: Call, _asked: NoParameters) -> dict[str, Any]:
    state, now_s = await cluster_state(), time.time()
    found: dict[str, Any] = codec.to_builtins(health(state, now_s))
    return found | {"advice": codec.to_builtins(advice(state, now_s))}


ENDPOINTS = (
    Endpoint(
        "GET", "/quire/health", "Get the cluster health status, with reasons and recommendations.", tell, AUDIT,
        returns=HealthRow,
    ),
)  # fmt: skip
