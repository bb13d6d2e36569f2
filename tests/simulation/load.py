"""The workload's timing: sparse background requests, and bursts around faults."""

from __future__ import annotations

import math
from dataclasses import dataclass
from typing import TYPE_CHECKING

from cluster.replica.operations import AnyOperation, Expect, Mkdir, Remove, Rename, Touch, Write, digest_of

if TYPE_CHECKING:
    from tests.simulation.world import World

OPEN_REQUESTS_MAX = 30
LONG_HAULS_FROM = 100_000  # seeds from here on are long


@dataclass(frozen=True, slots=True)
class Pace:
    """Faults occur for `faults_s`. Each seed draws a mean fault interval from `gaps_s` and a request interval from
    `request_gaps_s`. Each fault brings about `burst` requests, and at most `view_faults_max` further faults."""

    faults_s: float
    gaps_s: tuple[float, ...]
    request_gaps_s: tuple[float, ...]
    burst: int
    view_faults_max: float


DENSE = Pace(40.0, (0.1, 0.3, 1.0, 4.0), (0.02, 0.1, 0.5), 0, math.inf)
LONG = Pace(3600.0, (90.0, 120.0, 180.0), (40.0, 80.0), 12, 6)


def pace_of(seed: int) -> Pace:
    return LONG if seed >= LONG_HAULS_FROM else DENSE


class Load:
    def __init__(self, world: World, pace: Pace) -> None:
        self.world, self.rng, self.pace = world, world.rng, pace
        self.gap_s = self.rng.choice(pace.request_gaps_s)
        self.active = True
        world.clock.after(self.rng.uniform(0.0, 4.0), self._next)

    def _next(self) -> None:
        if self.active:
            for _ in range(self.rng.choice((1, 1, 1, 1, 8))):
                self.act()
            self.world.clock.after(self.rng.expovariate(1 / self.gap_s), self._next)

    def calm(self) -> None:
        """Leave enough load that returning nodes must catch up."""
        self.gap_s = max(self.gap_s, 1.0)

    def burst(self) -> None:
        for _ in range(self.rng.randint(0, 2 * self.pace.burst)):
            self.world.clock.after(self.rng.expovariate(1 / 2.0), self.act)

    def act(self) -> None:
        if not self.active:
            return
        if self.rng.random() < 0.6:
            self.world.clients.start_call()
        elif len(self.world.requests.open) < OPEN_REQUESTS_MAX:
            self.world.requests.submit(self.random_operations())

    def random_operations(self) -> tuple[AnyOperation, ...]:
        """Any kind of command, on paths that the recording clients do not use."""
        rng, content = (
            self.rng,
            b"hunter2 %d " % len(self.world.requests.submitted) * self.rng.choice((1, 1, 1, 200)),
        )
        file, folder = f"f{rng.randrange(5)}", f"d{rng.randrange(3)}"
        choice = rng.random()
        if choice < 0.6:
            return (Write(file, content),)
        if choice < 0.66:
            return (Mkdir(folder), Write(f"{folder}/{file}", content))
        if choice < 0.72:
            return (Rename(file, f"{folder}/{file}"),)
        if choice < 0.78:
            return (Remove(f"{folder}/{file}"),)
        if choice < 0.84:
            return (Write(file, content), Remove(folder))
        if choice < 0.9:
            return (Touch(file, rng.randrange(1 << 31)),)
        return (Expect(file, rng.choice(("", digest_of(content)))), Write(file, content, create=rng.random() < 0.5))
