"""The engines read the configuration after a node has gone, and never one that lacks a node that is still needed."""

from types import SimpleNamespace as Fake
from unittest.mock import AsyncMock

import pytest

from cluster.node.membership import departures


@pytest.mark.parametrize(("listed", "reloads"), [({2, 3, 4}, 1), ({2, 3, 4, 5}, 1), ({2, 3}, 0), ({3, 4}, 0)])
async def test_the_reload_for_one_departure_does_not_cut_off_the_next_to_leave(listed, reloads, monkeypatch) -> None:
    engine = Fake(status=AsyncMock(return_value=Fake(nodes=(2, 3, 4))), reload=AsyncMock())
    monkeypatch.setattr(departures, "reload_members", engine.reload)
    store = Fake(is_open=True, is_listed=2 in listed, replica=Fake(node_id=2), connection=Fake(engine=engine))
    document = Fake(nodes=lambda: [Fake(node_id=each) for each in listed])
    await departures.Departures(store, lambda: document, None)._reload(frozenset({2, 3, 4}))
    assert engine.reload.await_count == reloads
