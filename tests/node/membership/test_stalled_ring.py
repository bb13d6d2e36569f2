"""Restarting a corosync that delivers no messages."""

from types import SimpleNamespace as Fake
from unittest.mock import AsyncMock

import pytest

from cluster.errors import Unavailable
from cluster.node.membership.stalled_ring import SILENT_POLLS, StalledRing


@pytest.mark.parametrize(
    ("state", "restarts"),
    [("stalled", 2), ("no quorum", 0), ("just settled", 0), ("writable", 0), ("stopped", 0), ("mistyped file", 0)],
)
async def test_only_a_ring_without_messages_and_writes_is_restarted(state, restarts):
    async def propose(*_operations, **_options):
        if state == "just settled":
            ring.on_message()
        if state != "writable":
            raise Unavailable("timed out")

    store = Fake(is_open=True, clustered=True, driver=Fake(propose=propose), restart_engine=AsyncMock())
    store.connection = Fake(connected=state != "stopped")
    ring = StalledRing(store, lambda: state != "mistyped file")
    for _ in range(3 * SILENT_POLLS - 1):
        if state == "no quorum":
            ring.on_message()
        await ring.poll()
    assert store.restart_engine.await_count == restarts
