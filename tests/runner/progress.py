"""Prints a status line regularly, and each failure at once, because a killed run prints no summary."""

import time
from collections import Counter

import psutil
import pytest

from tests.runner.costs import elapsed_s, file_of

CAUSE_CHARACTERS = 600
STATUS_S = 15
LOW_MIB = 2048


class Progress:
    def __init__(self, config):
        self._config, self._started_s, self._next_status_s = config, time.monotonic(), 0.0
        self._tests, self._finished, self._running = Counter(), Counter(), set()

    def pytest_collection_finish(self, session):
        self._tests = Counter(file_of(item.nodeid) for item in session.items)

    @pytest.hookimpl(optionalhook=True)
    def pytest_xdist_node_collection_finished(self, ids):
        self._tests = Counter(map(file_of, ids))

    def pytest_runtest_logstart(self, nodeid):
        self._running.add(file_of(nodeid))
        if (seconds := time.monotonic() - self._started_s) >= self._next_status_s:
            self._next_status_s = seconds + STATUS_S
            running = " ".join(sorted(file.removeprefix("tests/") for file in self._running))
            self._print(f"{self._share():4.0%}  {running}{shortages()}")

    def pytest_runtest_logfinish(self, nodeid):
        self._running.discard(file_of(nodeid))
        self._finished[file_of(nodeid)] += 1

    def pytest_runtest_logreport(self, report):
        if report.failed:
            cause = str(getattr(report.longrepr, "reprcrash", report.longrepr))[:CAUSE_CHARACTERS]
            self._print(f"FAILED {report.nodeid}\n{cause}")

    @pytest.hookimpl(wrapper=True)
    def pytest_report_teststatus(self):
        """Without the letter for each test, which would fill hundreds of lines."""
        category, _letter, word = yield
        return category, "", word

    def _share(self):
        """By time, because the slowest tests run first."""
        done_s = sum(elapsed_s(file) * self._finished[file] / count for file, count in self._tests.items())
        return done_s / sum(map(elapsed_s, self._tests))

    def _print(self, text):
        minutes, seconds = divmod(int(time.monotonic() - self._started_s), 60)
        terminal = self._config.get_terminal_writer()
        start = "\n" if terminal.width_of_current_line else ""
        terminal.write(f"{start}{minutes:2}:{seconds:02}  {text}\n", flush=True)


def shortages():
    free_mib = {"memory": psutil.virtual_memory().available >> 20, "disk space": psutil.disk_usage(".").free >> 20}
    return "".join(f"  [only {mib} MiB of free {name}]" for name, mib in free_mib.items() if mib < LOW_MIB)


def pytest_configure(config):
    if not hasattr(config, "workerinput"):
        config.pluginmanager.register(Progress(config))
