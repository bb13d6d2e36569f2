"""A cluster of two real daemons."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from cluster.control.membership_requests import CreateCluster
from cluster.control.status_requests import Status
from cluster.engine import wire
from cluster.node.access.passwords import prepare_hash
from tests.membership.daemons import PASSWORD, Node
from tests.node.trio import finish


def state(node: Node):
    return node.client.call(Status())["cluster"]


@pytest.fixture
def pair(tmp_path: Path) -> Iterator[list[Node]]:
    """alpha in a cluster, beta stand-alone."""
    (tmp_path / "hash").write_text(prepare_hash(PASSWORD, cheap=True))
    nodes = [Node(name, place, tmp_path) for place, name in enumerate(("alpha", "beta"), 101)]
    try:
        for node in nodes:
            node.start()
        assert finish(nodes[0], nodes[0].client.call(CreateCluster("demo"))["upid"]) == "OK"
        yield nodes
    finally:
        for node in nodes:
            node.stop()
        wire.end(tmp_path / "wire.sock")
