"""How long a lease lasts, and when its end is certain. All of it follows corosync's token.

See docs/decisions/high-availability.md.
"""

from __future__ import annotations

from dataclasses import dataclass

LEASE_S_MIN = 12.0  # a daemon that has crashed is back within it
WATCHDOG_S = 4  # asked of the device, which may take longer and says so
DRIFT, SLACK_S = 1.02, 0.5  # between two nodes' clocks; from a watchdog's end until nothing runs
AGAIN_S = 0.25  # after a renewal or a write that failed
GREETING_S = 2.0  # that a first master waits for every agent's first word
ROUND_S = 5.0  # between two rounds of the master when nothing but loads has changed
IDLE_S = 30.0  # a lease is kept after the last guest has gone
RESTART_S = 5.0  # between two starts of one guest
MOVE_AGAIN_S = 60.0  # after a move that failed
SWITCH_OFF_AGAIN_S = 10.0
AFTER_S = 300.0  # that a guest waits for those it starts after


@dataclass(frozen=True, slots=True)
class Timing:
    """`change_s`: what corosync takes to go on without a node, token and consensus. Nobody can renew meanwhile."""

    change_s: float

    @property
    def lease_s(self) -> float:
        return round(max(1.5 * self.change_s + 4, LEASE_S_MIN), 1)

    @property
    def renew_s(self) -> float:
        return self.lease_s / 8


def certain_after_s(lease_s: float, watchdog_s: float) -> float:
    """From when a node's lease is seen to be revoked until none of its guests can run."""
    return (lease_s + watchdog_s) * DRIFT + SLACK_S
