"""A cluster of the release before is upgraded node by node, on real corosync, under load and with the firewall on."""

from __future__ import annotations

import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from demo.visitor import ROOT, Visited, eventually
from tests.releases import before
from tests.scenarios.load import Load
from tests.scenarios.office import NAMES, Office, office_of
from tests.scenarios.steps import await_firewall, enable_firewall
from tests.scenarios.updates import WRITES_S, exchange

pytestmark = [pytest.mark.corosync, pytest.mark.slow, pytest.mark.timeout(600)]


@pytest.fixture(scope="module")
def checkout() -> Iterator[Path]:
    with before.release_before() as folder:
        yield folder


@pytest.fixture(scope="module")
def office(checkout: Path) -> Iterator[Office]:
    with office_of(disk_mib=64, program=(str(checkout / ".venv/bin/python"), str(checkout / "script/demo"))) as here:
        yield here


def advised(node: Visited) -> str:
    """What the pages say to do about uneven versions."""
    told = {one["code"]: one["step"] for one in node.get("/quire/health")["advice"]}
    return str(told.get("versions", ""))


def await_writes(load: Load) -> None:
    """On every node, from now on."""
    now_s = time.monotonic()
    for name in NAMES:
        eventually(f"{name} writes", lambda at=name: load.acknowledged_by(at, now_s), WRITES_S)


def test_nodes_are_upgraded_one_by_one_as_the_pages_say_and_no_acknowledged_write_is_lost(
    office: Office, checkout: Path
) -> None:
    alpha, logs = office["alpha"], office.logs()
    enable_firewall(alpha)
    for node in office.nodes:
        await_firewall(node)
    with Load(office.nodes, writers_each=1, pause_s=0.5) as load:  # nodes that start need the processors, too
        for name, then in zip(NAMES, ("Upgrade beta next.", "Upgrade gamma next.", ""), strict=True):
            exchange(office[name], checkout, ROOT)
            await_writes(load)
            eventually(f"alpha advises {then!r}", lambda now=then: advised(alpha) == now, WRITES_S)
            if name == "beta":  # it may go back while there is an older node
                exchange(office[name], ROOT, checkout)
                await_writes(load)
                exchange(office[name], checkout, ROOT)
            if name == "alpha":
                assert [alpha.get("/cluster/nextid") for _ in range(2)] == ["100", "101"]
                assert alpha.get("/nodes/gamma/checks") and office["gamma"].get("/nodes/alpha/checks")
                for owner in ("alpha", "gamma"):
                    path = f"/nodes/{owner}/storage/local/content"
                    assert alpha.get(path) == office["gamma"].get(path) != []
    print(office.judged(load, logs))
