"""Reports the guests whose process has crashed or was killed. A shutdown, from inside or outside, is not reported."""

from __future__ import annotations

from collections.abc import Callable

from cluster.alerts.condition import Condition
from cluster.events.task_text import guest_label
from cluster.hypervisor.base import Run, RunEvent
from cluster.message import Message
from cluster.node.guests.config.files import GuestFiles

REASONS = ("crashed", "failed")
SHOWN_MIN_S = 120.0  # HA may restart the guest before the notification is sent
SHOWN_MAX_S = 86400.0


class Crashes:
    def __init__(self, files: GuestFiles, running: Callable[[], frozenset[int]], now_s: Callable[[], float]) -> None:
        self._files, self._running, self._now_s = files, running, now_s
        self._started: set[int] = set()
        self._crashed_s: dict[int, float] = {}

    def on_event(self, event: RunEvent) -> None:
        """libvirt also reports a failed start and a failed incoming migration, whose tasks raise their own alert."""
        if event.run is not Run.STOPPED:
            self._started.add(event.guest_id)
            return
        if event.reason in REASONS and event.guest_id in self._started and self._files.is_here(event.guest_id):
            self._crashed_s[event.guest_id] = self._now_s()
        self._started.discard(event.guest_id)

    def conditions(self) -> list[Condition]:
        """Each lasts until its guest runs again. It also notes the guests that were started before this daemon."""
        now_s, node, running = self._now_s(), self._files.node, self._running()
        self._started |= running
        self._crashed_s = {
            guest_id: at_s
            for guest_id, at_s in self._crashed_s.items()
            if now_s - at_s
            < (SHOWN_MAX_S if self._files.is_here(guest_id) and guest_id not in running else SHOWN_MIN_S)
        }
        return [
            Condition(
                f"guest-stopped/{guest_id}/{int(at_s)}",
                "guest-stopped",
                node,
                Message("On {node}, {guest} stopped unexpectedly.", node=node, guest=guest_label(guest_id, "")),
                once=True,
            )
            for guest_id, at_s in self._crashed_s.items()
        ]
