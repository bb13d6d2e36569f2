"""The full run of `script/test`: pytest, a list of the slowest files, and one rerun of tests that missed a deadline.

`python -m tests.run ARGUMENTS` passes its arguments to pytest. `deadlines.py` decides which failures may be rerun.
"""

from __future__ import annotations

import subprocess
import sys
import time
from collections import Counter

import psutil
import pytest

RERUNS_MAX = 3
SLOWEST_FILES = 20
CAUSE_CHARACTERS = 600
STATUS_S = 60


class Results:
    """A pytest plugin that records the order, duration and failures of the tests of all workers."""

    def __init__(self) -> None:
        self.order: dict[str, None] = {}
        self.seconds: Counter[str] = Counter()
        self.may_rerun: dict[str, bool] = {}  # for each test that failed

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        self.order[report.nodeid] = None
        self.seconds[file_of(report.nodeid)] += report.duration
        if report.failed:
            missed_deadline = getattr(report, "missed_deadline", False)
            self.may_rerun[report.nodeid] = missed_deadline and self.may_rerun.get(report.nodeid, True)

    def pytest_collectreport(self, report: pytest.CollectReport) -> None:
        if report.failed:
            self.may_rerun[report.nodeid] = False

    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter) -> None:
        terminalreporter.section(f"slowest files, of {self.seconds.total():.0f} s in all workers")
        for file, seconds in self.seconds.most_common(SLOWEST_FILES):
            terminalreporter.write_line(f"{seconds:6.0f} s  {file}")

    def failed_with_predecessors(self, file: str) -> list[str]:
        """A file's tests up to its last failure: a test may rely on what the earlier ones did to a shared cluster."""
        tests = [test for test in self.order if file_of(test) == file]
        return tests[: max(place for place, test in enumerate(tests) if test in self.may_rerun) + 1]


class LiveReport:
    """A pytest plugin that prints failures and a status line during the run, because a killed run prints no summary."""

    def pytest_sessionstart(self, session: pytest.Session) -> None:
        self._terminal = session.config.get_terminal_writer()
        self._started = time.monotonic()
        self._next_status_s = 0.0
        self._running: set[str] = set()

    def pytest_runtest_logstart(self, nodeid: str) -> None:
        self._running.add(file_of(nodeid))
        if (seconds := time.monotonic() - self._started) >= self._next_status_s:
            self._next_status_s = seconds + STATUS_S
            memory, disk = psutil.virtual_memory().available >> 20, psutil.disk_usage(".").free >> 20
            status = f"{seconds:.0f} s, free: {memory} MiB of memory, {disk} MiB on disk"
            self._terminal.write(f"\n[{status}] {' '.join(sorted(self._running))}\n", flush=True)

    def pytest_runtest_logfinish(self, nodeid: str) -> None:
        self._running.discard(file_of(nodeid))

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if report.failed:
            cause = str(getattr(report.longrepr, "reprcrash", report.longrepr))[:CAUSE_CHARACTERS]
            seconds = time.monotonic() - self._started
            self._terminal.write(f"\nAfter {seconds:.0f} s, {report.nodeid} failed:\n{cause}\n", flush=True)


def file_of(test: str) -> str:
    return test.partition("::")[0]


def announce(heading: str, tests: list[str]) -> None:
    print(f"\n{heading}", *(f"  {test}" for test in tests), sep="\n", flush=True)


def main(arguments: list[str]) -> int:
    results = Results()
    status = pytest.main(["-p", "tests.deadlines", *arguments], plugins=[results, LiveReport()])
    failed = list(results.may_rerun)
    if status != pytest.ExitCode.TESTS_FAILED or not failed:
        return status
    if final := [test for test in failed if not results.may_rerun[test]]:
        announce("Nothing is rerun, because these failures are not known to be only a missed deadline:", final)
        return status
    if len(failed) > RERUNS_MAX:
        announce(f"Nothing is rerun, because more than {RERUNS_MAX} tests missed a deadline:", failed)
        return status
    announce("Rerunning these tests once, each after the earlier tests of its file:", failed)
    for file in dict.fromkeys(map(file_of, failed)):
        if subprocess.run([sys.executable, "-m", "pytest", *results.failed_with_predecessors(file)]).returncode:
            announce(f"The rerun of {file} failed. These tests missed a deadline in the main run:", failed)
            return status
    announce("These tests passed only when rerun. Each is a bug to fix:", failed)
    return pytest.ExitCode.OK


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
