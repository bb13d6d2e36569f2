"""The CPU time and duration of each test file. `script/test --full --record-costs` updates `costs.tsv`, as root.

The table balances the shards, starts long files first and weights the progress display. No result depends on it.
"""

import csv
import ctypes
import os
import platform
import struct
from collections import Counter
from functools import cache
from pathlib import Path

import pytest

TABLE = Path(__file__).with_name("costs.tsv")
SMALLEST_S = 2.0  # cheaper files are not listed
UNLISTED_S = 0.5
PERF_EVENT_OPEN = {"x86_64": 298, "aarch64": 241}


@cache
def recorded():
    """CPU seconds and elapsed seconds by file."""
    with TABLE.open(newline="") as table:
        return {
            row["file"]: (float(row["cpu_s"]), float(row["elapsed_s"]))
            for row in csv.DictReader(table, dialect="excel-tab")
        }


def elapsed_s(file):
    return recorded()[file][1] if file in recorded() else UNLISTED_S


def file_of(test_id):
    return test_id.partition("::")[0]


class CpuClock:
    """CPU time of this process and all later descendants. getrusage(2) would miss daemons, which nobody waits for."""

    def __init__(self):
        software, task_clock, inherit, close_on_exec = 1, 1, 2, 8  # perf_event_open(2)
        attributes = struct.pack("IIQQQQQ16x", software, 64, task_clock, 0, 0, 0, inherit)
        libc = ctypes.CDLL(None, use_errno=True)
        self._counter = libc.syscall(PERF_EVENT_OPEN[platform.machine()], attributes, 0, -1, -1, close_on_exec)
        if self._counter < 0:
            raise pytest.UsageError(f"--record-costs cannot count CPU time: {os.strerror(ctypes.get_errno())}")
        self._last_s = 0.0

    def lap_s(self):
        before_s, self._last_s = self._last_s, struct.unpack("Q", os.read(self._counter, 8))[0] / 1e9
        return self._last_s - before_s


class Meter:
    """In the process that runs the tests: adds the CPU time to each report."""

    def pytest_collection_finish(self):
        self._clock = CpuClock()

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_makereport(self):
        report = yield
        report.cpu_s = self._clock.lap_s()
        return report


class Recorder:
    """In the first process: replaces the rows of the files that ran, if all tests passed."""

    def __init__(self):
        self._cpu_s, self._elapsed_s = Counter(), Counter()

    def pytest_runtest_logreport(self, report):
        self._cpu_s[file_of(report.nodeid)] += getattr(report, "cpu_s", 0)  # a crashed worker reports none
        self._elapsed_s[file_of(report.nodeid)] += report.duration

    def pytest_sessionfinish(self, session, exitstatus):
        if exitstatus != pytest.ExitCode.OK or not self._elapsed_s:  # a failure or Ctrl-C cuts a file short
            return
        costs = {file: cost for file, cost in recorded().items() if (session.config.rootpath / file).exists()}
        costs |= {file: (self._cpu_s[file], seconds) for file, seconds in self._elapsed_s.items()}
        rows = [
            (f"{cpu:.0f}", f"{elapsed:.0f}", file)
            for file, (cpu, elapsed) in sorted(costs.items())
            if max(cpu, elapsed) >= SMALLEST_S
        ]
        with TABLE.open("w", newline="") as table:
            csv.writer(table, dialect="excel-tab", lineterminator="\n").writerows(
                [("cpu_s", "elapsed_s", "file"), *rows]
            )


def pytest_addoption(parser):
    parser.addoption("--record-costs", action="store_true", help=f"update {TABLE.name} for the files that run")


def pytest_configure(config):
    if config.getoption("record_costs"):
        filters = (config.getoption(name, None) for name in ("keyword", "markexpr", "deselect", "tier"))
        if any(filters) or "::" in str(config.args):
            raise pytest.UsageError("--record-costs measures whole files: use it with --full or with file names")
        is_worker = hasattr(config, "workerinput")
        if is_worker or not config.getoption("numprocesses", None):
            config.pluginmanager.register(Meter())
        if not is_worker:
            config.pluginmanager.register(Recorder())
