"""The parts of a daemon end with it."""

from __future__ import annotations

import asyncio
import contextlib

import pytest

from cluster.node.lifecycle import Supervisor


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
