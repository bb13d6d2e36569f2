"""The times at which all nodes take their periodic measurements (the beat) and report them, each by its own clock.

corosync's token rotates about thirty times at full speed after each message, and each message updates the open pages.
Simultaneous reports from thirty-two nodes cost little more than one. Nodes whose clocks differ lose only that saving.
"""

from __future__ import annotations

BEAT_S = 2.0
AFTER_S = 0.005  # so that a timer that is a little early is not before the beat
REPORT_AFTER_S = 0.1  # most measurements have ended by then


def until_beat_s(every_s: float, now_s: float) -> float:
    """Seconds from `now_s` (unix) to the next beat, of which there is one every `every_s`."""
    return every_s - now_s % every_s + AFTER_S


def until_report_s(now_s: float) -> float:
    """Seconds until the last beat's measurements are reported, or 0 if that time has passed."""
    return max(REPORT_AFTER_S - now_s % BEAT_S, 0.0)
