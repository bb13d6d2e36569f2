"""Alerts of three real daemons: one message when a node goes, though the node that sends is killed right after."""

from __future__ import annotations

import json
import threading
from pathlib import Path

import pytest

from cluster.control.alert_requests import Alerts, AlertSet, AlertTest
from cluster.secret import Secret
from tests.node.alerts.receivers import Target
from tests.node.trio import trio
from tests.waiting import wait_until

pytestmark = [pytest.mark.slow, pytest.mark.timeout(300)]


def test_exactly_one_message_though_the_sender_is_killed(made_trio: Path, tmp_path: Path) -> None:
    target = Target()
    threading.Thread(target=target.server.serve_forever, daemon=True).start()
    try:
        with trio(made_trio, tmp_path) as (alpha, beta, gamma):
            alpha.client.call(AlertSet("webhook", "ops", {"url": f"{target.url}/hook", "local": "1"}, Secret("hush")))
            assert alpha.client.call(AlertTest("webhook", "ops"))["arrived"]
            wait_until(lambda: beta.client.call(Alerts())["settings"], "beta knows the target")
            target.asked.clear()
            assert gamma.process is not None and alpha.process is not None
            gamma.process.kill()
            gamma.process.wait()
            wait_until(lambda: told_of(target, "gamma", "raised"), "a message about gamma")
            wait_until(lambda: "node-gone" in kinds_on(beta, sent=True), "beta has the mark")
            alpha.process.kill()
            alpha.process.wait()
            wait_until(lambda: told_of(target, "beta", "raised"), "beta reports that it has no quorum")
            wait_until(lambda: told_of(target, "alpha", "raised"), "beta reports that alpha is offline")
            gamma.start()
            wait_until(lambda: told_of(target, "gamma", "over"), "beta reports that gamma is back")
            wait_until(lambda: told_of(target, "beta", "over"), "beta reports that quorum is back")
            assert told_of(target, "beta", "raised") == ["beta has lost quorum: 1 of 3 votes, 2 needed."]
            assert [len(told_of(target, "gamma", word)) for word in ("raised", "over")] == [1, 1]
            assert all(headers["Authorization"] == "Bearer hush" for _, headers, _ in target.asked)
    finally:
        target.server.shutdown()
        target.server.server_close()


def told_of(target: Target, node: str, word: str) -> list[str]:
    bodies = [json.loads(body) for _, _, body in target.asked]
    kinds = ("node-gone", "quorum-lost")
    return [one["text"] for one in bodies if one["node"] == node and one["kind"] in kinds
            and one["title"].split("] ")[1].startswith("Resolved") == (word == "over")]  # fmt: skip


def kinds_on(node: object, *, sent: bool) -> list[str]:
    found = node.client.call(Alerts())  # type: ignore[attr-defined]
    return [] if found["leads"] else [one["kind"] for one in found["current"] if one["told"] == sent]
