"""Services start in order, and stop with the daemon."""

from __future__ import annotations

import asyncio
import contextlib

import pytest

from cluster.errors import Unavailable
from cluster.node.lifecycle import NodeService, Supervisor


async def test_a_part_that_goes_on_when_it_is_cancelled_is_named_and_cancelled_again(
    caplog: pytest.LogCaptureFixture,
) -> None:
    async def hard_of_hearing() -> None:
        with contextlib.suppress(asyncio.CancelledError):
            await asyncio.Event().wait()
        await asyncio.Event().wait()

    background = Supervisor()
    background.run(hard_of_hearing())
    await asyncio.sleep(0)
    await background.stop(again_s=0.001)
    assert "hard_of_hearing" in caplog.text


class Recorded(NodeService):
    def __init__(self, name, log, fails=False):
        self.name, self.log, self.fails = name, log, fails

    async def startup(self):
        if self.fails:
            raise Unavailable("The store is damaged.")
        self.log.append(f"start {self.name}")

    async def watch(self):
        try:
            await asyncio.Event().wait()
        finally:
            self.log.append("cancelled")

    async def drain(self):
        self.log.append(f"drain {self.name}")

    async def close(self):
        self.log.append(f"close {self.name}")


async def test_services_drain_before_their_background_work_ends_and_close_in_reverse_order():
    supervisor, log = Supervisor(), []
    await supervisor.start([Recorded("a", log), Recorded("b", log)])
    await asyncio.sleep(0)
    await supervisor.stop()
    assert log == ["start a", "start b", "drain b", "drain a", "cancelled", "cancelled", "close b", "close a"]


async def test_after_a_failed_start_only_the_started_services_are_stopped():
    supervisor, log = Supervisor(), []
    with pytest.raises(Unavailable):
        await supervisor.start([Recorded("a", log), Recorded("b", log, fails=True), Recorded("c", log)])
    await supervisor.stop()
    assert log == ["start a", "drain a", "close a"]
