"""The full run repeats a test that only missed a deadline, once, and never a failed check."""

import functools
import importlib
import os
import subprocess
import sys
import textwrap
from pathlib import Path

import pytest

from demo.visitor import eventually
from tests import deadlines

ROOT = Path(__file__).resolve().parent.parent
PRELUDE = """
import os
from pathlib import Path
import pytest
from demo.visitor import Visit, eventually

def first_time(name):
    with open("ran", "a") as ran:
        print(name, file=ran)
    return Path("ran").read_text().split().count(name) == 1

def miss_deadline():
    Visit.await_online(None, 1, [NoNode()], -1)

class NoNode:
    name = "alpha"
    online = set

@pytest.mark.browser
def test_late():
    if first_time("late"):
        miss_deadline()
"""


def run(folder, tests, *arguments, before=""):
    """The exit status, the output, and the names that the tests recorded as they ran."""
    (folder / "pytest.ini").write_text("[pytest]\nmarkers = browser\n")
    (folder / "test_sample.py").write_text(textwrap.dedent(before) + PRELUDE + textwrap.dedent(tests))
    environment = {name: value for name, value in os.environ.items() if not name.startswith("PYTEST_")}
    environment |= {"PYTHONPATH": str(ROOT), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    command = [sys.executable, "-m", "tests.run", *arguments]
    ran = subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True, timeout=100)
    return ran.returncode, ran.stdout + ran.stderr, (folder / "ran").read_text().split()


@pytest.mark.slow
def test_a_missed_deadline_in_a_worker_is_rerun_after_the_earlier_tests_and_named(tmp_path):
    earlier, later = "def test_earlier(): first_time('earlier')", "def test_later(): first_time('later')"
    status, output, ran = run(tmp_path, later, "-p", "xdist", "-n", "1", before=earlier)
    assert (status, ran) == (0, ["earlier", "late", "later", "earlier", "late"]), output
    assert output.endswith("Each is a bug to fix:\n  test_sample.py::test_late\n")
    assert " s  test_sample.py\n" in output.partition("slowest files")[2]


@pytest.mark.slow
def test_a_test_that_fails_again_fails_the_run(tmp_path):
    status, output, ran = run(tmp_path, "@pytest.mark.browser\ndef test_never(): first_time('never'); miss_deadline()")
    assert (status, ran) == (1, ["late", "never"] * 2), output


@pytest.mark.slow
@pytest.mark.parametrize(("more", "expected"), [(2, 0), (3, 1)])
def test_more_than_three_fail_the_run(tmp_path, more, expected):
    tests = f"""
        @pytest.mark.browser
        @pytest.mark.parametrize("number", range({more}))
        def test_also(number):
            if first_time(f"also{{number}}"):
                miss_deadline()
    """
    status, output, _ = run(tmp_path, tests)
    assert status == expected and f"\n  test_sample.py::test_also[{more - 1}]\n" in output, output


@pytest.mark.slow
def test_no_other_failure_is_rerun(tmp_path):
    tests = """
        @pytest.fixture
        def judged():
            yield
            assert False, "a write was lost"

        @pytest.fixture
        def slow_to_stop():
            yield
            miss_deadline()

        @pytest.mark.browser
        def test_check(): assert False, "a write was lost"

        @pytest.mark.browser
        def test_unlisted_wait(): eventually("the write is on beta", bool, -1)

        @pytest.mark.browser
        def test_check_in_teardown(judged): miss_deadline()

        @pytest.mark.browser
        def test_check_before_teardown(slow_to_stop): assert False, "a write was lost"

        @pytest.mark.browser
        def test_check_before_cleanup():
            try:
                assert False, "a write was lost"
            finally:
                miss_deadline()

        def test_single_node(): miss_deadline()

        @pytest.mark.browser
        def test_crash(): os._exit(1)
    """
    status, output, ran = run(tmp_path, tests, "-p", "xdist", "-n", "1")
    assert (status, ran) == (1, ["late"]), output
    assert [line.partition("::test_")[2] for line in output.partition("Nothing is rerun")[2].splitlines()[1:]] == [
        "check",
        "unlisted_wait",
        "check_in_teardown",
        "check_before_teardown",
        "check_before_cleanup",
        "single_node",
        "crash",
    ]


@pytest.mark.slow
def test_a_file_that_cannot_be_imported_is_not_excused_by_a_rerun(tmp_path):
    (tmp_path / "test_broken.py").write_text("import no_such_module")
    status, output, ran = run(tmp_path, "", "-p", "xdist", "-n", "1")
    assert (status, ran) == (1, ["late"]), output


@pytest.mark.slow
def test_a_leaked_process_is_not_excused_by_a_rerun(tmp_path):
    (tmp_path / "conftest.py").write_text(
        "from tests import leaks\n"
        "from tests.conftest import pytest_configure, pytest_sessionfinish\n"
        "leaks.detached = lambda: ['process 1: left']"
    )
    status, output, ran = run(tmp_path, "")
    assert status != 0 and ran == ["late"] and "process 1: left" in output, output


def test_a_check_inside_a_listed_wait_is_not_a_missed_deadline(monkeypatch):
    def check():
        raise AssertionError("a write was lost")

    monkeypatch.setattr(deadlines, "PROGRESS_MODULES", {__name__})
    for condition, expected in ((bool, True), (check, False)):
        with pytest.raises(AssertionError) as failed:
            eventually("progress", condition, -1)
        assert deadlines.is_missed_deadline(failed.value, "call") is expected


@pytest.mark.browser
@pytest.mark.slow
def test_browser_waits_count_only_in_listed_modules(monkeypatch):
    from playwright.sync_api import TimeoutError, expect

    from demo.browser import chromium

    with chromium() as browser:
        missing = browser.new_page().locator("#missing")
        with pytest.raises(TimeoutError) as clicked:
            missing.click(timeout=1)
        with pytest.raises(AssertionError) as expected:
            expect(missing).to_be_visible(timeout=1)
    assert not any(deadlines.is_missed_deadline(each.value, "call") for each in (clicked, expected))
    errors = [*deadlines.chain(clicked.value), *deadlines.chain(expected.value)]
    monkeypatch.setattr(deadlines, "PROGRESS_MODULES", {__name__})
    assert [error for error in errors if not deadlines.is_missed_deadline(error, "call")] == []


def test_the_listed_waits_exist():
    for name in deadlines.PROGRESS_WAITS | deadlines.PROGRESS_MODULES:
        module, _, function = name.partition(":")
        assert functools.reduce(getattr, filter(None, function.split(".")), importlib.import_module(module))


@pytest.mark.slow
def test_a_run_that_is_killed_has_reported_its_failures(tmp_path):
    tests = """
        def test_check(): assert False, "a write was lost"

        def test_killed(): os._exit(1)
    """
    _, output, _ = run(tmp_path, tests, "-q")
    assert "test_sample.py::test_check" in output and "a write was lost" in output, output


@pytest.mark.slow
def test_a_killed_run_has_named_its_running_file(tmp_path):
    status, output, _ = run(tmp_path, "def test_killed(): os.kill(os.getpid(), 9)")
    assert status == -9 and "MiB on disk] test_sample.py\n" in output, output
