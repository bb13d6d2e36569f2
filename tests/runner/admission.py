"""Lets more test files run at once while the processors have room.

Cluster tests spend much of their time waiting for timeouts, and the faster the machine, the larger that share. A fixed
number of processes would either leave a fast machine idle or make a slow one miss deadlines.
"""

import fcntl
import os
import time
from pathlib import Path

import psutil
import pytest

WINDOW_S = 10.0
IDLE_SHARE_MIN = 0.12
POLL_S = 0.2


def take_idle_time(mark):
    """True at most once in `WINDOW_S` for all processes, so that each admitted file's load counts before the next."""
    now_s, cpus = time.monotonic(), os.sched_getaffinity(0)
    times = psutil.cpu_times(percpu=True)
    idle_s = sum(each.idle for number, each in enumerate(times) if number in cpus) / len(cpus)
    if not mark.exists():
        mark.write_text(f"{now_s} {idle_s}")
    then_s, idle_then_s = map(float, mark.read_text().split())
    if now_s - then_s < WINDOW_S:
        return False
    mark.write_text(f"{now_s} {idle_s}")
    return (idle_s - idle_then_s) / (now_s - then_s) >= IDLE_SHARE_MIN


class Admission:
    """A file starts when one of the slots is free or there is idle time. The slots are locks in a shared folder."""

    def __init__(self, folder, slots):
        self._folder, self._slots = folder, slots
        self._file, self._slot = None, None

    @pytest.hookimpl(wrapper=True, tryfirst=True)  # outside the test's timeout
    def pytest_runtest_protocol(self, item, nextitem):
        if item.path != self._file and not item.get_closest_marker("idle"):
            self._file = item.path
            self._wait_for_room()
        try:
            return (yield)
        finally:
            if self._slot and (nextitem is None or nextitem.path != item.path):
                self._slot.close()

    def _wait_for_room(self):
        with (self._folder / "queue.lock").open("w") as queue:
            fcntl.flock(queue, fcntl.LOCK_EX)  # or a process would take its own slot back, ahead of those that wait
            while not self._take_slot() and not take_idle_time(self._folder / "idle"):
                time.sleep(POLL_S)

    def _take_slot(self):
        for number in range(self._slots):
            self._slot = (self._folder / f"slot{number}.lock").open("w")
            try:
                fcntl.flock(self._slot, fcntl.LOCK_EX | fcntl.LOCK_NB)
                return True
            except BlockingIOError:
                self._slot.close()
        return False


def pytest_addoption(parser):
    parser.addoption("--slots", type=int, help="run only this many files at once while the processors are busy")


def pytest_configure(config):
    if hasattr(config, "workerinput") and (slots := config.getoption("slots")):
        config.pluginmanager.register(Admission(Path(config.getoption("basetemp")).parent, slots))
