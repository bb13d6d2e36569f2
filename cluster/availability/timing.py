"""HA's timeouts. The lease time follows corosync's token timeout; see docs/decisions/high-availability.md."""

from __future__ import annotations

from dataclasses import dataclass

LEASE_S_MIN = 12.0  # long enough to restart a crashed daemon
WATCHDOG_S = 4  # requested from the device, which may report a longer timeout
DRIFT, SLACK_S = 1.02, 0.5  # the ratio of two nodes' clock rates; the time that a reset takes
RETRY_S = 0.25  # after a failed renewal or write
STARTUP_GRACE_S = 2.0  # how long a new master waits for every agent's first status
ROUND_S = 5.0  # between rounds if only the loads change
IDLE_S = 30.0  # how long the lease is kept after the last guest has stopped
RESTART_S = 5.0  # between two starts of one guest
MOVE_RETRY_S = 60.0  # after a failed migration
POWER_OFF_RETRY_S = 10.0
DEPENDENCY_TIMEOUT_S = 300.0  # how long a guest waits for its start dependencies


@dataclass(frozen=True, slots=True)
class Timing:
    change_s: float  # of a membership change (token + consensus timeouts), during which no node can renew

    @property
    def lease_s(self) -> float:
        return round(max(1.5 * self.change_s + 4, LEASE_S_MIN), 1)

    @property
    def renew_s(self) -> float:
        return self.lease_s / 8


def fence_delay_s(lease_s: float, watchdog_s: float) -> float:
    """The time from seeing a node's fence committed until none of its guarded guests can be running."""
    return (lease_s + watchdog_s) * DRIFT + SLACK_S
