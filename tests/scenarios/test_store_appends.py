"""Three nodes on real corosync append to one file through their mounts; `tests/history/` checks the result."""

from __future__ import annotations

import contextlib
import json
import subprocess
import sys
import time
from collections import Counter
from collections.abc import Callable, Iterator

import pytest

from cluster.control import store_requests
from demo.visitor import eventually
from lab import corosync
from tests.history import appender, appends
from tests.history.call import Call, Recorder
from tests.scenarios.evidence import ask
from tests.scenarios.healing import TOGETHER_S, await_one_store
from tests.scenarios.office import Office

pytestmark = [pytest.mark.corosync, pytest.mark.slow, pytest.mark.timeout(400)]


@contextlib.contextmanager
def appending(office: Office, name: str, threads: int, lines: int) -> Iterator[list[Call]]:
    """All nodes append during the block. Afterwards, the list has their calls and a final read from each node."""
    path, calls = f"/etc/pve/{name}", list[Call]()
    with contextlib.ExitStack() as stack:
        processes = []
        for node in office.nodes:
            words = [*node.enter, sys.executable, appender.__file__, path, node.name, str(threads), str(lines)]
            process = stack.enter_context(subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE))
            assert process.stdout.readline() == b"ready\n"
            processes.append(process)
        for process in processes:
            process.stdin.write(b"\n")
            process.stdin.flush()
        yield calls
        for process in processes:
            calls += [Call(**fields) for fields in json.loads(process.communicate(timeout=200)[0])]
    await_one_store(office.nodes, TOGETHER_S)
    for node in office.nodes:
        reader = Recorder(node.name, time.monotonic)
        reader.returned(reader.invoke("read", path), "OK", value=node.command("cat", path).stdout)
        calls += reader.calls


def outcomes(calls: list[Call]) -> Counter[str]:
    return Counter(call.outcome for call in calls if call.kind == appends.APPEND)


def test_concurrent_appends_from_all_nodes_are_kept(office: Office, tell: Callable[[str], None]) -> None:
    with appending(office, "appended", threads=2, lines=25) as calls:
        pass
    assert appends.findings(calls) == []
    assert outcomes(calls) == {"OK": 150}
    tell(f"longest of 150 concurrent appends: {max(call.returned_s - call.invoked_s for call in calls):.2f} s")


def test_no_append_is_lost_or_duplicated_when_corosync_is_killed(office: Office, tell: Callable[[str], None]) -> None:
    beta = office["beta"]
    ask(beta, store_requests.StoreWrite("interrupted", b""))
    with appending(office, "interrupted", threads=2, lines=50) as calls:
        eventually("the appends have started", lambda: ask(beta, store_requests.StoreRead("interrupted"))["data"], 30)
        corosync.kill(office.lab, "alpha")
    assert appends.findings(calls) == []
    assert outcomes(calls)["OK"] > 0
    tell(f"appends while corosync was killed: {dict(outcomes(calls))}")
