"""The limit of 256 k entries, which come in as a file and by joining."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from cluster.control import store_requests
from cluster.replica.tree import ENTRIES_MAX
from demo.visitor import PVECM, Visit, eventually
from tests.node.store.databases import make
from tests.scenarios.conftest import NETWORK, demo_of
from tests.scenarios.evidence import ask
from tests.scenarios.healing import await_one_store
from tests.scenarios.steps import BLOCK, refusal

pytestmark = [pytest.mark.slow, pytest.mark.exhaustive, pytest.mark.timeout(900)]


@pytest.fixture
def crowd(tmp_path: Path) -> Iterator[Visit]:
    """A cluster whose first node brought nearly as many entries as a tree may have."""
    with demo_of("loopback", 2, f"{NETWORK}.131") as visit:
        path = config_db(tmp_path / "config.db", ENTRIES_MAX - 100)
        ran = visit.first.command(
            PVECM, "--socket", visit.first.socket, "store", "import", str(path), "--force", timeout_s=300
        )
        assert ran.returncode == 0, ran.stderr
        eventually("alpha has made keys for its new store", visit.first.sign_in, 30)
        visit.create()
        visit.join("beta", timeout_s=300)
        yield visit


def config_db(path: Path, entries: int) -> Path:
    rows = ((number, 0, number, 1, 1700000000, 8, f"f{number}", None) for number in range(2, entries))
    return make(path, [(0, 0, entries, 1, 1700000000, 8, "__version__", None), *rows])


def test_every_node_refuses_the_entry_after_256_k(crowd: Visit, tell: Callable[[str], None]) -> None:
    nodes = list(crowd.nodes.values())
    left = ENTRIES_MAX - 1 - ask(nodes[0], store_requests.StoreVerify())["entries"]
    assert left > 0
    for number in range(left):
        assert refusal(nodes[number % 2], f"last{number}", b"") == "done"
    for node in nodes:
        assert refusal(node, "one-more", b"") == "ENOSPC"
        assert refusal(node, "last0", b"changed") == "done"
    await_one_store(nodes, 60)
    tell(f"{ENTRIES_MAX} entries on two nodes; daemon of alpha {resident_mib(nodes[0].pid):.0f} MiB")


def resident_mib(pid: int) -> float:
    with open(f"/proc/{pid}/statm") as file:
        return int(file.read().split()[1]) * BLOCK / (1 << 20)
