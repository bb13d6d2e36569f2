"""Estimates when a storage will be full, from its usage over the last week. Pure."""

from __future__ import annotations

import itertools
import statistics
from collections.abc import Sequence

DAY_S, SAMPLE_EVERY_S = 86400.0, 3600.0
KEPT_S, SAMPLES_MIN, DAYS_MAX = 7 * DAY_S, 24, 365

Samples = Sequence[tuple[float, int]]  # unix time, and bytes used


def with_sample(samples: Samples, now_s: float, used: int) -> Samples:
    """Returns `samples` itself if no new one is due."""
    if samples and 0 <= now_s - samples[-1][0] < SAMPLE_EVERY_S:
        return samples
    return [*(each for each in samples if 0 < now_s - each[0] <= KEPT_S), (now_s, used)]


def growth_per_day(samples: Samples) -> float:
    """The median of all slopes, so that one large copy or the nightly backup does not look like a trend."""
    if len(samples) < SAMPLES_MIN:
        return 0.0
    slopes = (
        (late - early) / (late_s - early_s) for (early_s, early), (late_s, late) in itertools.combinations(samples, 2)
    )
    return statistics.median(slopes) * DAY_S


def days_until_full(available: int, growth: float) -> int | None:
    """None if that is more than a year away."""
    return round(available / growth) if growth > 0 and available / growth <= DAYS_MAX else None
