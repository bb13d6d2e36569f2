"""The tiers and the shards run every test exactly once, and even a killed run has shown its failures."""

import os
import re
import subprocess
import sys
import textwrap
from pathlib import Path
from types import SimpleNamespace

import pytest

from tests.runner import admission, selection

ROOT = Path(__file__).resolve().parents[2]
MARKED = {
    "plain": """
        def test_plain(): pass
        @pytest.mark.slow
        def test_marked(): pass
        @pytest.mark.parametrize("engine", ["loopback", pytest.param("corosync", marks=pytest.mark.corosync)])
        def test_on(engine): pass
    """,
    "slow": """
        pytestmark = [
            pytest.mark.timeout(5),
            pytest.mark.browser,
        ]
        print("imported the slow file")
        def test_in_slow_file(): pass
    """,
    "main": """
        pytestmark = pytest.mark.browser
        @pytest.mark.main_path
        def test_main_path(): pass
        def test_beside_it(): pass
    """,
}
FAST = ["test_main_path", "test_on[loopback]", "test_plain"]
SLOW = ["test_beside_it", "test_in_slow_file", "test_marked", "test_on[corosync]"]


def run(folder, files, *arguments):
    (folder / "pytest.ini").write_text("[pytest]\nfilterwarnings = ignore::pytest.PytestUnknownMarkWarning\n")
    (folder / "tests").mkdir(exist_ok=True)
    for name, text in files.items():
        (folder / f"tests/test_{name}.py").write_text("import os, pytest\n" + textwrap.dedent(text))
    environment = {name: value for name, value in os.environ.items() if not name.startswith("PYTEST_")}
    environment |= {"PYTHONPATH": str(ROOT), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    plugins = [f"-ptests.runner.{name}" for name in ("selection", "progress")]
    command = [sys.executable, "-m", "pytest", *plugins, "-qs", "-rp", *arguments]
    return subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True, timeout=100)


def passed(ran):
    return sorted(re.findall(r"^PASSED \S+::(\S+)", ran.stdout, re.MULTILINE))


def test_each_test_is_in_one_tier(tmp_path):
    fast, slow = run(tmp_path, MARKED, "--tier=fast"), run(tmp_path, MARKED, "--tier=slow")
    assert (passed(fast), passed(slow)) == (FAST, SLOW)
    assert "imported the slow file" not in fast.stdout


def test_the_slow_tier_does_not_import_fast_files_and_cannot_miss_a_test(tmp_path):
    hidden = """
        print("imported the fast file")
        @getattr(pytest.mark, "slow")
        def test_hidden(): pass
    """
    slow, fast = (run(tmp_path, MARKED | {"hidden": hidden}, f"--tier={tier}") for tier in ("slow", "fast"))
    assert passed(slow) == SLOW and "imported the fast file" not in slow.stdout
    assert fast.returncode == pytest.ExitCode.USAGE_ERROR and "test_hidden" in fast.stderr


def test_quick_omits_the_main_path_whatever_else_is_selected(tmp_path):
    assert passed(run(tmp_path, MARKED, "--tier=quick", "-m", "not redis")) == ["test_on[loopback]", "test_plain"]


@pytest.mark.parametrize(
    "part", ["-kplain", "-mslow", "--deselect=x", "--tier=slow", "tests/test_plain.py::test_plain"]
)
def test_costs_are_not_recorded_from_a_part_of_a_file(tmp_path, part):
    ran = run(tmp_path, MARKED, "-ptests.runner.costs", "--record-costs", "--collect-only", part)
    assert ran.returncode == pytest.ExitCode.USAGE_ERROR and "whole files" in ran.stderr


def test_each_test_is_in_one_shard(tmp_path):
    first, second = (passed(run(tmp_path, MARKED, f"--shard={number}/2")) for number in (1, 2))
    assert first and second and sorted(first + second) == sorted(FAST + SLOW)


def test_shards_are_balanced_by_duration(monkeypatch):
    seconds = {"a": 1, "b": 10, "c": 4, "d": 5}
    monkeypatch.setattr(selection, "elapsed_s", seconds.get)
    assert selection.shards(seconds, 2) == [["b"], ["d", "c", "a"]]


@pytest.mark.parametrize("text", ["0/3", "4/3", "1", "one/two", "1/0"])
def test_an_invalid_shard_is_refused(text):
    with pytest.raises(Exception, match="is not K/N"):
        selection.parse_shard(text)


def test_idle_time_admits_one_file_in_each_window(tmp_path, monkeypatch):
    def admits(windows, idle_windows):
        times = [SimpleNamespace(idle=idle_windows * admission.WINDOW_S)] * os.cpu_count()
        monkeypatch.setattr(admission, "time", SimpleNamespace(monotonic=lambda: windows * admission.WINDOW_S))
        monkeypatch.setattr(admission, "psutil", SimpleNamespace(cpu_times=lambda percpu: times))
        return admission.take_idle_time(tmp_path / "idle")

    moments = [(0, 0), (1, 1), (1, 1), (1.5, 1), (2, 1), (3, 1.5)]
    assert [admits(*each) for each in moments] == [False, True, False, False, False, True]


def test_a_killed_run_has_shown_its_file_and_its_failures(tmp_path):
    tests = """
        def test_check(): assert False, "a write was lost"
        def test_killed(): os.kill(os.getpid(), 9)
    """
    ran = run(tmp_path, {"sample": tests})
    assert ran.returncode == -9
    assert "0%  test_sample.py" in ran.stdout and "::test_check" in ran.stdout and "a write was lost" in ran.stdout
