"""Rules every test lives under: nothing is left behind, cheap tests run first, and in CI nothing is skipped.

What counts as left behind is `leaks.py`; what a marked test needs of the machine is the table below. The processes that
`script/test` shares the tests out among, pytest-xdist's workers, each keep these rules; the first says what they saw.
"""

from __future__ import annotations

import asyncio
import gc
import inspect
import os
import shutil
import sys
from collections.abc import AsyncIterator, Callable, Generator, Iterator
from pathlib import Path
from typing import Any

import hypothesis
import pytest

from cluster.node import interpreter
from demo import visitor
from demo.nodes import CHEAP_HASH
from tests import leaks, node_logs, preloaded
from tests.cheap import EXHAUSTIVE, make_secrets_cheap
from tests.forked_workers import fork_workers
from tests.places import leave_the_machines_network
from tests.runner.costs import elapsed_s, file_of

# A result must depend on neither the machine's load nor chance. LAB_EVERY_KILL tries new examples.
hypothesis.settings.register_profile(
    "repeatable", deadline=None, derandomize=not EXHAUSTIVE, suppress_health_check=[hypothesis.HealthCheck.too_slow]
)
hypothesis.settings.load_profile("repeatable")

# In this order do they run; unmarked tests come before all of these. Several processes take them from the other end, so
# that the last to be taken are short and none of the processes ends long after the others. Before all they
# take what is marked `idle`, which uses only the processor time that the others leave.
ORDER = ("redis", "slow", "corosync", "browser")


def missing_for_corosync() -> str:
    if os.geteuid() != 0:
        return "needs root, to make network namespaces"
    missing = [name for name in ("corosync", "ip", "nsenter") if shutil.which(name) is None]
    return f"needs {', '.join(missing)}" if missing else ""


def missing_for_root() -> str:
    return "needs root" if os.geteuid() else ""


def missing_for_redis() -> str:
    return "" if shutil.which("redis-server") else "needs redis-server"


def missing_for_browser() -> str:
    return "" if shutil.which("chromium-headless-shell") or shutil.which("chromium") else "needs chromium"


FIGURES = pytest.StashKey[list[str]]()  # what tests measured
DETACHED = pytest.StashKey[list[str]]()  # processes that outlive the tests
LEAKED = 7  # the exit status

NEEDS = {
    "corosync": missing_for_corosync,
    "redis": missing_for_redis,
    "browser": missing_for_browser,
    "root": missing_for_root,
}

collect_ignore = ["hosts"]  # only by name: script/test --hosts

leaks.mark_this_run()
leave_the_machines_network()
os.environ[CHEAP_HASH] = "1"
visitor.lateness = 0.1
# The first daemon in this process would set them anyway, and no test should depend on whether one has run.
sys.setswitchinterval(interpreter.SWITCH_S)
gc.set_threshold(*interpreter.GARBAGE_THRESHOLDS)


# --- several processes ------------------------------------------------------------------------------------------------


def is_worker(config: pytest.Config) -> bool:
    return hasattr(config, "workeroutput")


@pytest.hookimpl(optionalhook=True)
def pytest_testnodedown(node: Any) -> None:
    """In the first process: a worker has ended, and this is what it saw. One that crashed says nothing."""
    said: dict[str, list[str]] = getattr(node, "workeroutput", {})
    node.config.stash[FIGURES] += said.get("figures", [])
    node.config.stash[DETACHED] += said.get("detached", [])


def pytest_configure(config: pytest.Config) -> None:
    config.stash[FIGURES], config.stash[DETACHED] = [], []


# --- which tests run, and when ----------------------------------------------------------------------------------------


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    def rank(item: pytest.Item) -> int:
        if item.get_closest_marker("idle") and is_worker(config):
            return len(ORDER) + 1
        return max((place for place, name in enumerate(ORDER, 1) if item.get_closest_marker(name)), default=0)

    def order(item: pytest.Item) -> tuple[int, float]:
        # A shared cluster costs while it waits, too: its tests follow each other, in the order of their files.
        if "shared_office" in item.fixturenames:
            return rank(item), 0.0
        return rank(item), elapsed_s(file_of(item.nodeid))

    if not EXHAUSTIVE:
        left_out = [item for item in items if item.get_closest_marker("exhaustive")]
        config.hook.pytest_deselected(items=left_out)
        items[:] = [item for item in items if item not in left_out]
        if left_out and not items:
            raise pytest.UsageError("these tests run only with LAB_EVERY_KILL=1")
    items.sort(key=order, reverse=is_worker(config))


@pytest.hookimpl(wrapper=True)
def pytest_collection():
    """The collected tests stay until the end, so searching them for garbage is wasted time."""
    gc.disable()
    try:
        return (yield)
    finally:
        gc.freeze()
        gc.enable()


