"""The event recorders of three real daemons: a partition and its heal, as each of them saw it."""

from __future__ import annotations

import contextlib
from pathlib import Path
from typing import Any

import pytest

from cluster.control.event_requests import ClusterEvents
from cluster.control.status_requests import Status
from cluster.engine import wire, wire_frames
from cluster.errors import QuireError
from cluster.events.partitions import SHORTEST_S
from tests.membership.daemons import Node
from tests.node.trio import NAMES, trio, write
from tests.waiting import wait_until

pytestmark = [pytest.mark.slow, pytest.mark.timeout(300)]


def told(node: Node) -> dict[str, Any]:
    return dict(node.client.call(ClusterEvents(limit=1000)))


def links_up(node: Node) -> int:
    """How many of its links the node has measured to be up: only those can go."""
    nodes = node.client.call(Status())["cluster"]["nodes"]
    return sum(link["connected"] for one in nodes if one["local"] for link in one["link_states"])


def lasted_s(node: Node) -> float:
    now = told(node)
    return float(now["now_s"] - now["partings"][0]["from_s"])


def seen(node: Node, by: str, code: str, about: str = "") -> list[dict[str, Any]]:
    with contextlib.suppress(QuireError):
        rows = told(node)["events"]
        return [row for row in rows if (row["node"], row["code"]) == (by, code) and about in ("", row["about"])]
    return []


def test_a_partition_and_its_heal_show_both_views_and_a_killed_node_is_unknown(made_trio: Path, tmp_path: Path) -> None:
    with trio(made_trio, tmp_path) as (alpha, beta, gamma):
        socket = tmp_path / "wire.sock"
        for node in (alpha, beta, gamma):
            wait_until(lambda node=node: links_up(node) == 2, "its links were seen to be up")
        wire.control(socket, wire_frames.Split([[1, 2], [3]]))
        wait_until(lambda: seen(alpha, "alpha", "node-gone", "gamma"), "alpha lost gamma")
        wait_until(lambda: seen(gamma, "gamma", "quorum-lost"), "gamma lost quorum")
        # The split is in the groups; the web addresses still answer, so each side knows the other's view.
        wait_until(lambda: seen(alpha, "gamma", "node-gone", "alpha"), "alpha knows what gamma saw")
        wait_until(lambda: told(alpha)["partings"], "alpha knows that there are parts")
        parts = [(part["nodes"], part["quorate"]) for part in told(alpha)["partings"][0]["parts"]]
        assert parts == [(["alpha", "beta"], True), (["gamma"], False)]
        wait_until(lambda: seen(alpha, "alpha", "link-down", "gamma"), "alpha saw the link go")
        assert "was down since" in seen(alpha, "alpha", "node-gone", "gamma")[0]["cause"]
        assert seen(gamma, "gamma", "quorum-lost")[0]["cause"] == "because alpha and beta went offline"

        wait_until(lambda: lasted_s(alpha) > 2 * SHORTEST_S, "they are in parts for long enough to be told of")
        wire.control(socket, wire_frames.Heal())
        wait_until(lambda: seen(alpha, "gamma", "quorum-gained"), "gamma has quorum again")
        wait_until(lambda: any(one["to_s"] is not None for one in told(beta)["partings"]), "it is over")
        wait_until(lambda: told(alpha)["nodes"] and all(one["known"] for one in told(alpha)["nodes"]), "all")

        write(alpha, "datacenter.cfg", "keyboard: de\n")
        for name in NAMES:
            wait_until(lambda name=name: seen(beta, name, "changed", "datacenter.cfg"), f"{name} saw it")
        row = seen(beta, "gamma", "changed", "datacenter.cfg")[0]
        assert (row["user"], row["by"]) == ("root@pam", "alpha")

        assert gamma.process is not None
        gamma.process.kill()
        gamma.process.wait()
        wait_until(lambda: not told(alpha)["nodes"][2]["known"], "gamma is unknown")
        standing = told(alpha)["nodes"][2]
        assert standing["since_s"] is not None and standing["reason"]
        assert seen(alpha, "gamma", "quorum-gained"), "what it said before stays"
        gamma.start()
        wait_until(lambda: seen(alpha, "gamma", "started-unclean"), "gamma tells that it had ended")
        ended = seen(alpha, "alpha", "node-gone", "gamma")[0]
        assert ended["cause"].startswith(("because its service ended unexpectedly", "because its link 0"))
