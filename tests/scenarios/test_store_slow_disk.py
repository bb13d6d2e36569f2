"""The store's contract when disks are slow: one that flushes for seconds holds nobody up, two lose nothing either.

Every flush of a node's store is made to take longer, in its own process; corosync and the others know nothing of it.
"""

from __future__ import annotations

import statistics
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from cluster.control import store_requests
from cluster.errors import OutcomeUnknown
from demo.visitor import eventually
from tests.scenarios.evidence import ask
from tests.scenarios.healing import TOGETHER_S, await_write, watch_writing
from tests.scenarios.judge import outcomes
from tests.scenarios.load import OK, Load
from tests.scenarios.office import Office
from tests.store.failing import Failing, compiled

VICTIMS = ["beta", "gamma"]
SLOW_MS = 1500
pytestmark = [pytest.mark.corosync, pytest.mark.slow, pytest.mark.timeout(300)]


@pytest.fixture
def disks(office: Office, tmp_path: Path) -> Iterator[dict[str, Failing]]:
    """The disks of beta and gamma, which obey."""
    library = compiled(tmp_path)
    found = {name: Failing(library, tmp_path / f"rule-{name}") for name in VICTIMS}
    for name, disk in found.items():
        disk.mend()
        office.stop(name)
        office.start([name], disk.environment)
    office.judged(Load(office.nodes))
    yield found
    for name in VICTIMS:
        office.stop(name)
    office.start(VICTIMS)


def took_s(load: Load, name: str) -> float:
    """The median of the writes that were acknowledged on a node."""
    answered = [call.returned_s - call.invoked_s for call in load.changes(OK) if f"-{name}-" in call.process]
    assert answered, f"{name} acknowledged nothing"
    return statistics.median(answered)


def is_ahead_of(office: Office, load: Load, name: str) -> bool:
    """Has a write been acknowledged that is not on this node's disk yet?"""
    acknowledged = {call.index for call in load.changes(OK)}
    return bool(acknowledged - office.at_store(name, outcomes).keys())


def test_one_slow_disk_holds_nobody_up_and_two_lose_nothing(
    office: Office, disks: dict[str, Failing], tell: Callable[[str], None]
) -> None:
    disks["gamma"].slow_down(SLOW_MS)
    with Load(office.nodes[:2]) as load:
        eventually("writes do not wait for gamma's disk", lambda: is_ahead_of(office, load, "gamma"), TOGETHER_S)
        for name in ("alpha", "beta"):
            await_write(load, name)
    one_slow_s = took_s(load, "alpha")
    disks["beta"].slow_down(SLOW_MS)
    with Load(office.nodes) as both:
        watch_writing(both)
        watch_writing(both)
        with pytest.raises(OutcomeUnknown):
            ask(office["alpha"], store_requests.StoreWrite("impatient", b"x", timeout_s=0.1))
    two_slow_s = took_s(both, "alpha")
    for disk in disks.values():
        disk.mend()
    figures = [office.judged(one) for one in (load, both)]
    tell(f"flushes of {SLOW_MS} ms on one node: a write takes {one_slow_s:.3f} s; {figures[0]}")
    tell(f"flushes of {SLOW_MS} ms on two nodes: a write takes {two_slow_s:.3f} s; {figures[1]}")
    # A lower bound, which a busy machine cannot break.
    assert two_slow_s >= SLOW_MS / 1000, "writes were acknowledged before a majority had flushed them"
