"""Restarting a corosync that delivers no messages."""

from types import SimpleNamespace as Fake
from unittest.mock import AsyncMock

import pytest

from cluster.corosync import conf
from cluster.errors import Unavailable
from cluster.node.membership.stalled_ring import StalledRing


@pytest.mark.parametrize(
    ("state", "restarts"),
    [("stalled", 2)]
    + [(state, 0) for state in ("no quorum", "just settled", "writable", "stopped", "mistyped file", "long timeout")],
)
async def test_only_a_ring_without_messages_and_writes_is_restarted(state, restarts):
    async def propose(*_operations, **_options):
        if state == "just settled":
            ring.on_message()
        if state != "writable":
            raise Unavailable("timed out")

    store = Fake(is_open=True, clustered=True, driver=Fake(propose=propose), restart_engine=AsyncMock())
    store.connection = Fake(connected=state != "stopped")
    token_ms = 30_000 if state == "long timeout" else 3000
    store.own_copy = lambda: conf.parse(f"totem {{\n  version: 2\n  token: {token_ms}\n}}\n")
    ring = StalledRing(store, lambda: state != "mistyped file")
    for _ in range(120):
        if state == "no quorum":
            ring.on_message()
        await ring.poll()
    assert store.restart_engine.await_count == restarts
