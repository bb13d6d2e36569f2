"""Measures the iterations of an event loop: the time between two polls for I/O, in which no client is served."""

from __future__ import annotations

import selectors
import signal
import time
import traceback
from pathlib import Path
from types import FrameType

SAMPLE_S = 0.05
STUCK_S = 3.0


class Meter(selectors.EpollSelector):
    """The selector of a loop in the main thread. `cpu_s` and `wall_s` are the longest iterations since `reset`.

    `where` is a sample of the stack in the longest one. Code that is stuck is interrupted by a RuntimeError."""

    def __init__(self) -> None:
        super().__init__()
        self.reset()
        signal.signal(signal.SIGPROF, self._sample)
        signal.setitimer(signal.ITIMER_PROF, SAMPLE_S, SAMPLE_S)

    def close(self) -> None:
        signal.setitimer(signal.ITIMER_PROF, 0)
        super().close()

    def reset(self) -> None:
        self.cpu_s = self.wall_s = 0.0
        self.where = ""
        self._begin()

    def select(self, timeout: float | None = None) -> list[tuple[selectors.SelectorKey, int]]:
        if (cpu_s := time.thread_time() - self._began_cpu_s) > self.cpu_s:
            self.cpu_s, self.where = cpu_s, self._stacks[len(self._stacks) // 2] if self._stacks else ""
        self.wall_s = max(self.wall_s, time.monotonic() - self._began_s)
        self._begin()
        ready = super().select(timeout)
        self._begin()
        return ready

    def _begin(self) -> None:
        self._began_cpu_s, self._began_s = time.thread_time(), time.monotonic()
        self._stacks: list[str] = []

    def _sample(self, _number: int, frame: FrameType | None) -> None:
        frames = [(Path(each.f_code.co_filename), line) for each, line in traceback.walk_stack(frame)]
        own = [f"{path.name}:{line}" for path, line in frames if {"cluster", "datacenter"} & set(path.parts)]
        self._stacks.append(" < ".join(own[:12]))
        if own and time.thread_time() - self._began_cpu_s > STUCK_S:
            self.cpu_s, self.where = STUCK_S, self._stacks[-1]
            self._begin()
            raise RuntimeError("The event loop is stuck")
