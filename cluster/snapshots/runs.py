"""Decides when a schedule takes a snapshot of a guest, and which of its snapshots have expired. Pure.

Both follow from the guest's config, so they hold on whichever node has the guest.
"""

from __future__ import annotations

import math
from collections.abc import Mapping
from datetime import UTC, datetime, tzinfo

from cluster.backup.retention import CLOCK_SKEW_S, Dated, survivors
from cluster.guests import snapshots
from cluster.guests.config import GuestConfig
from cluster.snapshots.schedules import Schedule

CATCH_UP_S = 3600  # a run that was missed during a reboot or a migration is repeated within this time


def name_at(schedule: Schedule, now_s: int) -> str:
    """In UTC, because local times repeat when daylight saving time ends."""
    return f"{schedule.name}-{datetime.fromtimestamp(now_s, UTC):%Y%m%dT%H%M%SZ}"


def own_snapshots(schedule: Schedule, config: GuestConfig) -> dict[str, int]:
    """The time of each complete snapshot that this schedule has taken."""
    return {
        name: int(values["snaptime"])
        for name, values in config.snapshots.items()
        if snapshots.schedule_of(name, values) == schedule.identity and "snapstate" not in values
    }


def is_due(schedule: Schedule, runs_s: list[int], now_s: int, zone: tzinfo | None) -> bool:
    """`runs_s` are the times of earlier runs. One in the future comes from a wrong clock, and does not count."""
    earlier_s = (each for each in (schedule.since_s, *runs_s) if each <= now_s + CLOCK_SKEW_S)
    next_s = schedule.event.next_after(max([now_s - CATCH_UP_S, *earlier_s]), zone)
    return schedule.enabled and next_s is not None and next_s <= now_s


def expired(
    schedule: Schedule, config: GuestConfig, newest: str, zone: tzinfo | None, shifts_s: Mapping[str, int]
) -> list[str]:
    """Oldest first. Nothing expires unless `newest`, the snapshot of this run, is complete.

    Snapshots with a later time are not deleted: one of the two clocks was wrong. `shifts_s` is how far the clock was
    set since each snapshot."""
    own = own_snapshots(schedule, config)
    if newest not in own:
        return []
    older = sorted((name for name in own if 0 <= own[name] < own[newest]), key=own.__getitem__)
    dated = [Dated(name, schedule.name, own[name], shift_s=shifts_s.get(name, 0)) for name in (newest, *older)]
    kept = survivors(dated, schedule.retention, zone, own[newest])
    return [name for name in older if name not in kept]


def satisfied_until(schedule: Schedule, config: GuestConfig, zone: tzinfo | None, shifts_s: Mapping[str, int]) -> float:
    """When the run after the last successful one is or was due. 0 without one, or if expired snapshots remain."""
    own = own_snapshots(schedule, config)
    if not own or expired(schedule, config, max(own, key=own.__getitem__), zone, shifts_s):
        return 0
    return schedule.event.next_after(max(own.values()), zone) or math.inf
