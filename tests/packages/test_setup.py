"""A fresh checkout is set up for its use: a demo gets what running needs, and none of what testing needs."""

from __future__ import annotations

import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest

from demo.visitor import visit
from tests.packages.checkout import copy_checkout
from tests.places import on_the_machines_network, own_network

pytestmark = [pytest.mark.slow, pytest.mark.timeout(400)]


@pytest.mark.exhaustive
def test_a_fresh_checkout_runs_the_demo_without_what_only_tests_need(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PIP_COMPILE", "false")  # most of the installed modules are never imported
    checkout = copy_checkout(tmp_path / "checkout")
    done = subprocess.run(
        on_the_machines_network(str(checkout / "script/setup"), "demo"), capture_output=True, text=True, timeout=380
    )
    assert done.returncode == 0, done.stderr
    assert "Debian" not in done.stderr and "requirements-dev" not in done.stderr
    assert not list(checkout.glob(".venv/lib/python*/site-packages/pytest*"))
    state = Path(tempfile.mkdtemp(prefix="quire-t"))
    program = (sys.executable, str(checkout / "script/demo"))
    try:
        with visit(state, 1, first_address=f"{own_network()}.31", program=program) as office:
            told = office.first.command(str(checkout / ".venv/bin/pvecm"), "--socket", office.first.socket, "status")
            assert "Create a cluster" in told.stderr, told.stderr
    finally:
        shutil.rmtree(state, ignore_errors=True)


def test_a_purpose_that_does_not_exist_is_refused() -> None:
    done = subprocess.run(["script/setup", "test"], capture_output=True, text=True, timeout=30)
    assert done.returncode == 1 and "none of node, demo, docs, fast-tests and tests" in done.stderr
