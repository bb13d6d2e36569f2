"""The feed applies changes in sequence, and recovers from gaps, lost messages and daemon restarts."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import AsyncIterator
from dataclasses import replace
from typing import Any

import pytest
from channels.layers import get_channel_layer

from cluster.control import status_requests
from cluster.control.request import as_plain
from cluster.errors import Unavailable
from cluster.model import Change, Sample
from datacenter.live import batching
from datacenter.live import feed as feed_module
from datacenter.live.feed import Feed
from datacenter.live.send_queue import Fragments, Item, LogLines, Resync, SendQueue
from tests.datacenter.fake_daemon import FakeDaemon
from tests.waiting import DEADLINE_S, until


class FeedHarness:
    """A feed with one queue, connected to the fake daemon through the channel layer."""

    def __init__(self, daemon: FakeDaemon) -> None:
        self.daemon = daemon
        self.feed = Feed()
        self.queue = SendQueue()
        self.taken: list[Item] = []
        self.lost = False
        self.layer: Any = get_channel_layer()
        self._sending: list[asyncio.Task[None]] = []
        daemon.listener = self.send

    def send(self, change: Change, source: str = "") -> None:
        if self.lost:
            return
        message = {"type": "live.change", "change": as_plain(change), "source": source or self.daemon.source}
        self._sending.append(asyncio.ensure_future(self.layer.group_send("live", message)))

    async def take(self, kind: type[Item]) -> Any:
        """The next item of this kind."""
        async with asyncio.timeout(DEADLINE_S):
            while True:
                item = await self.queue.take()
                self.queue.acknowledge(1)
                self.taken.append(item)
                if isinstance(item, kind):
                    return item

    async def close(self) -> None:
        await self.feed.close(self.queue)
        await asyncio.gather(*self._sending, return_exceptions=True)


@pytest.fixture
async def harness(daemon: FakeDaemon, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[FeedHarness]:
    monkeypatch.setattr(feed_module, "IDLE_S", 0.05)
    monkeypatch.setattr(feed_module, "GRACE_S", 0.02)
    monkeypatch.setattr(feed_module, "RETRY_S_FIRST", 0.02)
    monkeypatch.setattr(feed_module, "RETRY_S_MAX", 0.1)
    daemon.form(3)
    here = FeedHarness(daemon)
    here.queue = await here.feed.open()
    await here.take(Resync)
    yield here
    with contextlib.suppress(asyncio.CancelledError):
        await here.close()


async def test_the_feed_loads_a_snapshot_and_then_applies_each_change(harness: FeedHarness) -> None:
    daemon, feed = harness.daemon, harness.feed
    assert feed.snapshot is not None and feed.snapshot.number == daemon.number and feed.status.live
    daemon.set_online("gamma", False)
    await until(lambda: feed.snapshot is not None and feed.snapshot.number == daemon.number)
    assert feed.snapshot.cluster.node("gamma").online is False  # type: ignore[union-attr]
    assert isinstance(await harness.take(Fragments), Fragments)
    assert Resync() not in harness.taken[1:]


async def test_batched_metrics_are_sent_with_the_next_urgent_change(
    harness: FeedHarness, monkeypatch: pytest.MonkeyPatch
) -> None:
    daemon, feed = harness.daemon, harness.feed
    daemon.form(12)
    await until(lambda: feed.snapshot is not None and feed.snapshot.number == daemon.number)
    await until(lambda: feed._batch.before is None)
    monkeypatch.setattr(batching, "INTERVAL_S", 3600.0)
    for node in daemon.cluster.nodes:
        daemon.publish("node", replace(node, sample=Sample(2e9, {"cpu": 0.625})))
    await until(lambda: feed.snapshot is not None and feed.snapshot.number == daemon.number)
    daemon.publish("node", replace(daemon.cluster.nodes[2], online=False))
    while "62.5 %" not in "".join(pushed := (await harness.take(Fragments)).messages):
        pass
    assert f'data-change-number="{daemon.number}"' in pushed[-1] and 'data-state="offline"' in pushed[0]
    assert sum(message.count('id="node-cpu-') for message in pushed) >= 11


async def test_a_burst_of_changes_is_sent_as_one_push(harness: FeedHarness, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(feed_module, "LINGER_S", 0.5)
    for node in harness.daemon.cluster.nodes:
        harness.daemon.publish("node", replace(node, sample=Sample(2e9, {"cpu": 0.625})))
    while not (subjects := (await harness.take(Fragments)).subjects):
        pass
    assert subjects == {"alpha", "beta", "gamma"}


async def test_a_gap_means_a_new_snapshot(harness: FeedHarness) -> None:
    daemon = harness.daemon
    harness.lost = True
    daemon.set_online("gamma", False)
    harness.lost = False
    daemon.set_online("beta", False)
    await harness.take(Resync)
    assert harness.feed.snapshot is not None
    assert [node.online for node in harness.feed.snapshot.cluster.nodes] == [True, False, False]


async def test_t53_an_unreadable_change_means_a_new_snapshot(harness: FeedHarness) -> None:
    await harness.layer.group_send("live", {"type": "live.change", "change": {"number": "x"}, "source": ""})
    await harness.take(Resync)
    assert harness.feed.status.live


async def test_a_daemon_restart_is_detected_by_its_first_change(harness: FeedHarness) -> None:
    daemon = harness.daemon
    daemon.source, daemon.number = "second life", 0
    daemon.cluster = replace(daemon.cluster, name="renamed")
    daemon.set_online("gamma", False)
    await until(lambda: harness.feed.snapshot is not None and harness.feed.snapshot.source == "second life")
    assert harness.feed.snapshot is not None and harness.feed.snapshot.cluster.name == "renamed"


async def test_changes_older_than_the_snapshot_are_skipped(harness: FeedHarness) -> None:
    snapshot = harness.feed.snapshot
    assert snapshot is not None
    harness.send(Change(snapshot.number - 1, "cluster", {"nonsense": True}, 0.0))
    harness.daemon.log(harness.daemon.begin("clusterjoin", (), lambda: None), "a line")
    await harness.take(LogLines)
    assert Resync() not in harness.taken[1:]


async def test_the_feed_pauses_while_the_daemon_is_down_and_then_recovers(harness: FeedHarness) -> None:
    daemon = harness.daemon
    daemon.refusals[status_requests.Status] = Unavailable("The daemon of this node does not answer.")
    await until(lambda: not harness.feed.status.live)
    assert harness.feed.status.reason == "The daemon of this node does not answer."
    paused_since_s = harness.feed.status.since_s
    item = await harness.take(Fragments)
    assert "The daemon of this node does not answer." in item.messages[0]
    daemon.refusals.clear()
    await until(lambda: harness.feed.status.live)
    assert harness.feed.status.since_s >= paused_since_s
    await harness.take(Resync)


async def test_the_feed_pauses_and_polls_when_changes_are_lost(harness: FeedHarness) -> None:
    daemon, feed = harness.daemon, harness.feed
    harness.lost = True
    daemon.set_online("gamma", False)
    await until(lambda: not feed.status.live)
    assert "Push updates are unavailable" in feed.status.reason
    await until(lambda: feed.snapshot is not None and feed.snapshot.number == daemon.number)
    daemon.set_online("beta", False)
    await until(lambda: feed.snapshot is not None and feed.snapshot.number == daemon.number)
    harness.lost = False
    daemon.sample()
    await until(lambda: feed.status.live)


async def test_an_idle_daemon_does_not_pause_the_feed(harness: FeedHarness) -> None:
    asked = len(harness.daemon.asked)
    await until(lambda: len(harness.daemon.asked) >= asked + 3)
    assert harness.feed.status.live


async def test_a_second_page_gets_its_own_snapshot(harness: FeedHarness) -> None:
    second = await harness.feed.open()
    assert isinstance(await asyncio.wait_for(second.take(), DEADLINE_S), Resync)
    assert harness.feed.render_snapshot() is harness.feed.render_snapshot(), "one rendering serves both"
    await harness.feed.close(second)
    harness.daemon.sample()
    await harness.take(Fragments)


async def test_the_feed_stops_with_its_last_page(daemon: FakeDaemon) -> None:
    feed = Feed()
    queue = await feed.open()
    await feed.close(queue)
    asked = len(daemon.asked)
    await get_channel_layer().group_send("live", {"type": "live.change", "change": {}, "source": ""})
    assert len(daemon.asked) == asked
