"""`Statistics` on a real corosync: it agrees with libcmap, and fails fast while corosync is congested."""

from __future__ import annotations

import json
import os
import signal
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from lab import Lab, corosync

pytestmark = [pytest.mark.corosync]
ROOT = Path(__file__).resolve().parent.parent.parent
TOKEN_MS = 5000  # the ring survives a pause of the peer for this long


@pytest.fixture(scope="module")
def nodes() -> Iterator[Lab]:
    lab = Lab(f"figures{os.getpid()}", ("alpha", "beta"))
    try:
        lab.up()
        corosync.configure(lab, TOKEN_MS)
        corosync.start(lab)
        corosync.wait_quorate(lab, timeout_s=30)
        yield lab
    finally:
        lab.down()


def probe_command(lab: Lab, mode: str) -> list[str]:
    path = f"PYTHONPATH={ROOT}"  # nsenter goes to the root folder of the node
    return [*lab.enter("alpha"), "env", path, sys.executable, "-m", "tests.engine.statistics_probe", mode]


def test_values_match_libcmap(nodes: Lab) -> None:
    rows = json.loads(
        subprocess.run(probe_command(nodes, "compare"), capture_output=True, check=True, timeout=60).stdout
    )
    assert rows[0][1:] == [1, 1]
    assert all(theirs == ours for _, theirs, ours in rows), rows
    assert rows[-1][1:] == [None, None]


def test_a_request_is_refused_while_corosync_is_congested(nodes: Lab) -> None:
    """A queued request would make corosync spin until it can be read."""
    peer = corosync.running(nodes, "beta")
    with subprocess.Popen(
        probe_command(nodes, "full"), stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
    ) as probe:
        assert probe.stdin is not None and probe.stdout is not None
        assert probe.stdout.readline() == '"ready"\n'
        os.kill(peer, signal.SIGSTOP)
        try:
            print(file=probe.stdin, flush=True)
            during = json.loads(probe.stdout.readline())
        finally:
            os.kill(peer, signal.SIGCONT)
        after, _ = probe.communicate("\n", timeout=60)
    assert (during, json.loads(after)) == ("CS_ERR_TRY_AGAIN", "int")