def pytest_runtest_setup(item: pytest.Item) -> None:
    for marker, missing in NEEDS.items():
        if item.get_closest_marker(marker) and (reason := missing()):
            pytest.skip(reason)


def refuse_skip_in_ci(report: pytest.TestReport | pytest.CollectReport) -> None:
    """What CI does not run, nobody runs: there, a skip is a failure that says so. Only the data of other programs is
    never there (`tests/peers/`)."""
    if report.nodeid.startswith("tests/peers/"):
        return
    if leaks.IN_CI and report.outcome == "skipped" and not hasattr(report, "wasxfail"):
        reason = report.longrepr[2] if isinstance(report.longrepr, tuple) else str(report.longrepr)
        report.outcome = "failed"
        report.longrepr = f"{report.nodeid} was skipped, which counts as a failure in CI. {reason}"


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    report = yield
    refuse_skip_in_ci(report)
    report.sections.extend(node_logs.take_sections(failed=report.failed))
    return report


@pytest.hookimpl(wrapper=True)
def pytest_make_collect_report(
    collector: pytest.Collector,
) -> Generator[None, pytest.CollectReport, pytest.CollectReport]:
    report = yield
    refuse_skip_in_ci(report)
    return report


# --- figures are told ------------------------------------------------------------------------------------------------


@pytest.fixture
def tell(request: pytest.FixtureRequest) -> Callable[[str], None]:
    """`tell(line)`: a figure that was measured, printed at the end of the run whether or not anything failed."""
    return request.config.stash[FIGURES].append


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter, config: pytest.Config) -> None:
    for line in config.stash[FIGURES]:
        terminalreporter.write_line(line)


# --- what takes long to make is made once -----------------------------------------------------------------------------


@pytest.fixture(scope="session", autouse=True)
def shortcuts() -> Iterator[None]:
    with pytest.MonkeyPatch.context() as patch:
        make_secrets_cheap(patch)
        fork_workers(patch)
        yield


@pytest.fixture(scope="session", autouse=True)
def no_access_caches():
    from tests import access_caches  # needs the site's settings

    with pytest.MonkeyPatch.context() as patch:
        access_caches.set_lifetime(patch, access_caches.EXPIRED_S)
        yield


@pytest.fixture
def lasting_access_caches(monkeypatch):
    """For tests of the caches themselves: an entry stays until the site drops it."""
    from datacenter.access import tickets
    from tests import access_caches

    access_caches.set_lifetime(monkeypatch, access_caches.FOREVER_S)
    yield
    tickets.forget_all()


@pytest.fixture(scope="session")
def made_trio(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A cluster of three whose daemons have ended, for `trio` in tests/node/trio.py to wake copies of."""
    from tests.node.trio import make_trio

    return make_trio(tmp_path_factory.mktemp("made"))


# --- nothing is left behind -------------------------------------------------------------------------------------------


@pytest.fixture(autouse=True)
def nothing_left_behind(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[None]:
    """Set up before a test's own fixtures and torn down after them: what it finds, nobody was going to remove."""
    if inspect.iscoroutinefunction(getattr(request.node, "obj", None)):
        request.getfixturevalue("no_task_left_behind")
    temporary = tmp_path_factory.getbasetemp()
    before = leaks.belongings(temporary)
    yield
    left = leaks.belongings(temporary).beyond(before)
    if left:
        pytest.fail("the test left behind:\n  " + "\n  ".join(left), pytrace=False)


@pytest.fixture
async def no_task_left_behind() -> AsyncIterator[None]:
    yield
    left = [task for task in asyncio.all_tasks() if task is not asyncio.current_task() and not task.done()]
    if left:
        pytest.fail("the test left tasks running:\n  " + "\n  ".join(map(repr, left)), pytrace=False)


@pytest.hookimpl(trylast=True)
def pytest_sessionfinish(session: pytest.Session) -> None:
    stash = session.config.stash
    preloaded.end()
    stash[DETACHED] += leaks.detached()
    gc.freeze()  # the final collection takes so long that xdist would interrupt it
    if is_worker(session.config):
        session.config.workeroutput |= {"figures": stash[FIGURES], "detached": stash[DETACHED]}  # type: ignore[attr-defined]
    elif stash[DETACHED]:
        reporter = session.config.pluginmanager.get_plugin("terminalreporter")
        assert reporter is not None
        reporter.write_line("")
        reporter.write_line("The tests left these processes running:", red=True)
        for line in stash[DETACHED]:
            reporter.write_line(f"  {line}")
        session.exitstatus = LEAKED
