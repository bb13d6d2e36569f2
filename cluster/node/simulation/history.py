"""A past for a pretended host: rows as its rings would hold them if it had been heard for a year."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping

from cluster.node.metrics.rings import COLUMNS, ROW, Ring, Shape
from cluster.node.simulation.figures import Host

PEAK = 1.15  # how far above its mean a step's greatest figure lies
VARIES = {"cpu", "wait", "loadavg1", "netin_rate", "netout_rate"}


async def fill(rings: Mapping[Shape, Ring], host: Host, now_s: float) -> None:
    """Only the computation runs in a thread, which outlives a cancellation: the event loop alone uses the rings."""
    for shape, ring in rings.items():
        for row in await asyncio.to_thread(_rows, shape, host, now_s):
            ring.put(row)


def _rows(shape: Shape, host: Host, now_s: float) -> list[bytes]:
    """From the ring's beginning to the step before this one, with a gap of two hours a week ago."""
    last = int(now_s) // shape.step_s * shape.step_s
    steps = range(max(last - shape.count * shape.step_s, shape.step_s), last, shape.step_s)
    return [_row(host, step, shape.step_s) for step in steps if not 0 < step - (now_s - 604800) < 7200]


def _row(host: Host, step: int, lasts_s: int) -> bytes:
    values = host.sample(step + lasts_s / 2).values
    means = [values[name] for name in COLUMNS]
    most = [values[name] * PEAK if name in VARIES else values[name] for name in COLUMNS]
    return ROW.pack(step, *means, *most)
