"""No delivery outlives the daemon."""

import asyncio

from tests.node.alone import alone


async def test_a_pending_delivery_ends_with_the_daemon(tmp_path):
    async with alone(tmp_path / "alpha") as node:
        node.daemon.alerting.sending.add(delivery := asyncio.create_task(asyncio.Event().wait()))
    assert delivery.cancelled()
