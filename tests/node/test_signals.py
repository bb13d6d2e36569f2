"""Signals reach their listeners in order."""

import pytest

from cluster.errors import Conflict
from cluster.node.signals import AsyncSignal, Signal


def test_listeners_run_in_the_order_in_which_they_connected():
    signal, seen = Signal(), []
    signal.connect(lambda value: seen.append(("first", value)))
    signal.connect(lambda value: seen.append(("second", value)))
    signal.emit(7)
    assert seen == [("first", 7), ("second", 7)]


async def test_a_listener_that_refuses_stops_the_later_ones():
    signal, seen = AsyncSignal(), []

    async def refuse(guest_id):
        raise Conflict("The node is shutting down.")

    async def record(guest_id):
        seen.append(guest_id)

    for listener in (record, refuse, record):
        signal.connect(listener)
    with pytest.raises(Conflict):
        await signal.emit(100)
    assert seen == [100]
