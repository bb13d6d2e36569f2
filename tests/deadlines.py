"""A pytest plugin that flags the failures which are only a missed deadline, so that `tests/run.py` may rerun them.

It fails closed. A wait can be a safety check too ("the write arrives on beta"), so only the waits listed here count.
"""

from __future__ import annotations

import traceback
from collections.abc import Generator, Iterator

import pytest

# Functions that wait for progress and check nothing else.
PROGRESS_WAITS = {
    "demo.pages:await_live",
    "demo.pages:sign_in",
    "demo.visitor:Visit.await_online",
    "demo.visitor:Visited.start_again",
    "demo.visitor:Visited.task_end",
    "tests.browser.keyed:Keyed.arrived",
    "tests.browser.on_its_way:OnItsWay.await_made",
    "tests.browser.site:await_live",
    "tests.browser.actions:opened",
    "tests.scenarios.healing:await_write",
    "tests.scenarios.healing:watch_healing",
    "tests.scenarios.healing:watch_writing",
}
# Modules in which no `eventually` and no Playwright wait is a safety check: those, if any, are `assert` statements.
PROGRESS_MODULES = {
    "tests.browser.test_alerts_page",
    "tests.browser.test_clicks",
    "tests.browser.test_events_page",
    "tests.browser.test_figures",
    "tests.browser.test_keyboard",
    "tests.browser.test_large_cluster",
    "tests.browser.test_links",
    "tests.browser.test_on_its_way",
    "tests.browser.test_restarts",
    "tests.browser.test_shell",
    "tests.browser.test_what_if",
    "tests.browser.walk",
    "tests.scenarios.test_links",
    "tests.scenarios.test_store_read_only_disk",
    "tests.scenarios.test_store_slow_disk",
}


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(
    item: pytest.Item, call: pytest.CallInfo[None]
) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    report = yield
    if call.excinfo is not None and is_browser_or_multi_node(item):
        report.missed_deadline = all(is_missed_deadline(error, call.when) for error in chain(call.excinfo.value))
    return report


def is_browser_or_multi_node(item: pytest.Item) -> bool:
    return item.nodeid.startswith("tests/scenarios/") or any(map(item.get_closest_marker, ("browser", "corosync")))


def chain(error: BaseException | None) -> Iterator[BaseException]:
    """The error and those before it: a timeout during cleanup must not hide the check that failed first."""
    if error is not None:
        yield error
        yield from chain(error.__cause__)
        yield from chain(error.__context__)


def is_missed_deadline(error: BaseException, phase: str) -> bool:
    callers = [
        f"{frame.f_globals['__name__']}:{frame.f_code.co_qualname}"
        for frame, _ in traceback.walk_tb(error.__traceback__)
    ]
    own = [name for name in callers if not is_wait(name)]
    is_playwright_error = type(error).__module__.startswith("playwright.")
    if not own:  # Playwright chains its internal error to the one that it raises
        return is_playwright_error
    if type(error).__name__ != ("TimeoutError" if is_playwright_error else "AssertionError"):
        return False
    if own[-1] in PROGRESS_WAITS:
        return True
    is_about_progress = phase == "setup" or own[-1].partition(":")[0] in PROGRESS_MODULES
    return is_wait(callers[-1]) and is_about_progress


def is_wait(function: str) -> bool:
    return function == "demo.visitor:eventually" or function.startswith("playwright.")
