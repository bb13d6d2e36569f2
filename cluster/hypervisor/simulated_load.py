"""The load of a simulated guest. Pure: the same guest ID and time always give the same values, on every node.

A rate is a sum of sine waves, so its integral is exact and counters never decrease, however rarely they are read.
"""

from __future__ import annotations

import math
import random
from dataclasses import dataclass

# Period in seconds and amplitude. The amplitudes add up to less than 1, so that a rate stays positive.
WAVES = ((270_000, 0.08), (86_400, 0.26), (19_100, 0.1), (2_830, 0.12), (610, 0.12), (170, 0.1), (47, 0.1), (13, 0.1))
SPREAD = 17  # percent; gives guests with adjacent IDs different loads


@dataclass(frozen=True, slots=True)
class Consumed:
    """What a guest used during a period: CPU seconds and bytes."""

    cpu_s: float
    net_in: float
    net_out: float
    disk_read: float
    disk_written: float


class Workload:
    """`memory` is the guest's configured memory in bytes."""

    def __init__(self, guest_id: int, cores: int, memory: int) -> None:
        self._cores, self._memory = cores, memory
        self._weight = guest_id * SPREAD % 100 / 100
        generator = random.Random(guest_id)
        self._cpu_phases = [generator.uniform(0, math.tau) for _ in WAVES]
        self._io_phases = [generator.uniform(0, math.tau) for _ in WAVES]

    def between(self, start_s: float, end_s: float) -> Consumed:
        busy_s, io_s = _integral(self._cpu_phases, start_s, end_s), _integral(self._io_phases, start_s, end_s)
        level = 0.03 + 0.47 * self._weight**2
        return Consumed(
            cpu_s=busy_s * level * self._cores,
            net_in=(busy_s + io_s) * level * 2e6,
            net_out=busy_s * level * 3e6,
            disk_read=io_s * level * 5e6,
            disk_written=(busy_s + io_s) * level * 1e6,
        )

    def memory_used(self, now_s: float) -> int:
        recent = _integral(self._cpu_phases, now_s - 30, now_s) / 30
        return int(self._memory * (0.2 + 0.55 * self._weight + 0.08 * recent))


def _integral(phases: list[float], start_s: float, end_s: float) -> float:
    """Of a rate whose mean is 1."""
    total = end_s - start_s
    for (period_s, amplitude), phase in zip(WAVES, phases, strict=True):
        speed = math.tau / period_s
        total += amplitude / speed * (math.cos(speed * start_s + phase) - math.cos(speed * end_s + phase))
    return total
