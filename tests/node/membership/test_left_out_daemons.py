"""A node whose entry in corosync.conf was misspelt, or is gone: what a removal did decides, not what the file lacks.

Real daemons on the loopback engine.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import pytest

from cluster.control.status_requests import Status
from cluster.control.store_requests import StoreWrite
from cluster.corosync import conf
from tests.membership.daemons import Node
from tests.node.trio import make_trio, one_store, read, trio
from tests.waiting import wait_until

pytestmark = [pytest.mark.slow, pytest.mark.timeout(300)]
CONFIGURATION = "corosync.conf"


@pytest.fixture(scope="module")
def nodes(tmp_path_factory: pytest.TempPathFactory) -> Iterator[list[Node]]:
    with trio(make_trio(tmp_path_factory.mktemp("made")), tmp_path_factory.mktemp("here")) as three:
        yield three


def state(node: Node) -> dict[str, Any]:
    return dict(node.client.call(Status())["cluster"])


def edit(node: Node, document: conf.Document) -> None:
    """As somebody does by hand: with a higher version, and what they typed."""
    now = conf.parse(read(node, CONFIGURATION)).config_version
    node.client.call(StoreWrite(CONFIGURATION, conf.render(conf.raise_version(document, now)).encode()), 15)


def written(document: conf.Document, former: str, name: str) -> conf.Document:
    return conf.parse(conf.render(document).replace(f"name: {former}\n", f"name: {name}\n"))


def test_a_misspelt_name_is_told_on_every_node_and_keeps_nobody_out(nodes: list[Node]) -> None:
    alpha, _, gamma = nodes
    before = conf.parse(read(alpha, CONFIGURATION))
    edit(alpha, written(before, "gamma", "gama"))
    fault = "corosync.conf lists gamma under a different name, gama. Correct the name in the file."
    for node in nodes:
        wait_until(lambda at=node: state(at)["configuration_fault"] == fault, f"{node.name} says so")
    assert one_store(nodes) and state(gamma)["problem"] == ""
    edit(gamma, before)
    for node in nodes:
        wait_until(lambda at=node: state(at)["configuration_fault"] == "", f"{node.name} is content")
    assert one_store(nodes)


def test_a_node_that_was_left_out_comes_back_once_it_is_listed_again(nodes: list[Node]) -> None:
    alpha, _, gamma = nodes
    before = conf.parse(read(alpha, CONFIGURATION))
    edit(alpha, conf.remove_node(before, "gamma"))
    left_out = "corosync.conf no longer lists gamma, although the node was not removed."
    wait_until(lambda: state(gamma)["problem"].startswith(left_out), "gamma says so")
    wait_until(lambda: not state(gamma)["store"]["writable"], "gamma takes no part")
    edit(alpha, before)
    wait_until(lambda: one_store(nodes), "gamma is back, and has what the others have")
    assert state(gamma)["problem"] == ""
