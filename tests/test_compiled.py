"""The compiled store does what its sources do, is never used with other sources, and nothing depends on having it.

All on a copy of the checkout. What the set-up has compiled is taken along; without that it is compiled here, once.
"""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from cluster import compiled
from demo.visitor import ROOT

pytestmark = [pytest.mark.slow, pytest.mark.timeout(1200)]

USING = "from cluster import compiled; used = compiled.use()\n"
WHICH = USING + "from cluster.replica import replica; print(used, replica.__file__.rpartition('.')[2])"
# Those that put something of their own in the place of a method or a constant, which compiled code does not notice.
PATCHING = "not emptied_when_it_is_long"


def run(checkout: Path, *words: str, **variables: str) -> subprocess.CompletedProcess[str]:
    environment = {name: value for name, value in os.environ.items() if not name.startswith(("QUIRE_", "PYTEST_"))}
    return subprocess.run(
        [sys.executable, *words],
        cwd=checkout,
        env=environment | variables,
        capture_output=True,
        text=True,
        timeout=1000,
    )


def said(checkout: Path, program: str, *words: str, **variables: str) -> str:
    ran = run(checkout, "-c", program, *words, **variables)
    assert ran.returncode == 0, ran.stdout[-6000:] + ran.stderr[-3000:]
    return ran.stdout.strip()


@pytest.fixture(scope="module")
def checkout(tmp_path_factory: pytest.TempPathFactory) -> Path:
    copy = tmp_path_factory.mktemp("checkout")
    for name in (
        "cluster",
        "demo",
        "lab",
        "script",
        "tests/replica",
        "tests/store",
        "tests/simulation",
        "tests/history",
    ):
        shutil.copytree(ROOT / name, copy / name)
    for name in ("tests/__init__.py", "tests/cast.py", "tests/full_disk.py", "tests/waiting.py"):
        shutil.copy(ROOT / name, copy / name)
    if compiled.modules():
        shutil.copytree(compiled.place(), compiled.place(copy))
    ran = run(copy, "script/compile")
    assert ran.returncode == 0, ran.stderr
    return copy


@contextmanager
def appended(path: Path, more: bytes) -> Iterator[None]:
    before = path.read_bytes()
    path.write_bytes(before + more)
    try:
        yield
    finally:
        path.write_bytes(before)


def test_what_is_compiled_is_used_unless_it_is_switched_off(checkout: Path) -> None:
    assert said(checkout, WHICH) == "True so"
    assert said(checkout, WHICH, QUIRE_COMPILED="0") == "False py"


@pytest.mark.parametrize("changed", ["cluster/replica/replica.py", "cluster/replica/messages.py", "cluster/errors.py"])
def test_the_sources_run_once_a_compiled_one_or_what_it_imports_has_changed(checkout: Path, changed: str) -> None:
    with appended(checkout / changed, b"# changed\n"):
        assert said(checkout, WHICH) == "False py"


@pytest.mark.parametrize("damaged", [compiled.MANIFEST, f"{compiled.LIBRARY}.*"])
def test_the_sources_run_when_what_was_compiled_is_damaged(checkout: Path, damaged: str) -> None:
    with appended(next(compiled.place(checkout).glob(damaged)), b"damage"):
        assert said(checkout, WHICH) == "False py"


def test_another_python_finds_nothing(checkout: Path) -> None:
    assert said(checkout, "import sys; sys.version_info = (3, 11, 99, 'final', 0)\n" + WHICH) == "False py"


def test_compiled_modules_and_sources_are_never_mixed(checkout: Path) -> None:
    assert said(checkout, "import cluster.replica.tree\n" + WHICH) == "False py"


@pytest.mark.parametrize(
    ("fault", "told"),
    [
        (b"count: int = 'many'\n", "Incompatible types"),
        (b"class Row(msgspec.Struct, array_like=True): ...\n", "defines Row"),
    ],
)
def test_a_compilation_that_fails_says_why_and_the_sources_run(checkout: Path, fault: bytes, told: str) -> None:
    with appended(checkout / "cluster/replica/machine.py", fault):
        ran = run(checkout, "script/compile")
        assert ran.returncode == 1 and "runs from its sources" in ran.stderr and told in ran.stderr
        assert said(checkout, WHICH) == "False py"
    assert said(checkout, WHICH) == "True so"


def test_the_tests_of_core_and_disk_pass_on_what_is_compiled(checkout: Path) -> None:
    files = ("tests/replica", *(f"tests/store/test_{name}.py" for name in ("disk", "writer", "damage", "scrub")))
    program = USING + "import sys, pytest; assert used; sys.exit(pytest.main(sys.argv[1:]))"
    plugins = ("-p", "no:cacheprovider", "-W", "ignore", f"--basetemp={checkout / 'temporary'}")
    told = said(checkout, program, "-q", *plugins, *files, "-k", PATCHING, PYTEST_DISABLE_PLUGIN_AUTOLOAD="1")
    assert " passed" in told


def test_simulated_clusters_live_the_same_lives_compiled_and_not(checkout: Path) -> None:
    program = USING + (
        "from tests.simulation.run import simulate\n"
        "print(used, [(one.finding, one.events, one.answers, sorted(one.coverage.items()))"
        " for one in map(simulate, range(1, 9))])"
    )
    ours, theirs = said(checkout, program), said(checkout, program, QUIRE_COMPILED="0")
    assert ours.startswith("True [('', ") and ours.removeprefix("True") == theirs.removeprefix("False")


def test_a_store_that_one_form_wrote_is_read_whole_by_the_other(checkout: Path, tmp_path: Path) -> None:
    writing = USING + (
        "import sys, pathlib; from cluster.replica.operations import Write; from tests.store.scribe import Scribe\n"
        "scribe = Scribe(pathlib.Path(sys.argv[1])); scribe.write('motd', b'hello'); scribe.disk.close()"
    )
    reading = USING + (
        "import sys, pathlib; from cluster.store.disk import open_disk\n"
        "print(open_disk(pathlib.Path(sys.argv[1])).load().snapshot.entries[0].data)"
    )
    for writer, reader in ("01", "10"):
        path = str(tmp_path / f"{writer}.db")
        said(checkout, writing, path, QUIRE_COMPILED=writer)
        assert said(checkout, reading, path, QUIRE_COMPILED=reader) == "b'hello'"
