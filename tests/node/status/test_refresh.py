"""When the cluster is shown: at once, once for what happens together, and never so often that nothing else is done."""

from __future__ import annotations

import asyncio

from cluster.node.status.refresh import AT_MOST_EVERY_S, BURST, BURST_GAP_S, REST_PER_WORK, StateRefresh


class Shows:
    """Counts, and takes `takes_s` each time by a clock that only that moves."""

    def __init__(self, takes_s: float = 0.0) -> None:
        self.count, self.takes_s, self.now_s = 0, takes_s, 1000.0
        self.asked_s: list[float] = []
        self.refresh = StateRefresh(lambda: self.now_s, lambda: self.now_s)
        self.refresh.due.connect(self._show)

    def _show(self, asked_s: float) -> None:
        self.count += 1
        self.asked_s.append(asked_s)
        self.now_s += self.takes_s


async def turn() -> None:
    await asyncio.sleep(0)
    await asyncio.sleep(0)


async def test_what_happens_in_one_turn_is_shown_once_and_at_once() -> None:
    here = Shows()
    for _ in range(5):
        here.refresh.soon()
    await turn()
    assert here.count == 1


async def test_a_show_that_took_long_is_rested_after_in_proportion() -> None:
    here = Shows(takes_s=60.0)
    here.refresh.soon()
    await turn()
    here.refresh.soon()
    await turn()
    assert here.count == 1
    here.now_s += REST_PER_WORK * 60.0
    here.refresh.soon()
    await turn()
    assert here.count == 2


async def test_figures_wait_a_little_and_a_change_does_not_wait_for_them() -> None:
    here = Shows()
    here.refresh.before_long()
    await turn()
    assert here.count == 1, "after a quiet while they are shown at once"
    here.refresh.before_long()
    await turn()
    assert here.count == 1
    here.refresh.soon()
    await turn()
    assert here.count == 2
    here.now_s += AT_MOST_EVERY_S
    here.refresh.before_long()
    await turn()
    assert here.count == 3


async def test_a_burst_of_metrics_is_published_promptly_and_a_stream_is_rate_limited() -> None:
    here, step_s = Shows(), 1.5 * BURST_GAP_S
    counts = []
    for _ in range(200):
        here.refresh.before_long()
        if here.refresh._waiting.when() <= asyncio.get_running_loop().time():
            here.refresh.now()
        counts.append(here.count)
        here.now_s += step_s
    assert counts[BURST] == BURST + 1
    assert 0 <= here.count - 200 * step_s / AT_MOST_EVERY_S <= BURST + 1


async def test_whoever_looks_sees_what_waits() -> None:
    here = Shows(takes_s=60.0)
    here.refresh.soon()
    await turn()
    here.refresh.soon()
    here.refresh.now()
    here.refresh.now()
    assert here.count == 2


async def test_what_is_shown_is_as_old_as_the_first_that_waited_for_it() -> None:
    here = Shows()
    here.refresh.soon()
    await turn()
    here.now_s += 0.01
    here.refresh.before_long()
    here.now_s += 0.02
    here.refresh.soon()
    here.now_s += 0.03
    here.refresh.now()
    assert here.asked_s == [1000.0, 1000.01]


async def test_repeated_requests_keep_the_timer() -> None:
    here = Shows(takes_s=60.0)
    here.refresh.soon()
    await turn()
    here.refresh.before_long()
    timer = here.refresh._waiting
    here.now_s += 1.0
    here.refresh.before_long()
    assert here.refresh._waiting is timer
